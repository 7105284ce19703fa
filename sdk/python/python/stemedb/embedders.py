"""Embedding models with a name. Their vectors are never compared with those of another model."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from ipaddress import ip_address
from math import isfinite
from typing import TYPE_CHECKING

import httpx

from stemedb import _model
from stemedb.errors import UnavailableError
from stemedb.values import to_vector

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

SIMILARITY = 0.3
"""The least cosine of a claim without the words. With that of nodes, 0, nearly all claims match."""
PLAIN_TEXT = "hello"
"""A model that fails on this text fails on every text."""
_TEXT_CHARS_MAX = 2000
"""A model is given this much of a text, as by every other client."""
_DIMENSIONS_MAX = 4096
_REPLY_BYTES_MAX = 8 << 20
_SLOW_FAILURE_S = 2
_PAUSE_S = 60
"""How long a model is left alone after a slow failure, so that it does not delay every call."""


class EmbeddingError(UnavailableError):
    """A model made no vector. Try again later."""


class Embedder:
    """A function from a text to its vector, with the name of its model."""

    similarity = SIMILARITY

    def __init__(
        self,
        model: str,
        function: Callable[[str], Iterable[float]],
        *,
        similarity: float = SIMILARITY,
    ) -> None:
        """All clients that give the same name must use the same model.

        `similarity` is the least cosine at which a search finds a claim by its meaning.
        """
        self.model = model
        self.similarity = similarity
        self._function = function
        self._paused_until = 0.0

    def __call__(self, text: str) -> list[float]:
        """Return the vector of a text, or raise `EmbeddingError`."""
        began = time.monotonic()
        if began < self._paused_until:
            raise EmbeddingError(f"{self.model} hung, and is tried again within a minute")
        try:
            vector = to_vector(self._function(text[:_TEXT_CHARS_MAX]))
        except Exception as error:
            is_slow = (now := time.monotonic()) >= began + _SLOW_FAILURE_S
            if is_slow and not isinstance(error, ValueError):  # A refusal is no hang.
                self._paused_until = now + _PAUSE_S
            raise EmbeddingError(f"{self.model} made no vector: {error!r}") from error
        if len(vector) > _DIMENSIONS_MAX or not any(vector) or not all(map(isfinite, vector)):
            raise EmbeddingError("a vector needs up to 4,096 finite numbers, not all of them zero")
        return vector

    def embed_each(self, texts: list[str]) -> Iterator[list[float] | EmbeddingError]:
        """Yield each text's vector, or why just that text has none. Raise if the model fails."""
        for text in texts:
            try:
                yield self(text)
            except EmbeddingError as error:
                self._paused_until = 0  # The plain text shows whether the model hangs.
                self(PLAIN_TEXT)
                yield error


@dataclass(frozen=True)
class _Response:
    status: int
    retry_after: str | None
    retry_after_ms: str | None
    body: bytes


class EmbeddingService(Embedder):
    """A model behind an OpenAI-compatible service, such as Ollama or llama.cpp."""

    def __init__(
        self,
        url: str,
        model: str,
        *,
        api_key: str | None = None,
        timeout: float = 30,
        similarity: float = SIMILARITY,
        transport: httpx.BaseTransport | None = None,
    ) -> None:
        """`url` is like `http://127.0.0.1:11434/v1`. The key may be in `STEMEDB_EMBED_API_KEY`."""
        if not url.startswith(("http://", "https://")):
            raise ValueError("the embeddings service needs a URL like http://127.0.0.1:11434/v1")
        super().__init__(model, self._request, similarity=similarity)
        address = httpx.URL(url)
        base = (address.path.rstrip("/") or "/v1").removesuffix("/embeddings")
        self._url = address.copy_with(path=f"{base}/embeddings")
        self._timeout = timedelta(seconds=timeout)
        key = (api_key or os.environ.get("STEMEDB_EMBED_API_KEY", "")).strip()
        if not key.isprintable():
            raise ValueError("the embeddings service needs an API key of one line")
        self._http = httpx.Client(
            headers={"authorization": f"Bearer {key}"} if key else {},
            trust_env=not _is_loopback(address.host),
            transport=transport,
        )

    def embed_each(self, texts: list[str]) -> Iterator[list[float] | EmbeddingError]:
        """Like that of `Embedder`, but it sends batches, and waits while the service is busy."""
        done = _model.embed_texts(self._post, self.model, texts, self._timeout, is_job=True)
        for one in done["vectors"]:
            yield one if isinstance(one, list) else EmbeddingError(f"{self.model}: {one}")
        if isinstance(failure := done["failure"], Exception):
            raise EmbeddingError(f"{self.model} made no vector: {failure!r}") from failure
        if failure:
            raise failure

    def _request(self, text: str) -> list[float]:
        done = _model.embed_texts(self._post, self.model, [text], self._timeout, is_job=False)
        (vector,) = done["vectors"]
        if isinstance(vector, BaseException):
            raise vector
        return vector

    def _post(self, asked: str, wait: float, pause: float) -> _Response:
        time.sleep(pause)
        deadline, body = time.monotonic() + wait, b""
        headers = {"content-type": "application/json"}
        sent = self._http.stream("POST", self._url, content=asked, headers=headers, timeout=wait)
        try:
            with sent as response:
                for chunk in response.iter_bytes():
                    body += chunk
                    if len(body) > _REPLY_BYTES_MAX or time.monotonic() > deadline:
                        raise TimeoutError("the response is too long or too slow")
        except (httpx.NetworkError, httpx.RemoteProtocolError) as error:
            raise ConnectionError(error) from error
        header = response.headers.get
        return _Response(
            response.status_code, header("retry-after"), header("retry-after-ms"), body
        )


def _is_loopback(host: str) -> bool:
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"

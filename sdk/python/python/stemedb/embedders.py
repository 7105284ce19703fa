"""Embedding models with a name. Their vectors are never compared with those of another model."""

from __future__ import annotations

import json
import os
import time
from contextlib import suppress
from ipaddress import ip_address
from math import isfinite
from typing import TYPE_CHECKING

import httpx

from stemedb.errors import UnavailableError
from stemedb.values import to_vector

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

_TEXT_CHARS_MAX = 2000
"""A model is given this much of a text, as by every other client."""
_SHORT_TEXT_CHARS = 128
"""Every model takes a text of this length, so that a refusal must have another reason."""
_DIMENSIONS_MAX = 4096
_REPLY_BYTES_MAX = 1 << 20
_SLOW_FAILURE_S = 2
_PAUSE_S = 60
"""How long a model is left alone after a slow failure, so that it does not delay every call."""


class EmbeddingError(UnavailableError):
    """A model made no vector. Try again later."""


class Embedder:
    """A function from a text to its vector, with the name of its model."""

    def __init__(self, model: str, function: Callable[[str], Iterable[float]]) -> None:
        """All clients that give the same name must use the same model."""
        self.model = model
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
            if (now := time.monotonic()) >= began + _SLOW_FAILURE_S:
                self._paused_until = now + _PAUSE_S
            raise EmbeddingError(f"{self.model} made no vector: {error!r}") from error
        if len(vector) > _DIMENSIONS_MAX or not any(vector) or not all(map(isfinite, vector)):
            raise EmbeddingError("a vector needs up to 4,096 finite numbers, not all of them zero")
        return vector


class EmbeddingService(Embedder):
    """A model behind an OpenAI-compatible service, such as Ollama or llama.cpp."""

    def __init__(
        self,
        url: str,
        model: str,
        *,
        api_key: str | None = None,
        timeout: float = 5,
        transport: httpx.BaseTransport | None = None,
    ) -> None:
        """`url` is like `http://127.0.0.1:11434/v1`. The key may be in `STEMEDB_EMBED_API_KEY`."""
        if not url.startswith(("http://", "https://")):
            raise ValueError("the embeddings service needs a URL like http://127.0.0.1:11434/v1")
        super().__init__(model, self._request)
        address = httpx.URL(url)
        base = (address.path.rstrip("/") or "/v1").removesuffix("/embeddings")
        self._url = address.copy_with(path=f"{base}/embeddings")
        self._timeout = timeout
        key = (api_key or os.environ.get("STEMEDB_EMBED_API_KEY", "")).strip()
        if not key.isprintable():
            raise ValueError("the embeddings service needs an API key of one line")
        self._http = httpx.Client(
            headers={"authorization": f"Bearer {key}"} if key else {},
            trust_env=not _is_loopback(address.host),
            transport=transport,
        )

    def _request(self, text: str) -> list[float]:
        wait = self._timeout + len(text) / 1000
        deadline = time.monotonic() + wait
        asked = {"model": self.model, "input": [text]}
        body = b""
        with self._http.stream("POST", self._url, json=asked, timeout=wait) as response:
            for chunk in response.iter_bytes():
                body += chunk
                if len(body) > _REPLY_BYTES_MAX or time.monotonic() > deadline:
                    raise ValueError("the response is too long or too slow")
        if response.is_success:
            return list(json.loads(body)["data"][0]["embedding"])
        # Some services refuse a text that is too long for the model.
        if response.status_code in (400, 413, 422, 500) and len(text) > _SHORT_TEXT_CHARS:
            return self._request(text[: len(text) // 2])
        raise ValueError(f"status {response.status_code}: {body[:200].decode(errors='replace')}")


def _is_loopback(host: str) -> bool:
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"

"""The default embedding model, which runs in this process. It needs the extra `embed`."""

from __future__ import annotations

import json
from functools import cached_property
from pathlib import Path
from typing import Any

from stemedb.embedders import Embedder

try:
    import numpy as np
    from huggingface_hub import hf_hub_download, try_to_load_from_cache
    from onnxruntime import InferenceSession
    from tokenizers import Tokenizer
except ImportError as error:
    raise ImportError("the local model needs an extra: pip install 'stemedb[embed]'") from error

_REPOSITORY = "Xenova/all-MiniLM-L6-v2"
"""The model of Sentence Transformers in the format ONNX, which needs no PyTorch."""
_TOKENS_MAX = 256


class LocalModel(Embedder):
    """The English model all-MiniLM-L6-v2. Its first use downloads it from the Hugging Face hub."""

    def __init__(self) -> None:
        """Load nothing yet."""
        super().__init__("all-MiniLM-L6-v2", self._encode)

    def _encode(self, text: str) -> list[float]:
        ids = self._tokenizer.encode(text).ids
        # The last token marks the end, also of a text that is cut.
        tokens = np.array([[*ids[:-1][: _TOKENS_MAX - 1], ids[-1]]], dtype=np.int64)
        inputs = {
            "input_ids": tokens,
            "attention_mask": np.ones_like(tokens),
            "token_type_ids": np.zeros_like(tokens),
        }
        mean = self._session.run(None, inputs)[0][0].mean(axis=0)
        return list(mean / np.linalg.norm(mean))

    @cached_property
    def _tokenizer(self) -> Any:
        settings = json.loads(Path(_file("tokenizer.json")).read_bytes())
        tokenizer = Tokenizer.from_str(json.dumps(settings | {"padding": None, "truncation": None}))
        # From version 1 of tokenizers on, only a compiled tokenizer can encode.
        return tokenizer.compile() if hasattr(tokenizer, "compile") else tokenizer

    @cached_property
    def _session(self) -> Any:
        return InferenceSession(_file("onnx/model.onnx"), providers=["CPUExecutionProvider"])


def _file(name: str) -> str:
    """Return the path of one of the model's files. Once it is cached, the hub is not asked."""
    cached = try_to_load_from_cache(_REPOSITORY, name)
    return cached if isinstance(cached, str) else str(hf_hub_download(_REPOSITORY, name))

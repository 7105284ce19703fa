"""An event loop in a thread of its own, one a process, so that a notebook can wait for it, too."""

from __future__ import annotations

import asyncio
import os
import threading
from typing import TYPE_CHECKING, Any, TypeVar

from stemedb.errors import StemeError

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from concurrent.futures import Future

Result = TypeVar("Result")
_lock = threading.Lock()
_loops: dict[int, asyncio.AbstractEventLoop] = {}
"""By the process: a fork has no threads."""


def begin(work: Coroutine[Any, Any, Result]) -> Future[Result]:
    """Have this done there."""
    process = os.getpid()
    with _lock:
        if process not in _loops:
            _loops[process] = asyncio.new_event_loop()
            run = _loops[process].run_forever
            threading.Thread(target=run, name="stemedb", daemon=True).start()
    return asyncio.run_coroutine_threadsafe(work, _loops[process])


def finish(work: Coroutine[Any, Any, Result]) -> Result:
    """Have this done there, and wait until it is."""
    try:
        return begin(work).result()
    except StemeError as error:
        raise error.with_traceback(None) from None  # the other thread's frames only hide it

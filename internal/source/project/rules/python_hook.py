"""Call one function of a build back-end, as PEP 517 describes it.

Usage: python_hook.py BACKEND HOOK DIRECTORY [BACKEND-PATH...]

It runs in the source tree, and writes the function's result to DIRECTORY/result.json.
"""

from __future__ import annotations

import functools
import importlib
import json
import os
import sys
from typing import Any


class SortedEntries:
    """A replacement for os.scandir."""

    unsorted = staticmethod(os.scandir)

    def __init__(self, path: Any = None) -> None:
        with self.unsorted(path) as entries:
            self.entries = iter(sorted(entries, key=lambda entry: entry.name))

    def __iter__(self) -> SortedEntries:
        return self

    def __next__(self) -> Any:
        return next(self.entries)

    def __enter__(self) -> SortedEntries:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def close(self) -> None:
        pass


def sort_directories() -> None:
    """Hide the order of the file system, which back-ends copy into lists of licenses and of C files."""
    setattr(os, "scandir", SortedEntries)
    # Older versions of pathlib keep it in a class, where a plain function would become a method.
    setattr(os, "listdir", functools.partial(lambda unsorted, path=None: sorted(unsorted(path)), os.listdir))


def main(name: str, hook: str, directory: str, *backend_path: str) -> None:
    sort_directories()
    sys.path[:] = [os.path.abspath(path) for path in backend_path] + [p for p in sys.path if p != os.path.dirname(__file__)]
    module, _, attributes = name.partition(":")
    backend: Any = importlib.import_module(module)
    for attribute in filter(None, attributes.split(".")):
        backend = getattr(backend, attribute)
    if hook.startswith("build_"):
        result = getattr(backend, hook)(directory, None)
    else:
        result = list(getattr(backend, hook)(None)) if hasattr(backend, hook) else []
    with open(os.path.join(directory, "result.json"), "w", encoding="utf-8") as file:
        json.dump(result, file)


if __name__ == "__main__":
    main(*sys.argv[1:])

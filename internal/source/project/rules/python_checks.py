"""Find wheels that a back-end has built without an error, but that nobody meant to release."""

from __future__ import annotations

import email.parser
import importlib.metadata
import zipfile
from pathlib import Path, PurePosixPath

from python_tools import Failure, Tools

# The keys of [project], and the fields of the metadata that may carry each.
FIELDS = {
    "classifiers": ["Classifier"],
    "dependencies": ["Requires-Dist"],
    "description": ["Summary"],
    "import-names": ["Import-Name"],
    "import-namespaces": ["Import-Namespace"],
    "license-files": ["License-File"],
    "optional-dependencies": ["Provides-Extra"],
    "requires-python": ["Requires-Python"],
    "urls": ["Project-URL", "Home-page", "Download-URL"],
}

NOT_RELEASED = {"benchmarks", "doc", "docs", "examples", "scripts", "test", "testing", "tests", "tools"}

# From this version on, setuptools includes py.typed and *.pyi without being told.
SETUPTOOLS_WITH_TYPES = 69


class Wheel:
    def __init__(self, path: Path) -> None:
        parse = email.parser.BytesHeaderParser().parsebytes
        with zipfile.ZipFile(path) as archive:
            paths = [PurePosixPath(name) for name in archive.namelist() if not name.endswith("/")]
            info = next(p.parts[0] for p in paths if p.parts[0].endswith(".dist-info"))
            self.files = {p for p in paths if p.parts[0] != info}
            self.metadata = parse(archive.read(info + "/METADATA"))
            self.generator = str(parse(archive.read(info + "/WHEEL"))["Generator"])


def has_modules(checkout: Path) -> bool:
    patterns = ("*/__init__.py", "lib/**/*.py", "src/**/*.py")
    return any(path.parent.name not in NOT_RELEASED for pattern in patterns for path in checkout.glob(pattern))


def is_by_old_setuptools(wheel: Wheel, tools: Tools) -> bool:
    if "setuptools" in tools.locked or not wheel.generator.startswith("bdist_wheel"):
        return False
    return int(importlib.metadata.version("setuptools").partition(".")[0]) < SETUPTOOLS_WITH_TYPES


def lacks_types(wheel: Wheel, checkout: Path) -> bool:
    return any(
        package / path.name not in wheel.files
        for package in {file.parent for file in wheel.files if file.name == "__init__.py"}
        for top in (".", "lib", "src")
        for pattern in ("py.typed", "*.pyi")
        for path in (checkout / top / package).glob(pattern)
    )


def check_wheel(path: Path, checkout: Path, declared: list[str], tools: Tools) -> None:
    """Raise a Failure for a faulty wheel. declared are the keys of [project] that have a value."""
    wheel = Wheel(path)
    # A project may consist of its dependencies.
    if not wheel.files and ("Requires-Dist" not in wheel.metadata or has_modules(checkout)):
        raise Failure("The wheel is empty")
    if not tools.uses_environment:  # the project has chosen these versions
        return
    for key in declared:
        if key in FIELDS and not any(field in wheel.metadata for field in FIELDS[key]):
            raise Failure(f"The back-end leaves out project.{key}")
    if is_by_old_setuptools(wheel, tools) and lacks_types(wheel, checkout):
        raise Failure("The back-end leaves out py.typed and *.pyi")

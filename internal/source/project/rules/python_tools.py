"""Provide what a project requires to build: locked wheels first, then the environment's packages."""

from __future__ import annotations

import importlib.metadata
import os
import site
import subprocess
import sys
import venv
from pathlib import Path

from packaging.markers import Marker
from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name, canonicalize_version
from packaging.version import InvalidVersion

from check_requirements import is_met

METADATA = (".dist-info", ".egg-info")


class Failure(Exception):
    """Ends the build. The rebuilder recognizes the texts; see rebuilder/backend/git_lacking.go."""


def applicable(texts: list[str], extras: set[str]) -> list[Requirement]:
    """Return the requirements whose markers hold, without markers and URLs."""
    found = []
    for text in texts:
        try:
            requirement = Requirement(text)
        except InvalidRequirement as error:
            print(f"The requirement {text!r} is not checked: {error}")
            continue
        marker = requirement.marker
        if marker is None or any(marker.evaluate({"extra": extra}) for extra in extras | {""}):
            requirement.name = canonicalize_name(requirement.name)
            requirement.marker = None
            requirement.url = None
            found.append(requirement)
    return found


def may_hold(marker: str) -> bool:
    """Evaluate a marker of a lock file. It may be empty, or about the lock's groups and extras."""
    try:
        return Marker(marker).evaluate()
    except (KeyError, ValueError):
        return True


def release_of(file: Path) -> tuple[str, str]:
    """Return the project and the version that a wheel or an sdist has in its name."""
    if file.suffix == ".whl":
        name, _, rest = file.name.partition("-")
        return canonicalize_name(name), canonicalize_version(rest.partition("-")[0])
    return canonicalize_name(file.name.rpartition("-")[0]), ""


def find_metadata(name: str, directories: list[Path]) -> Path | None:
    for directory in directories:
        for path in sorted(directory.iterdir()):
            if path.suffix in METADATA and canonicalize_name(path.stem.partition("-")[0]) == name:
                return path
    return None


class Tools:
    """The packages of the build environment, as they are."""

    def __init__(self) -> None:
        self.python = sys.executable
        self.variables = dict(os.environ)
        self.locked: set[str] = set()  # the projects that have files
        self.uses_environment = True

    def provide(self, texts: list[str]) -> None:
        for requirement in applicable(texts, set()):
            self.check(requirement)

    def check(self, requirement: Requirement) -> None:
        try:
            if not is_met(requirement):
                raise Failure(f"Missing dependencies:\n\t{requirement}")
        except InvalidVersion as error:
            print(f"The requirement {requirement} is not checked: {error}")


class LockedTools(Tools):
    """A virtual environment with only what is required, since a plugin acts as soon as it is installed."""

    def __init__(self, files: list[Path], alternatives: list[dict[str, str]]) -> None:
        super().__init__()
        self.uses_environment = False
        self.locked = {release_of(file)[0] for file in files}
        self.installed: list[str] = []  # requirements
        self.seen: set[str] = set()
        self.system = [Path(directory) for directory in site.getsitepackages() if os.path.isdir(directory)]

        self.top = Path("tools").absolute()
        venv.create(self.top, symlinks=True)
        self.site = next(self.top.glob("lib/*/site-packages"))
        self.python = str(self.top / "bin/python")
        self.variables["PATH"] = f"{self.top}/bin:{os.environ['PATH']}"
        self.variables.pop("PYTHONPATH", None)

        holds: dict[tuple[str, str], bool] = {}
        for entry in alternatives:
            release = entry["name"], canonicalize_version(entry["version"])
            holds[release] = holds.get(release, False) or may_hold(entry["marker"])
        self.wheels = self.link("wheels", [file for file in files if file.suffix == ".whl" and holds.get(release_of(file), True)])

    def link(self, name: str, paths: list[Path]) -> Path:
        """Return a directory with links to the paths."""
        directory = self.top / name
        directory.mkdir(exist_ok=True)
        for path in paths:
            if not (directory / path.name).is_symlink():
                (directory / path.name).symlink_to(path)
        return directory

    def provide(self, texts: list[str]) -> None:
        # pip cannot follow the dependencies itself: a distribution's packages lack some that they declare.
        wanted = applicable(texts, set())
        while wanted:
            new = {str(r): r for r in wanted if str(r) not in self.seen}
            self.seen.update(new)
            self.install([text for text, r in new.items() if r.name in self.locked])
            wanted = []
            for requirement in new.values():
                if requirement.name in self.locked:
                    wanted += self.dependencies(requirement, find_metadata(requirement.name, [self.site]))
                else:
                    wanted += self.borrow(requirement)

    def dependencies(self, requirement: Requirement, metadata: Path | None) -> list[Requirement]:
        if metadata is None:  # a program, such as ninja
            return []
        texts = importlib.metadata.Distribution.at(metadata).requires or []
        if metadata.suffix == ".egg-info":  # Debian empties their lists
            texts.append("setuptools")
        return applicable(texts, requirement.extras)

    def install(self, requirements: list[str]) -> None:
        """Let pip choose, for this Python and machine, the wheels that meet all requirements so far."""
        if not requirements:
            return
        self.installed += requirements
        pip = self.link("installer", [Path(importlib.import_module("pip").__path__[0])])
        command = [self.python, "-m", "pip", "--isolated", "--disable-pip-version-check", "--no-cache-dir", "install"]
        command += ["--no-index", "--find-links", str(self.wheels), "--pre", "--no-deps", "--no-compile", *self.installed]
        if subprocess.call(command, env={**self.variables, "PYTHONPATH": str(pip), "PIP_CONFIG_FILE": os.devnull}) != 0:
            raise Failure("The locked wheels do not give " + " ".join(requirements))

    def borrow(self, requirement: Requirement) -> list[Requirement]:
        """Use a package of the environment, and return those of its dependencies that can be had.

        Nothing says which modules are a Debian package's, so all become visible. Plugins are found
        by their metadata, and so stay hidden.
        """
        self.check(requirement)
        if not self.uses_environment:
            self.uses_environment = True
            with open(self.site / "environment.pth", "w", encoding="utf-8") as search_path:
                for number, directory in enumerate(self.system):
                    modules = [path for path in directory.iterdir() if path.suffix not in METADATA]
                    print(self.link(f"environment{number}", modules), file=search_path)
        metadata = find_metadata(requirement.name, self.system)
        if metadata is not None:
            self.link(f"environment{self.system.index(metadata.parent)}", [metadata])
        return [r for r in self.dependencies(requirement, metadata) if r.name in self.locked or find_metadata(r.name, self.system)]

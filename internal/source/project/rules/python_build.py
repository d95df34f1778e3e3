"""Build the sdist of a checkout, and the wheel of that sdist, into $REPROSIGN_OUT.

Usage: python_build.py CHECKOUT DESCRIPTION

DESCRIPTION is the type pythonRule of python_rule.go, as JSON. The current directory is for scratch files.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import Any, NamedTuple

import normalize_sdist
from python_checks import check_wheel
from python_tools import Failure, LockedTools, Tools

COMMITTED = int(os.environ["SOURCE_DATE_EPOCH"])
OUT = Path(os.environ["REPROSIGN_OUT"])


class Habits(NamedTuple):
    """What is known about a back-end."""

    reproduces_sdist: bool = False
    # Most projects publish without SOURCE_DATE_EPOCH. Where the back-end then uses a fixed time, the
    # variable gets that time. It is not unset, because compilers and generators read it too.
    sdist_time: int = COMMITTED
    wheel_time: int = COMMITTED


JANUARY_2016 = 1451606400
FEBRUARY_2020 = 1580601600

# By the first part of the back-end's name.
HABITS = {
    "flit": Habits(True),
    "flit_core": Habits(True),
    "flit_scm": Habits(True),
    "hatchling": Habits(True, FEBRUARY_2020, FEBRUARY_2020),
    "pdm": Habits(wheel_time=JANUARY_2016),  # its sdist has the current time in the header of gzip
    "poetry": Habits(True, 0, JANUARY_2016),
    "poetry_dynamic_versioning": Habits(True, 0, JANUARY_2016),
    "uv_build": Habits(True),
}


class Backend:
    def __init__(self, name: str, path: list[str], tools: Tools) -> None:
        self.name = name
        self.path = path
        self.tools = tools
        self.habits = HABITS.get(name.replace(":", ".").partition(".")[0], Habits())
        self.asked: list[str] = []  # requirements that pyproject.toml does not list
        self.built = Path("built").absolute()
        self.built.mkdir()

    def call(self, hook: str, source: Path, time: int) -> Any:
        print(f"* {self.name}: {hook}")
        command = [self.tools.python, "-u", str(Path(__file__).resolve().with_name("python_hook.py")), self.name, hook, str(self.built), *self.path]
        status = subprocess.call(command, cwd=source, env={**self.tools.variables, "PWD": str(source), "SOURCE_DATE_EPOCH": str(time)})
        if status != 0:
            raise Failure("Backend subprocess failed" + (" with tools that are not locked" if self.tools.uses_environment else ""))
        return json.loads((self.built / "result.json").read_bytes())

    def build(self, kind: str, source: Path, time: int) -> Path:
        asked = self.call(f"get_requires_for_build_{kind}", source, time)
        self.asked += asked
        self.tools.provide(asked)
        return self.built / str(self.call(f"build_{kind}", source, time))


def release_sdist(path: Path, habits: Habits) -> str:
    """Put an sdist among the outputs, and return NAME-VERSION."""
    with open(path, "rb") as file:
        compressed = int.from_bytes(file.read(8)[4:], "little")
    with tarfile.open(path, "r:gz") as sdist:
        stem = normalize_sdist.stem_of(sdist)
        times = {compressed, *(member.mtime for member in sdist)}
    # Old versions and some settings give the current time, or a name that indexes refuse.
    if habits.reproduces_sdist and times <= {0, COMMITTED, habits.sdist_time} and path.name == stem + ".tar.gz":
        shutil.copyfile(path, OUT / path.name)
    else:
        print("* normalizing the sdist")
        normalize_sdist.main(str(path), str(OUT))
    return stem


def find_tools(project: dict[str, Any]) -> Tools:
    files = [Path(os.environ["REPROSIGN_INPUTS"], name) for name in project["inputs"]]
    if project["hasLock"]:  # otherwise the variable may be an image's
        files += sorted(Path(os.environ["PIP_FIND_LINKS"]).iterdir())
    return LockedTools(files, project["alternatives"]) if files else Tools()


def main(checkout: Path, project: dict[str, Any]) -> None:
    tools = find_tools(project)
    backend = Backend(project["backend"], project["backendPath"], tools)
    try:
        tools.provide(project["requires"])
        stem = release_sdist(backend.build("sdist", checkout, backend.habits.sdist_time), backend.habits)
        # The path is fixed, since compilers write it into their output.
        unpacked = Path(stem).absolute()
        unpacked.mkdir()
        subprocess.check_call(["tar", "-x", "-z", "-f", str(OUT / f"{stem}.tar.gz"), "--no-same-owner", "--strip-components=1"], cwd=unpacked)
        wheel = backend.build("wheel", unpacked, backend.habits.wheel_time)
        check_wheel(wheel, checkout, project["declared"], tools)
        shutil.copyfile(wheel, OUT / wheel.name)
    except Failure as failure:
        for requirement in dict.fromkeys(backend.asked):
            print("The back-end asked for", requirement)
        sys.exit(f"ERROR {failure}")


if __name__ == "__main__":
    main(Path(sys.argv[1]), json.loads(sys.argv[2]))

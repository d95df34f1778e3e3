"""Fail if a package that a project requires to build is missing or too old.

Usage: check_requirements.py REQUIREMENT...

This replaces the check of python3 -m build, which also requires all that these packages declare.
Distributions leave out what only development needs, such as editables for hatchling. And they have
one version of each package, so one that is newer than the project expects must do.
"""

from __future__ import annotations

import importlib.metadata
import shutil
import sys

from packaging.requirements import InvalidRequirement, Requirement
from packaging.version import InvalidVersion, Version

# On PyPI these are programs in the form of a Python package.
PROGRAMS = ("cmake", "ninja")


def is_met(requirement: Requirement) -> bool:
    if requirement.marker is not None and not requirement.marker.evaluate():
        return True
    try:
        installed = importlib.metadata.version(requirement.name)
    except importlib.metadata.PackageNotFoundError:
        return requirement.name in PROGRAMS and shutil.which(requirement.name) is not None
    print(f"The project requires {requirement}; the environment has {installed}.", flush=True)
    bounds = [s.version.rstrip(".*") for s in requirement.specifier if s.operator in (">=", ">", "==", "~=")]
    return all(Version(installed) >= Version(bound) for bound in bounds)


def main(requirements: list[str]) -> None:
    for text in requirements:
        try:
            if not is_met(Requirement(text)):
                sys.exit(f"ERROR Missing dependencies:\n\t{text}")
        except (InvalidRequirement, InvalidVersion) as error:
            print(f"The requirement {text!r} is not checked: {error}")


if __name__ == "__main__":
    main(sys.argv[1:])

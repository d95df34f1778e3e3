"""Rewrite an sdist so that it does not depend on the time, the user or the file system.

Usage: normalize_sdist.py SDIST DIRECTORY

Writes DIRECTORY/NAME-VERSION.tar.gz, named as PEP 625 and PyPI require, and prints NAME-VERSION.
It runs with the Python of the build environment, so it uses only the standard library.
"""

from __future__ import annotations

import email.parser
import gzip
import os
import re
import sys
import tarfile
from typing import IO, cast


def below_top(path: str) -> str:
    """Return a member's path without the top directory."""
    return os.path.normpath(path).partition("/")[2]


def stem_of(sdist: tarfile.TarFile) -> str:
    """Return NAME-VERSION by the sdist's own metadata."""
    for member in sdist:
        content = sdist.extractfile(member) if below_top(member.name) == "PKG-INFO" else None
        if content is not None:
            fields = email.parser.BytesParser().parsebytes(content.read(), headersonly=True)
            return re.sub(r"[-_.]+", "_", fields["Name"]).lower() + "-" + str(fields["Version"])
    sys.exit("the sdist has no PKG-INFO")


def order(member: tarfile.TarInfo) -> tuple[bool, list[str]]:
    """Sort by path, but with PKG-INFO first: readers look for it only near the beginning."""
    path = below_top(member.name)
    return path not in ("", "PKG-INFO"), path.split("/")


def normalized(member: tarfile.TarInfo, stem: str, mtime: int) -> tarfile.TarInfo:
    """Return a header that has only the member's path, type and executable bit."""
    header = tarfile.TarInfo(f"{stem}/{below_top(member.name)}".rstrip("/"))
    header.mtime = mtime
    header.mode = 0o755 if member.isdir() or member.mode & 0o100 else 0o644
    if member.isdir() or member.issym():
        header.type, header.linkname = member.type, member.linkname
    return header


def main(source: str, directory: str) -> None:
    mtime = int(os.environ["SOURCE_DATE_EPOCH"])
    with tarfile.open(source, "r:gz") as sdist:
        stem = stem_of(sdist)
        with open(os.path.join(directory, stem + ".tar.gz"), "xb") as file:
            with gzip.GzipFile(filename="", mode="wb", fileobj=file, mtime=0) as compressed:
                with tarfile.open(mode="w", fileobj=cast("IO[bytes]", compressed), format=tarfile.PAX_FORMAT) as out:
                    for member in sorted(sdist.getmembers(), key=order):
                        header = normalized(member, stem, mtime)
                        # A hard link becomes a copy.
                        content = sdist.extractfile(member) if header.isfile() else None
                        if content is not None:
                            header.size = content.seek(0, os.SEEK_END)
                            content.seek(0)
                        out.addfile(header, content)
    print(stem)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])

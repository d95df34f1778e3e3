"""Rewrite tar and zip archives so that they do not depend on the time, the user or the file system.

Usage: normalize.py PATTERN...

Names, contents, links and the kind of compression stay. An archive that would lose more than order,
times, owners and permissions is refused. It runs with the Python of the build environment, so it
uses only the standard library, and the program zstd.
"""

from __future__ import annotations

import bz2
import contextlib
import glob
import gzip
import lzma
import os
import re
import shutil
import stat
import subprocess
import sys
import tarfile
import tempfile
import time
import zipfile
import zlib
from typing import IO, Callable, ContextManager, Iterator, cast

# Readers look for these members only at the beginning, in this order.
FIRST = [
    re.compile(pattern)
    for pattern in (
        r"mimetype",  # EPUB, OpenDocument
        r"META-INF",  # jar
        r"META-INF/MANIFEST\.MF",
        r"META-INF/[^/]+\.(SF|RSA|DSA|EC)",
        r"debian-binary",  # ipk
        r"PKG-INFO",  # sdist
    )
]
# These formats record the place or the metadata of their members.
FIXED_LAYOUT = re.compile(r"\.(apk|appx|msix|ova|pkg\.tar(\.\w+)?)$")

ZIP_EARLIEST = 315532800  # 1980
ZIP_LATEST = 4354819198  # 2107
ZIP_END = b"PK\x05\x06"
ZIP_END_BYTES = 22
ZIP_UTF8 = 0x800
ZIP_UNIX = 3
ZIP_DOS_DIRECTORY = 0x10
JAR_MARK = b"\xfe\xca\0\0"


def order(name: str, top: str = "") -> tuple[int, list[str]]:
    """Sort by the path below the top directory, each directory directly before what is in it."""
    path = (os.path.normpath(name) + "/")[len(top) :].rstrip("/")
    if path in ("", "."):
        return -1, []
    parts = path.split("/")
    if parts[0].endswith(".dist-info"):  # a wheel ends with it
        return len(FIRST) + 1, parts
    return next((i for i, first in enumerate(FIRST) if first.fullmatch(path)), len(FIRST)), parts


def permissions(name: str, mode: int, is_dir: bool, is_link: bool) -> int:
    # A directory may only have inherited its set-group-ID bit.
    if mode & (stat.S_ISVTX if is_dir else stat.S_ISUID | stat.S_ISGID):
        raise ValueError(f"{name!r} would lose its mode {stat.S_IMODE(mode):o}")
    if is_link:
        return 0o777
    return 0o755 if is_dir or mode & stat.S_IXUSR else 0o644


def tar_header(name: str, like: tarfile.TarInfo, mtime: int) -> tarfile.TarInfo:
    header = tarfile.TarInfo(name)
    header.mtime = mtime
    header.mode = permissions(name, like.mode, like.isdir(), like.issym())
    # Extended attributes are content, but for the label that the host gives to every file.
    header.pax_headers = {
        key: value for key, value in sorted(like.pax_headers.items()) if ".xattr." in key and not key.endswith(".selinux")
    }
    if like.isreg():
        header.size = like.size
    elif like.isdir() or like.issym():
        header.type = like.type
        header.linkname = like.linkname
    else:
        raise ValueError(f"{name!r} is no file, directory or link")
    return header


def tar_members(archive: tarfile.TarFile) -> list[tuple[str, tarfile.TarInfo]]:
    """Return the names in order, each with the member that has its content. Of equal names the last counts."""
    members: dict[str, tuple[str, tarfile.TarInfo]] = {}
    for member in archive:
        content = member
        if member.islnk():
            target = os.path.normpath(member.linkname)
            if target not in members:
                raise ValueError(f"the hard link {member.name!r} has no target")
            content = members[target][1]
        members[os.path.normpath(member.name)] = member.name, content
    tops = {path.partition("/")[0] + "/" for path in members}
    top = tops.pop() if len(tops) == 1 else ""
    return sorted(members.values(), key=lambda member: order(member[0], top))


def rewrite_tar(source: IO[bytes], target: IO[bytes], mtime: int) -> None:
    with tarfile.open(fileobj=source, mode="r:", encoding="utf-8") as archive:
        members = tar_members(archive)
        # tarfile takes a damaged header for the end.
        source.seek(archive.offset)
        if any(block.strip(b"\0") for block in iter(lambda: source.read(1 << 20), b"")):
            raise ValueError("it has data after its last member")
        # git archive names the commit there.
        comment = {key: value for key, value in (archive.pax_headers or {}).items() if key == "comment"}
        with tarfile.open(fileobj=target, mode="w|", format=tarfile.PAX_FORMAT, encoding="utf-8", pax_headers=comment) as out:
            written: dict[tarfile.TarInfo, str] = {}
            for name, content in members:
                header = tar_header(name, content, mtime)
                # Of hard links to one file, the first in the new order gets the content.
                if written.setdefault(content, name) != name:
                    header.type = tarfile.LNKTYPE
                    header.linkname = written[content]
                    header.size = 0
                out.addfile(header, archive.extractfile(content) if header.isreg() else None)


def zip_header(like: zipfile.ZipInfo, mtime: int) -> zipfile.ZipInfo:
    # zip writes UTF-8 without saying so, and zipfile then reads the code page of DOS.
    name = like.filename if like.flag_bits & ZIP_UTF8 else like.orig_filename.encode("cp437").decode("utf-8")
    header = zipfile.ZipInfo(name, time.gmtime(min(max(mtime, ZIP_EARLIEST), ZIP_LATEST))[:6])
    mode = like.external_attr >> 16
    kind = stat.S_IFDIR if like.is_dir() else stat.S_IFLNK if stat.S_ISLNK(mode) else stat.S_IFREG
    header.create_system = ZIP_UNIX
    header.external_attr = (kind | permissions(name, mode, like.is_dir(), stat.S_ISLNK(mode))) << 16
    if like.is_dir():
        header.external_attr |= ZIP_DOS_DIRECTORY
    header.compress_type = like.compress_type  # some members are read in place, such as a jar in a jar
    header.file_size = like.file_size
    header.comment = like.comment
    return header


def rewrite_zip(source: IO[bytes], target: IO[bytes], mtime: int) -> None:
    with zipfile.ZipFile(source) as archive:
        source.seek(-ZIP_END_BYTES - len(archive.comment), os.SEEK_END)
        if source.read(len(ZIP_END)) != ZIP_END:
            raise ValueError("it has data after its last member")
        members = archive.infolist()
        # An executable archive begins with a script.
        source.seek(0)
        target.write(source.read(min((member.header_offset for member in members), default=0)))
        pairs = sorted(((zip_header(member, mtime), member) for member in members), key=lambda pair: order(pair[0].filename))
        if members and members[0].extra.startswith(JAR_MARK):
            pairs[0][0].extra = JAR_MARK
        with zipfile.ZipFile(target, "w") as out:
            out.comment = archive.comment
            for header, member in pairs:
                with archive.open(member) as content, out.open(header, "w") as copy:
                    shutil.copyfileobj(content, copy)


@contextlib.contextmanager
def zstd(file: IO[bytes], mode: str) -> Iterator[IO[bytes] | None]:
    if mode == "rb":
        os.lseek(file.fileno(), 0, os.SEEK_SET)  # Python has read ahead
        process = subprocess.Popen(["zstd", "-q", "-d", "--long=30"], stdin=file, stdout=subprocess.PIPE)
    else:
        process = subprocess.Popen(["zstd", "-q", "-19", "--single-thread"], stdin=subprocess.PIPE, stdout=file)
    with process:
        yield process.stdout or process.stdin
    if process.returncode != 0:
        raise ValueError(f"zstd ended with status {process.returncode}")


# By the first bytes of a file.
COMPRESSORS: dict[bytes, Callable[[IO[bytes], str], object]] = {
    b"\x1f\x8b": lambda file, mode: gzip.GzipFile(filename="", mode=mode, fileobj=file, mtime=0),
    b"BZh": bz2.open,
    b"\xfd7zXZ\0": lzma.open,
    b"\x28\xb5\x2f\xfd": zstd,
}


def rewrite(source: IO[bytes], target: IO[bytes], mtime: int) -> None:
    start = source.read(8)
    source.seek(0)
    if start.startswith((b"PK\x03\x04", ZIP_END, b"#!")):
        return rewrite_zip(source, target, mtime)
    compressor = next((c for magic, c in COMPRESSORS.items() if start.startswith(magic)), None)
    if compressor is None:
        return rewrite_tar(source, target, mtime)
    # In a compressed file, each step back would read it from its beginning. /tmp is in memory.
    with tempfile.TemporaryFile(dir=".") as plain:
        with cast("ContextManager[IO[bytes]]", compressor(source, "rb")) as reader:
            shutil.copyfileobj(reader, plain)
        plain.seek(0)
        with cast("ContextManager[IO[bytes]]", compressor(target, "wb")) as writer:
            return rewrite_tar(plain, writer, mtime)


def normalize(path: str, mtime: int) -> None:
    if not os.path.isfile(path):
        raise ValueError("it is not a regular file")
    if FIXED_LAYOUT.search(path):
        raise ValueError("a file of this format would become invalid")
    path = os.path.realpath(path)
    with open(path, "rb") as source, tempfile.NamedTemporaryFile(dir=os.path.dirname(path), delete=False) as target:
        rewrite(source, target, mtime)
    shutil.copymode(path, target.name)
    os.replace(target.name, path)


def main(patterns: list[str]) -> None:
    mtime = int(os.environ["SOURCE_DATE_EPOCH"])
    paths: set[str] = set()
    for pattern in patterns:
        paths.update(glob.glob(pattern) or sys.exit(f"error: normalize: {pattern!r} matches no file after the build"))
    for path in sorted(paths):
        try:
            normalize(path, mtime)
        except (tarfile.TarError, zipfile.BadZipFile) as error:
            sys.exit(f"error: normalize: leave out {path!r}: it is no valid tar or zip archive ({error})")
        except (ValueError, EOFError, RuntimeError, lzma.LZMAError, zlib.error) as error:
            sys.exit(f"error: normalize: leave out {path!r}: {error}")
        except OSError as error:
            sys.exit(f"error: normalize: {path!r}: {error}")


if __name__ == "__main__":
    main(sys.argv[1:])

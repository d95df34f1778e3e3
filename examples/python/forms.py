"""Reads canonical JSON and checks the types of its values
(docs/spec/envelope-and-statements.md, "Encoding")."""

import base64
import calendar
import hashlib
import json
import re
import time
from collections.abc import Sequence
from typing import Any, NoReturn, cast


JSON = Any  # a parsed value, whose type the functions here check at run time
Object = dict[str, Any]  # a JSON object, or the result of parsing such an object


class Refused(Exception):
    """Raised if evidence is damaged, or does not prove what it must."""


def need(condition: object, reason: str) -> None:
    if not condition:
        raise Refused(reason)


MAX_INTEGER = 2**53 - 1


def canonical(value: JSON) -> bytes:
    """Encodes a value as canonical JSON (RFC 8785). This simple encoder is enough here, because field names are ASCII
    and numbers are integers."""
    return json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False).encode()


def parse(data: bytes, limit: int) -> JSON:
    """Reads canonical JSON of at most limit bytes. JSON in any other form is refused."""
    need(len(data) <= limit, f"{len(data)} bytes, at most {limit} allowed")

    def members(pairs: list[tuple[str, JSON]]) -> Object:
        need(len({name for name, _ in pairs}) == len(pairs), "a member is given twice")
        return dict(pairs)

    def integer(text: str) -> int:
        need(abs(int(text)) <= MAX_INTEGER, "a number is too large")
        return int(text)

    def no(text: str) -> NoReturn:
        raise Refused(f"{text} is not an integer")

    try:
        value = json.loads(data.decode("utf-8"), object_pairs_hook=members, parse_int=integer, parse_float=no, parse_constant=no)
        need(canonical(value) == data, "not canonical JSON")
    except (ValueError, RecursionError) as e:
        raise Refused(f"not JSON: {e}") from None
    return value


def shape(value: JSON, what: str, required: Sequence[str], optional: Sequence[str] = ()) -> Object:
    """Checks that value is an object with all required fields and no unknown fields. Optional fields must not be empty
    or zero."""
    need(isinstance(value, dict), f"{what}: not an object")
    need(set(required) <= set(value) <= {*required, *optional}, f"{what}: members {sorted(value)}")
    for name in optional:
        need(value.get(name, 1) not in (0, "", [], None, False, "0" * 64), f"{what}: {name} is empty and must be left out")
    return cast(Object, value)


def items(value: JSON, what: str, least: int, most: int) -> list[JSON]:
    need(isinstance(value, list) and least <= len(value) <= most, f"{what}: expected a list of {least} to {most}")
    return cast(list[JSON], value)


def number(value: JSON, what: str, least: int = 0, most: int = MAX_INTEGER) -> int:
    need(type(value) is int and least <= value <= most, f"{what}: expected a number from {least} to {most}")
    return cast(int, value)


def string(value: JSON, pattern: str, what: str) -> str:
    need(isinstance(value, str) and re.fullmatch(pattern, value), f"{what}: {value!r:.100}")
    return cast(str, value)


def name(value: JSON, what: str = "name") -> str:
    return string(value, r"[a-z0-9]([a-z0-9-]{0,62}[a-z0-9])?", what)


def text(value: JSON, what: str = "text") -> str:
    return string(value, r"[!-~]{1,128}", what)


# Control characters, line separators, invisible characters, and marks that change the direction
# of writing.
CONTROL = "\0-\x1f\x7f-\x9f\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb"


def printable(value: JSON, what: str, most: int) -> str:
    string(value, f"[^{CONTROL}]*", what)
    need(len(value.encode()) <= most, f"{what}: too long")
    return cast(str, value)


def digest(value: JSON, what: str = "digest", size: int = 64) -> str:
    need(value != "0" * size, f"{what}: missing")
    return string(value, f"[0-9a-f]{{{size}}}", what)


def moment(value: JSON, what: str = "time") -> int:
    """Returns a time as seconds since 1970."""
    string(value, r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", what)
    try:
        seconds = calendar.timegm(time.strptime(value, "%Y-%m-%dT%H:%M:%SZ"))
    except ValueError:
        raise Refused(f"{what}: {value}") from None
    need(seconds > 0 and stamp(seconds) == value, f"{what}: {value}")
    return seconds


def stamp(seconds: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def unbase64(value: JSON, what: str, least: int = 1, most: int = MAX_INTEGER) -> bytes:
    try:
        raw = base64.b64decode(value, validate=True)
    except (TypeError, ValueError):
        raise Refused(f"{what}: not base64") from None
    need(base64.b64encode(raw).decode() == value, f"{what}: base64 is not in canonical form")
    need(least <= len(raw) <= most, f"{what}: {len(raw)} bytes")
    return raw


def b64(raw: bytes) -> str:
    return base64.b64encode(raw).decode()


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()

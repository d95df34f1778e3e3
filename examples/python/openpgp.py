"""Verifies OpenPGP signatures of version 4 (RFC 9580)."""

import hashlib
from typing import Union

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa, utils
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from forms import Object, Refused, b64, need
from log import Decision


PublicKey = Union[Ed25519PublicKey, rsa.RSAPublicKey]
ARMOR, END = b"-----BEGIN PGP SIGNATURE-----\n", b"-----END PGP SIGNATURE-----\n"


def packets(data: bytes) -> list[tuple[int, bytes]]:
    """Yields the packets of a certificate or a signature as (tag, body)."""
    found = []
    while data:
        tag, data = data[0], data[1:]
        need(tag & 0x80 and data, "OpenPGP: no packet")
        if tag & 0x40:
            tag &= 0x3F
            if data[0] < 192:
                size, data = data[0], data[1:]
            elif data[0] < 224 and len(data) > 1:
                size, data = ((data[0] - 192) << 8) + data[1] + 192, data[2:]
            else:
                need(data[0] == 255 and len(data) > 4, "OpenPGP: partial packet")
                size, data = int.from_bytes(data[1:5], "big"), data[5:]
        else:
            octets = {0: 1, 1: 2, 2: 4}.get(tag & 3, 0)
            need(octets and len(data) > octets, "OpenPGP: packet without length")
            tag, size, data = (tag >> 2) & 0xF, int.from_bytes(data[:octets], "big"), data[octets:]
        need(size <= len(data), "OpenPGP: packet cut off")
        found.append((tag, data[:size]))
        data = data[size:]
    return found


def mpis(data: bytes) -> list[bytes]:
    found = []
    while data:
        bits = int.from_bytes(data[:2], "big")
        size = (bits + 7) // 8
        need(len(data) >= 2 + size, "OpenPGP: number cut off")
        value, data = data[2:2 + size], data[2 + size:]
        need(int.from_bytes(value, "big").bit_length() == bits, "OpenPGP: number in another spelling")
        found.append(value)
    return found


ED25519_CURVE = bytes.fromhex("092b06010401da470f01")  # length and object identifier


def signing_keys(certificate: bytes) -> dict[str, PublicKey]:
    """Returns the public keys in a certificate, by fingerprint. Self-signatures are not verified,
    because the policy contains the fingerprint. Whether the key has expired is not checked
    either; gpg does that."""
    found: dict[str, PublicKey] = {}
    for tag, body in packets(certificate):
        need(tag in (2, 6, 13, 14), f"OpenPGP certificate: packet of type {tag}")
        if tag not in (6, 14):
            continue
        need(len(body) > 6 and body[0] == 4, "OpenPGP certificate: not version 4")
        fingerprint = hashlib.sha1(b"\x99" + len(body).to_bytes(2, "big") + body).hexdigest().upper()
        if body[5] == 22 and body[6:].startswith(ED25519_CURVE):
            point = mpis(body[6 + len(ED25519_CURVE):])
            need(len(point) == 1 and len(point[0]) == 33 and point[0][0] == 0x40, "OpenPGP certificate: key")
            found[fingerprint] = Ed25519PublicKey.from_public_bytes(point[0][1:])
        elif body[5] == 1:
            numbers = mpis(body[6:])
            need(len(numbers) == 2, "OpenPGP certificate: key")
            n, e = (int.from_bytes(x, "big") for x in numbers)
            found[fingerprint] = rsa.RSAPublicNumbers(e, n).public_key()
    need(found, "OpenPGP certificate: no key")
    return found


def hashed_area(created: int, fingerprint: str, notations: list[tuple[str, str]]) -> bytes:
    """Returns the hashed subpackets that a signature must have. They depend only on decision,
    artifact and certificate."""
    def subpacket(kind: int, content: bytes) -> bytes:
        size = len(content) + 1
        return (bytes([size]) if size < 192 else ((size - 192) + (192 << 8)).to_bytes(2, "big")) + bytes([kind]) + content

    issuer = bytes.fromhex(fingerprint)
    area = subpacket(2, created.to_bytes(4, "big")) + subpacket(16, issuer[-8:]) + subpacket(33, b"\4" + issuer)
    for key, value in notations:
        area += subpacket(20, b"\x80\0\0\0" + len(key).to_bytes(2, "big") + len(value).to_bytes(2, "big") + key.encode() + value.encode())
    return area


def allowed_notations(d: Decision, artifact: Object) -> list[list[tuple[str, str]]]:
    """Returns each list of notations with which a signature over the artifact may name the decision."""
    value = d.value
    long = [
        ("evidence@reprosign.github.io", f"{d.origin} {value['digest']}"),
        ("ground@reprosign.github.io", value["ground"]),
        ("data-digest@reprosign.github.io", "sha512:" + artifact["sha512"]),
    ]
    if value["ground"] == "approval":
        return [[*long, ("approval@reprosign.github.io", value["sentence"])]]
    if artifact["name"].endswith("/rpm-header"):
        short = [("evidence@reprosign.github.io", f"{d.origin[:100]} {value['digest']}")]  # an origin is ASCII
        return [long, short]
    return [long]


class Signature:
    """The signature of an artifact. It must name the decision that allows it."""

    def __init__(self, raw: bytes, key: PublicKey, fingerprint: str, artifact: Object, decisions: list[Decision], kind: int = 0) -> None:
        need(0 < len(raw) <= 16384, "OpenPGP signature: its length")
        found = packets(raw)
        need(len(found) == 1 and found[0][0] == 2, "OpenPGP signature: not one signature")
        body = found[0][1]
        algorithm = 22 if isinstance(key, Ed25519PublicKey) else 1
        need(body[:4] == bytes([4, kind, algorithm, 10]), f"OpenPGP signature: not of type 0x0{kind} with SHA-512")
        size = int.from_bytes(body[4:6], "big")
        self.head, rest = body[:6 + size], body[6 + size:]
        need(len(rest) > 4 and rest[:2] == b"\0\0", "OpenPGP signature: unhashed subpackets")
        self.left, self.numbers, self.key = rest[2:4], mpis(rest[4:]), key
        self.trailer = self.head + b"\4\xff" + len(self.head).to_bytes(4, "big")  # is hashed after the file
        self.artifact = artifact
        for d in decisions:
            value = d.value
            if (artifact["sha256"], artifact["sha512"]) not in [a[1:] for a in value["agreed"]]:
                continue
            if any(self.head[6:] == hashed_area(value["decided"], fingerprint, form) for form in allowed_notations(d, artifact)):
                self.decision = d
                return
        raise Refused(f"the signature over {artifact['name']} names no decision in this bundle about it")

    def verify(self, file: bytes) -> None:
        """Verifies the signature over the file."""
        self.verify_digest(hashlib.sha512(file + self.trailer).digest())

    def verify_digest(self, digest: bytes) -> None:
        """Verifies the signature, given the SHA-512 of the file and the trailer."""
        need(digest[:2] == self.left, "OpenPGP signature: it is over another file")
        try:
            if isinstance(self.key, Ed25519PublicKey):
                need(len(self.numbers) == 2 and all(len(x) <= 32 for x in self.numbers), "OpenPGP signature: numbers")
                self.key.verify(b"".join(x.rjust(32, b"\0") for x in self.numbers), digest)
            else:
                need(len(self.numbers) == 1, "OpenPGP signature: numbers")
                size = self.key.key_size // 8
                self.key.verify(self.numbers[0].rjust(size, b"\0"), digest, padding.PKCS1v15(), utils.Prehashed(hashes.SHA512()))
        except InvalidSignature:
            raise Refused("OpenPGP signature: it does not verify") from None


def armor(packet: bytes) -> bytes:
    """Returns the armored form of a signature: base64 in lines of 64 characters,
    and a checksum (RFC 9580, section 6.1)."""
    checksum = 0xB704CE
    for octet in packet:
        checksum ^= octet << 16
        for _ in range(8):
            checksum = (checksum << 1) ^ (0x1864CFB if checksum & 0x800000 else 0)
    text = b64(packet)
    lines = [text[i:i + 64] for i in range(0, len(text), 64)]
    return ARMOR + "\n".join(["", *lines, "=" + b64(checksum.to_bytes(3, "big"))]).encode() + b"\n" + END

"""Verifies the PKCS #7 signature of an EFI program (docs/spec/derived-values.md). Only one encoding is allowed. So this
module reads the variable parts, encodes the signature again, and compares the result with the input."""

import hashlib

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from forms import Object, Refused, need, sha256
from log import Decision


OCTETS, SEQUENCE, SET, TAGGED = 0x04, 0x30, 0x31, 0xA0

# Constant parts, in DER.
VERSION = bytes.fromhex("020101")
SHA256 = bytes.fromhex("300d 0609608648016503040201 0500")
RSA = bytes.fromhex("300d 06092a864886f70d010101 0500")
SIGNED_DATA = bytes.fromhex("06092a864886f70d010702")
CONTENT_TYPE = bytes.fromhex("06092a864886f70d010903")
MESSAGE_DIGEST = bytes.fromhex("06092a864886f70d010904")
INDIRECT_DATA = bytes.fromhex("060a2b060104018237020104")
OPUS_INFO = bytes.fromhex("060a2b06010401823702010c")
PE_IMAGE = bytes.fromhex("3017 060a2b06010401823702010f 3009 030100 a004a2028000")  # without flags and file name


def der(tag: int, *parts: bytes) -> bytes:
    body = b"".join(parts)
    size = len(body).to_bytes(max(1, (len(body).bit_length() + 7) // 8), "big")
    return bytes([tag] if len(body) < 128 else [tag, 128 + len(size)]) + size + body


def content(data: bytes) -> bytes:
    """Returns the first element of data without its tag and length."""
    need(len(data) >= 2, "PKCS #7: an element is missing")
    start = 2 + max(0, data[1] - 128)
    size = data[1] if data[1] < 128 else int.from_bytes(data[2:start], "big")
    body = data[start:start + size]
    need(data.startswith(der(data[0], body)), "PKCS #7: not DER")
    return body


def member(element: bytes, *path: int) -> bytes:
    """Descends into nested elements by their positions, from 0."""
    for position in path:
        rest = content(element)
        for _ in range(position + 1):
            body = content(rest)
            element = der(rest[0], body)
            rest = rest[len(element):]
    return element


def read_certificate(certificate: bytes) -> tuple[bytes, rsa.RSAPublicKey]:
    """Returns the issuer with the serial number, and the public key. The fingerprint in the policy covers all other
    bytes."""
    need(len(certificate) <= 4096, "X.509 certificate: too long")
    first = 1 if member(certificate, 0, 0)[0] == TAGGED else 0  # the version is optional
    serial, issuer, key_info = (member(certificate, 0, first + i) for i in (0, 2, 5))
    try:
        key = serialization.load_der_public_key(key_info)
    except (ValueError, UnsupportedAlgorithm):
        raise Refused("X.509 certificate: damaged key") from None
    if member(key_info, 0) != RSA or not isinstance(key, rsa.RSAPublicKey) or not 2048 <= key.key_size <= 4096:
        raise Refused("X.509 certificate: no RSA key of 2048 to 4096 bits")
    return der(SEQUENCE, issuer, serial), key


def attributes(indirect_data: bytes, description: str) -> bytes:
    """Returns what the key signs."""
    values = {
        CONTENT_TYPE: INDIRECT_DATA,
        MESSAGE_DIGEST: der(OCTETS, hashlib.sha256(content(indirect_data)).digest()),
        OPUS_INFO: der(SEQUENCE, der(TAGGED, der(0x81, description.encode()))),  # the program's name, in ASCII
    }
    return der(SET, *sorted(der(SEQUENCE, kind, der(SET, value)) for kind, value in values.items()))


def verify(raw: bytes, fingerprint: str, artifact: Object, decisions: list[Decision]) -> Decision:
    """Verifies a signature over a derived value, and returns the decision that it names. It needs no
    file, because the signature contains the value."""
    signed_data = member(raw, 1, 0)
    certificate = member(signed_data, 3, 0)
    digest, value = content(member(signed_data, 2, 1, 0, 1, 1)), content(member(signed_data, 4, 0, 5))
    need(sha256(certificate).upper() == fingerprint, "PKCS #7: it is by another certificate than it is listed under")
    voted = (artifact["sha256"], artifact["sha512"])
    need(len(digest) == artifact["size"] == 32 and (sha256(digest), hashlib.sha512(digest).hexdigest()) == voted,
         "PKCS #7: it is over another Authenticode digest than the rebuilders voted on")
    issuer_and_serial, key = read_certificate(certificate)
    indirect_data = der(SEQUENCE, PE_IMAGE, der(SEQUENCE, SHA256, der(OCTETS, digest)))
    content_info = der(SEQUENCE, INDIRECT_DATA, der(TAGGED, indirect_data))
    for d in decisions:
        signed = attributes(indirect_data, f"{d.origin} {d.value['digest']}")
        signer = der(SEQUENCE, VERSION, issuer_and_serial, SHA256, der(TAGGED, content(signed)), RSA, der(OCTETS, value))
        expected = der(SEQUENCE, VERSION, der(SET, SHA256), content_info, der(TAGGED, certificate), der(SET, signer))
        if raw == der(SEQUENCE, SIGNED_DATA, der(TAGGED, expected)) and voted in [a[1:] for a in d.value["agreed"]]:
            try:
                key.verify(value, signed, padding.PKCS1v15(), hashes.SHA256())
            except InvalidSignature:
                raise Refused("PKCS #7: it does not verify") from None
            return d
    raise Refused(f"the signature over {artifact['name']} is not in reprosign's form, or names no decision in this bundle about it")

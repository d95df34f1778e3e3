"""Reads verifier keys (C2SP signed-note) and signed envelopes (DSSE)."""

from __future__ import annotations

import hashlib
import importlib
from typing import Protocol, cast

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_der_public_key

from forms import JSON, Refused, items, need, parse, sha256, shape, string, unbase64

try:
    # Import by name, so that mypy passes whether or not the installed version has the module.
    MLDSA44PublicKey = importlib.import_module("cryptography.hazmat.primitives.asymmetric.mldsa").MLDSA44PublicKey
except (ImportError, AttributeError):  # an older version
    MLDSA44PublicKey = None


ED25519, ECDSA, COSIGNATURE, COSIGNATURE_MLDSA44 = 1, 2, 4, 6
P256_PREFIX = bytes.fromhex("3059301306072a8648ce3d020106082a8648ce3d030107034200")


class Verifier(Protocol):
    """An Ed25519 or ML-DSA-44 public key."""

    def verify(self, signature: bytes, data: bytes) -> None: ...


class Key:
    """A verifier key: <name>+<key id>+<base64(type || key)>. `kinds` are the allowed types. The field `public` is None
    if the installed package cryptography does not support the type."""

    public: ec.EllipticCurvePublicKey | Verifier | None

    def __init__(self, vkey: JSON, *kinds: int) -> None:
        parts = string(vkey, r"[!-~]+", "verifier key").split("+", 2)
        need(len(parts) == 3 and 0 < len(parts[0]) <= 128, "verifier key: not of the form name+id+base64")
        self.vkey, self.name = vkey, parts[0]
        raw = unbase64(parts[2], "verifier key", 2)
        self.kind, self.raw = raw[0], raw[1:]
        need(self.kind in kinds, f"key of {self.name}: type {self.kind}, expected {' or '.join(map(str, kinds))}")
        if self.kind == ECDSA:
            need(self.raw.startswith(P256_PREFIX) and len(self.raw) == 91, "verifier key: not P-256")
            try:
                self.public = cast(ec.EllipticCurvePublicKey, load_der_public_key(self.raw))
            except ValueError:
                raise Refused("verifier key: not on P-256") from None
            self.id = hashlib.sha256(self.raw).digest()[:4]
        else:
            if self.kind == COSIGNATURE_MLDSA44:
                need(len(self.raw) == 1312, "verifier key: not ML-DSA-44")
                self.public = mldsa44(self.raw)
            else:
                need(len(self.raw) == 32, "verifier key: not Ed25519")
                self.public = Ed25519PublicKey.from_public_bytes(self.raw)
            self.id = hashlib.sha256(self.name.encode() + b"\n" + raw).digest()[:4]
        need(self.id.hex() == parts[1], f"verifier key of {self.name}: its id is not {parts[1]:.20}")

    def verifies(self, message: bytes, signature: bytes) -> bool:
        try:
            if self.kind == ECDSA:
                cast(ec.EllipticCurvePublicKey, self.public).verify(signature, message, ec.ECDSA(hashes.SHA256()))
            else:
                cast(Verifier, self.public).verify(signature, message)
            return True
        except InvalidSignature:
            return False


def mldsa44(raw: bytes) -> Verifier | None:
    """Returns the public key, or None if the package cryptography or its OpenSSL is too old."""
    try:
        return cast(Verifier, MLDSA44PublicKey.from_public_bytes(raw)) if MLDSA44PublicKey else None
    except UnsupportedAlgorithm:
        return None


STATEMENT = "application/vnd.in-toto+json"
POLICY = "application/vnd.reprosign.policy+json"
SPEC = "https://github.com/reprosign/reprosign/docs/spec/"


class Envelope:
    def __init__(self, value: JSON, what: str) -> None:
        self.what = what
        shape(value, what, ["payload", "payloadType", "signatures"])
        self.payload = unbase64(value["payload"], what, 1, 655360)
        self.type = value["payloadType"]
        self.signatures = []
        for s in items(value["signatures"], f"{what}: signatures", 1, 64):
            # A key id may be any text. Unlike other optional fields, it may even be 64 zeros.
            shape(s, f"{what}: signature", ["keyid", "sig"] if isinstance(s, dict) and "keyid" in s else ["sig"])
            string(s.get("keyid", "x"), r"[!-~]{1,320}", f"{what}: keyid")
            self.signatures.append(unbase64(s["sig"], f"{what}: signature", 1, 256))
        self.digest = sha256(self.payload)
        kind = str(self.type).encode()
        self.pae = b"DSSEv1 %d %s %d %s" % (len(kind), kind, len(self.payload), self.payload)

    def statement(self, predicate_type: str, subject: object = None) -> tuple[JSON, JSON]:
        """Returns predicate and subjects of an in-toto statement."""
        need(self.type == STATEMENT, f"{self.what}: payload type {self.type!r:.80}")
        s = shape(parse(self.payload, 655360), self.what, ["_type", "predicate", "predicateType", "subject"])
        need(s["_type"] == "https://in-toto.io/Statement/v1", f"{self.what}: statement type")
        need(s["predicateType"] == predicate_type, f"{self.what}: predicate type {s['predicateType']!r:.80}")
        return s["predicate"], s["subject"]

    def signers(self, keys: list[Key]) -> list[Key]:
        """Returns the given keys that have signed the envelope. Each key counts once."""
        return [k for k in keys if any(k.verifies(self.pae, s) for s in self.signatures)]

    def signed_by(self, key: Key) -> None:
        """Verifies that the envelope has exactly one signature, and that it is by this key."""
        need(len(self.signatures) == 1, f"{self.what}: {len(self.signatures)} signatures, expected 1")
        need(key.verifies(self.pae, self.signatures[0]), f"{self.what}: the signature is not {key.name}'s")

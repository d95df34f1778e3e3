"""Verifies that a statement is in the log: leaves, inclusion proofs, checkpoints and
cosignatures (docs/spec/log.md)."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable

from forms import JSON, Object, Refused, b64, canonical, items, need, number, shape, string, unbase64
from keys import COSIGNATURE_MLDSA44, Envelope, Key
from policy import Policy, Witnesses
from statements import read_decision, same


def leaf_of(envelope: Envelope, key: Key) -> bytes:
    return canonical({
        "apiVersion": "0.0.2", "kind": "hashedrekord",
        "spec": {"hashedRekordV002": {
            "data": {"algorithm": "SHA2_256", "digest": b64(hashlib.sha256(envelope.pae).digest())},
            "signature": {"content": b64(envelope.signatures[0]), "verifier": {"keyDetails": "PKIX_ECDSA_P256_SHA_256", "publicKey": {"rawBytes": b64(key.raw)}}},
        }},
    })


def root_of(leaf: bytes, index: int, size: int, path: list[bytes]) -> bytes:
    """Computes the root hash of the tree from an inclusion proof (RFC 6962)."""
    node, last = hashlib.sha256(b"\0" + leaf).digest(), size - 1
    for sibling in path:
        need(last > 0, "the proof is too long")
        if index % 2 or index == last:
            node = hashlib.sha256(b"\1" + sibling + node).digest()
            while index % 2 == 0 and index:
                index, last = index >> 1, last >> 1
        else:
            node = hashlib.sha256(b"\1" + node + sibling).digest()
        index, last = index >> 1, last >> 1
    need(last == 0, "the proof is too short")
    return node


class Note:
    """A signed note (C2SP signed-note): a text, and signatures by key name and key id."""

    def __init__(self, note: bytes) -> None:
        need(0 < len(note) <= 64 << 10, "checkpoint: too long or missing")
        try:
            decoded = note.decode()
        except UnicodeDecodeError:
            raise Refused("checkpoint: not UTF-8") from None
        need(not re.search("[\0-\x09\x0b-\x1f]", decoded), "checkpoint: control character")
        head, found, tail = decoded.rpartition("\n\n")
        need(found and tail.endswith("\n"), "checkpoint: no signed note")
        self.text = head.encode() + b"\n"
        self.lines: list[tuple[str, bytes, bytes]] = []
        for line in tail[:-1].split("\n"):
            match = re.fullmatch("— ([^ +]+) ([A-Za-z0-9+/=]+)", line)
            if not match or len(self.lines) >= 100:
                raise Refused("checkpoint: signature line")
            raw = unbase64(match[2], "checkpoint: signature line", 5)
            self.lines.append((match[1], raw[:4], raw[4:]))

    def first(self, key: Key) -> bytes | None:
        """Returns the first signature with the name and id of this key."""
        return next((s for who, id, s in self.lines if (who, id) == (key.name, key.id)), None)


def read_checkpoint(raw: bytes, log: Key) -> tuple[int, bytes, Note]:
    note = Note(raw)
    signature = note.first(log)
    need(signature is not None and log.verifies(note.text, signature), "checkpoint: not signed by the log")
    lines = note.text.decode().split("\n")
    need(len(lines) == 4, "checkpoint: other lines than origin, size and root")
    need(lines[0] == log.name, "checkpoint: of another log")
    string(lines[1], r"0|[1-9]\d{0,15}", "checkpoint: size")
    return number(int(lines[1]), "checkpoint: size"), unbase64(lines[2], "checkpoint: root", 32, 32), note


def logged(
    leaf: bytes, index: int, path: list[bytes], raw_checkpoint: bytes, log: Key, witnesses: Witnesses | None,
) -> tuple[int, bytes, list[tuple[int, str]]]:
    """Verifies that a leaf is in the log. Returns size and root hash of the checkpoint, and its
    cosignatures, sorted by time."""
    size, root, note = read_checkpoint(raw_checkpoint, log)
    need(0 <= index < size and len(path) <= 53, "index beyond the tree")
    need(root_of(leaf, index, size, path) == root, f"the entry is not at index {index} of the tree of {size}")
    return size, root, cosigners(note, witnesses)


def cosigned(witness: Key, at: int, text: bytes) -> bytes:
    """Returns the bytes that a witness signs ("Cosignatures")."""
    if witness.kind != COSIGNATURE_MLDSA44:
        return b"cosignature/v1\ntime %d\n" % at + text
    origin, size, root = text.split(b"\n")[:3]
    name = witness.name.encode()
    return b"".join([
        b"subtree/v1\n\0", bytes([len(name)]), name, at.to_bytes(8, "big"), bytes([len(origin)]), origin,
        bytes(8), int(size).to_bytes(8, "big"), unbase64(root.decode(), "checkpoint: root", 32, 32),
    ])


def cosigners(note: Note, witnesses: Witnesses | None) -> list[tuple[int, str]]:
    """Verifies that enough witnesses have cosigned (docs/reference/policy.md, "Witnesses"), and
    returns their times and names. A bad cosignature by a trusted witness is an error. Witnesses
    with keys that the installed package does not support are not counted."""
    if witnesses is None:
        return []
    found = []
    for w in witnesses.keys:
        line = note.first(w)
        if line is None or w.public is None:
            continue
        need(len(line) == (8 + 2420 if w.kind == COSIGNATURE_MLDSA44 else 8 + 64), f"cosignature of {w.name}: its length")
        at = int.from_bytes(line[:8], "big")
        need(0 < at <= 253402300799, f"cosignature of {w.name}: its time")
        need(w.verifies(cosigned(w, at, note.text), line[8:]), f"bad cosignature of {w.name}")
        found.append((at, w.name))
    need(len(found) >= witnesses.quorum, "; ".join([f"cosigned by {len(found)} of {witnesses.quorum} witnesses", *witnesses.unchecked()]))
    return sorted(found)[:witnesses.quorum]


def seen_at(checkpoint: bytes, witnesses: Witnesses) -> int:
    """Returns when enough witnesses had seen a checkpoint."""
    return cosigners(Note(checkpoint), witnesses)[-1][0]


def read_tlog_proof(value: JSON) -> tuple[int, list[bytes], bytes]:
    """Reads a proof in the text form of C2SP tlog-proof."""
    need(isinstance(value, str) and "\n\n" in value, "no tlog-proof")
    head, checkpoint = value.split("\n\n", 1)
    lines = head.split("\n")
    need(len(lines) >= 2 and lines[0] == "c2sp.org/tlog-proof@v1", "no tlog-proof")
    string(lines[1], r"index (0|[1-9]\d{0,15})", "tlog-proof: index")
    path = [unbase64(line, "tlog-proof: hash", 32, 32) for line in lines[2:]]
    return int(lines[1][6:]), path, checkpoint.encode()


class Decision:
    """A decision in a Sigstore bundle. The constructor verifies the decision, and that it is in the log."""

    def __init__(self, value: JSON, policy: Policy, log: Key, witnesses: Witnesses | None, read: Callable[[Envelope], Object] = read_decision) -> None:
        self.origin = policy.origin
        shape(value, "Sigstore bundle", ["dsseEnvelope", "mediaType", "verificationMaterial"])
        envelope = Envelope(value["dsseEnvelope"], "decision")
        self.value = read(envelope)
        signer = policy.party("signer", self.value["signer"])
        envelope.signed_by(signer)
        material = shape(value["verificationMaterial"], "Sigstore bundle", ["publicKey", "tlogEntries"])
        entry = items(material["tlogEntries"], "Sigstore bundle: log entries", 1, 1)[0]
        need(isinstance(entry, dict) and isinstance(entry.get("inclusionProof"), dict), "Sigstore bundle: inclusion proof")
        proof = entry["inclusionProof"]
        string(proof.get("logIndex"), r"0|[1-9]\d{0,15}", "Sigstore bundle: log index")
        self.index = int(proof["logIndex"])
        path = [unbase64(h, "inclusion proof", 32, 32) for h in items(proof.get("hashes"), "inclusion proof", 0, 53)]
        note = shape(proof.get("checkpoint"), "Sigstore bundle: checkpoint", ["envelope"])["envelope"]
        need(isinstance(note, str), "Sigstore bundle: checkpoint")
        self.leaf, self.checkpoint = leaf_of(envelope, signer), note.encode()
        size, root, self.seen = logged(self.leaf, self.index, path, self.checkpoint, log, witnesses)
        # Many fields repeat other fields. So build the whole bundle again, and compare it with the input.
        same(value, {
            "dsseEnvelope": value["dsseEnvelope"],
            "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
            "verificationMaterial": {
                "publicKey": {"hint": b64(hashlib.sha256(signer.raw).digest())},
                "tlogEntries": [{
                    "canonicalizedBody": b64(self.leaf),
                    "inclusionProof": {
                        "checkpoint": {"envelope": note}, "hashes": [b64(h) for h in path],
                        "logIndex": str(self.index), "rootHash": b64(root), "treeSize": str(size),
                    },
                    "integratedTime": "0",
                    "kindVersion": {"kind": "hashedrekord", "version": "0.0.2"},
                    "logId": {"keyId": b64(hashlib.sha256(log.name.encode() + b"\n\1" + log.raw).digest())},
                    "logIndex": str(self.index),
                }],
            },
        }, "Sigstore bundle")

"""Verifies the evidence of a repository index (docs/spec/index-evidence.md)."""

import hashlib
import re

from bundle import FILES_AND_INDEXES, Bundle, Trust
from forms import b64, items, need, sha256, shape, stamp, string, unbase64
from keys import Envelope
from log import Decision
from openpgp import Signature, signing_keys
from policy import index_format
from statements import read_index_decision, read_index_request


MEDIA_TYPE = "application/vnd.reprosign.index-evidence.v1+json"
KINDS = {"cleartext": 1, "detached-binary": 0}  # kinds of signatures, and their types in OpenPGP


class IndexEvidence(Bundle):
    """The evidence bundle of a repository index. The constructor verifies it."""

    def __init__(self, data: bytes, trust: Trust) -> None:
        super().__init__(data, trust, MEDIA_TYPE, ["certificate", "decision", "mediaType", "policies", "request", "signatures"])
        value = shape(self.b["decision"], "decision", ["dsseEnvelope", "mediaType", "verificationMaterial"])
        self.chain(read_index_decision(Envelope(value["dsseEnvelope"], "decision"))["policy"])
        self.decide()
        self.judge()
        self.sign()

    def decide(self) -> None:
        """Verifies the request, and that the decision is in the log."""
        p = self.policy
        envelope = Envelope(self.b["request"], "index request")
        request = read_index_request(envelope)
        envelope.signed_by(p.find(p.publishers, request["publisher"], "publisher"))
        self.rules, self.certificate = p.admit_index(request)
        self.format = index_format(self.rules["format"])
        self.step("request", "{publisher} asked for index {index} of {suite}".format(**request))

        self.decision = Decision(self.b["decision"], p, p.log, self.witnesses, read_index_decision)
        d = self.decision.value
        need(d["request"] == envelope.digest, "the decision is about another request")
        need(all(d[member] == request[member] for member in ("suite", "index", "file")), "the decision is about another index than its request")
        need(d["policySerial"] == p.serial, "the decision names another serial than its policy's")
        need(p.in_force(d["decided"]), "the policy was not in force when it was decided")
        if self.witnesses:
            need(p.in_force(self.decision.seen[-1][0]), "the policy was not in force when the witnesses saw the decision")
        self.step("decision in the log", f"entry {self.decision.index}, by {d['signer']} at {stamp(d['decided'])}")

    def judge(self) -> None:
        """Verifies that the decision follows the rule of the suite, and its dates."""
        d, rules = self.decision.value, self.rules
        c = d["counts"]
        need(d["rule"] == rules["rule"], "decided by another rule than the policy's")
        need("previous" in d or c["kept"] == 0, "packages are kept from an index before, but it is the first one")
        allowed = {"report": c["packages"], "new": c["covered"] + c["exempt"] + c["kept"], "all": c["covered"] + c["exempt"]}[d["rule"]]
        need(allowed == c["packages"], f"{c['packages'] - allowed} packages may not be listed by rule {d['rule']}")
        self.step("rule", "{covered} of {packages} reproduced, {exempt} exempt, {kept} kept".format(**c))

        if self.format.dated:
            need(d["date"], "the index has no date")
            need(d["date"] <= d["decided"] + 300, "the index is of the future")
            need(d["validUntil"] or "validity" not in rules, "the index has no end")
            need(d["validUntil"] <= d["date"] + rules.get("validity", 366 * 86400), "the index is valid for too long")
        else:
            need(not d["date"] and not d["validUntil"], "a database has no dates")

    def sign(self) -> None:
        """Verifies certificate and signatures, as far as possible without the file."""
        d, fingerprint = self.decision.value, self.certificate["fingerprint"]
        keys = signing_keys(unbase64(self.b["certificate"], "OpenPGP certificate", 1, 32 << 10))
        need(fingerprint in keys, "the OpenPGP certificate is not the one that the policy names for this index")
        kinds = [shape(s, "signature", ["kind", "signature"])["kind"] for s in items(self.b["signatures"], "signatures", 1, 2)]
        need(kinds == self.format.signatures, "signatures of other kinds than the index has")
        index = {"name": "the index", "sha256": d["file"][1], "sha512": d["file"][2]}
        self.signatures = [
            Signature(unbase64(s["signature"], "signature"), keys[fingerprint], fingerprint, index, [self.decision], KINDS[s["kind"]])
            for s in self.b["signatures"]
        ]
        self.step("signatures", f"{len(kinds)}, each names this decision")

    def check_file(self, file_name: str, file: bytes) -> None:
        """Verifies an index file. An InRelease file must contain the signature in the evidence."""
        text = file
        if "cleartext" in self.format.signatures and file.startswith(b"-----BEGIN PGP SIGNED MESSAGE-----"):
            text, packet = read_cleartext(file)
            need(b64(packet) == self.b["signatures"][0]["signature"], f"the signature in {file_name} is not the one in the evidence")
        need((len(text), sha256(text), hashlib.sha512(text).hexdigest()) == self.decision.value["file"], f"{file_name} is not the index that was decided")
        for kind, signature in zip(self.b["signatures"], self.signatures):
            signature.verify(signed_text(text) if kind["kind"] == "cleartext" else text)
        self.step("file", f"{file_name} is what was decided, with {len(self.signatures)} OpenPGP signature(s) over it")

    def summary(self) -> str:
        d = self.decision.value
        when = f"dated {stamp(d['date'])}" if d["date"] else f"decided {stamp(d['decided'])}"
        return (f"index {d['index']} of suite {d['suite']}, {when}; "
                f"{d['counts']['covered']:,} of {d['counts']['packages']:,} packages reproduced; rule: {d['rule']}")

    def caveats(self) -> list[str]:
        c, found = self.decision.value["counts"], self.standing()
        suites, indexes = (self.policy.uses(self.certificate["fingerprint"], use) for use in ("artifacts", "index"))
        if "shared" in self.certificate and (indexes > 1 or not suites):
            found.append("shared certificate: it signs other indexes too, and clients cannot tell these indexes apart")
        if suites:
            found.append(FILES_AND_INDEXES)
        for what, n in (("exempted by the admins, not reproduced", c["exempt"]), ("kept from the index before, not reproduced", c["kept"]),
                        ("new and not reproduced, as the rule permits", c["packages"] - c["covered"] - c["exempt"] - c["kept"])):
            if n:
                found.append(f"packages {what}: {n:,}")
        if "unchecked" in self.rules:
            found.append("lists that may have been missing when the index was decided, so that nobody read them: " + ", ".join(self.rules["unchecked"]))
        found.append("not checked here: whether the OpenPGP certificate is valid by its own signatures and had not expired; gpg says so")
        return found


def signed_text(text: bytes) -> bytes:
    """Returns the bytes that an OpenPGP signature of type 0x01 over a text covers. Texts that
    programs could read in different ways are refused."""
    need(text.endswith(b"\n") and len(text) <= 4 << 20, "text: too long, or without a line end")
    need(not re.search(rb"[\0-\x08\x0b\x0c\x0e-\x1f\x7f]|\r(?!\n)", text), "text: a control character")
    need(max(map(len, text.split(b"\n"))) <= 16 << 10, "text: a line is too long")
    return b"\r\n".join(line.rstrip(b" \t\r") for line in text[:-1].split(b"\n"))


HEAD, ARMOR, END = b"-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n", b"-----BEGIN PGP SIGNATURE-----\n", b"-----END PGP SIGNATURE-----\n"


def read_cleartext(message: bytes) -> tuple[bytes, bytes]:
    """Returns text and signature of a cleartext signed message, which must have exactly the form
    that the signer writes."""
    body, found, armored = message.removeprefix(HEAD).partition(b"\n" + ARMOR)
    need(found, "InRelease: no text with a signature")
    lines = [line.removeprefix(b"- ") for line in (body + b"\n").split(b"\n")]
    string(armored.decode("latin-1"), r"\n([A-Za-z0-9+/=]{1,64}\n)+=[A-Za-z0-9+/]{4}\n" + END.decode(), "InRelease: signature")
    packet = unbase64("".join(armored.decode().split("\n")[1:-3]), "InRelease: signature")
    again = HEAD + b"\n".join(b"- " + line if line.startswith(b"-") else line for line in lines) + ARMOR + armor(packet)
    need(again == message, "InRelease: another spelling than the signer's")
    return b"\n".join(lines), packet


def armor(packet: bytes) -> bytes:
    """Returns the armored form of data after its first line: base64 in lines of 64 characters,
    and a checksum (RFC 9580, section 6.1)."""
    checksum = 0xB704CE
    for octet in packet:
        checksum ^= octet << 16
        for _ in range(8):
            checksum = (checksum << 1) ^ (0x1864CFB if checksum & 0x800000 else 0)
    text = b64(packet)
    lines = [text[i:i + 64] for i in range(0, len(text), 64)]
    return "\n".join(["", *lines, "=" + b64(checksum.to_bytes(3, "big"))]).encode() + b"\n" + END

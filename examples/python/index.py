"""Verifies the evidence of a repository index (docs/spec/index-evidence.md)."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable

from bundle import FILES_AND_INDEXES, Trust
from forms import Object, items, need, sha256, shape, stamp, string, unbase64
from keys import Envelope, Key
from log import Decision, seen_at
from openpgp import ARMOR, END, Signature, armor, signing_keys
from pinned import Decided
from policy import Policy, Witnesses, index_format
from statements import RULES, read_index_decision, read_index_request


MEDIA_TYPE = "application/vnd.reprosign.index-evidence.v1+json"
KINDS = {"cleartext": 1, "detached-binary": 0}  # kinds of signatures, and their types in OpenPGP


class IndexEvidence(Decided):
    """The evidence bundle of a repository index. The constructor verifies it."""

    def __init__(self, data: bytes, trust: Trust) -> None:
        super().__init__(data, trust, MEDIA_TYPE, ["certificate", "decision", "mediaType", "policies", "request", "signatures"], ["second"])
        value = shape(self.b["decision"], "decision", ["dsseEnvelope", "mediaType", "verificationMaterial"])
        self.chain(read_index_decision(Envelope(value["dsseEnvelope"], "decision"))["policy"])
        self.decide()
        self.judge()
        self.sign()
        self.against_pinned()

    def decide(self) -> None:
        """Verifies the request, and that the decision is in the log."""
        p = self.policy
        envelope = Envelope(self.b["request"], "index request")
        self.request = request = read_index_request(envelope)
        envelope.signed_by(p.party("publisher", request["publisher"]))
        self.rules, self.certificates = p.admit_index(request)
        self.format = index_format(self.rules["format"])
        self.step("request", "{publisher} requested index {index} of {suite}".format(**request))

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
        """Verifies that the decision follows the rule of the suite, and checks the dates."""
        d, rules = self.decision.value, self.rules
        c = d["counts"]
        need(d["rule"] == rules["rule"], "decided by another rule than the policy's")
        need("previous" in d or c["kept"] == 0, "packages are kept from an index before, but it is the first one")
        uncompared = c.get("uncompared", 0)
        need("relations" in rules or not uncompared, "packages are counted as uncompared, but the policy compares no relations")
        outlasting = c["kept"] if "keepExempted" in rules else 0
        allowed = {"report": c["packages"], "new": c["covered"] + c["exempt"] + c["kept"], "all": c["covered"] + c["exempt"] + outlasting}[d["rule"]]
        need(allowed == c["packages"], f"{c['packages'] - allowed} packages may not be listed by rule {d['rule']}")
        compared = f"; relations of {c['covered'] - uncompared} compared" if "relations" in rules else ""
        self.covered_as = "built by a rebuilder" if self.why_not_reproduced() else "reproduced"
        self.step("rule", f"{c['covered']} of {c['packages']} {self.covered_as}, {c['exempt']} exempt, {c['kept']} kept{compared}")
        self.dates(rules)

    def why_not_reproduced(self) -> str:
        """Says why the evidence does not show that two builds agree on each covered package, or returns ""."""
        suites = [self.request["suite"], *self.rules.get("also", [])]
        so_far = sorted((p for p in self.known.values() if p.serial <= self.policy.serial), key=lambda p: -p.serial)
        for p in so_far:
            for name, suite in p.suites.items():
                if name in suites and suite["threshold"] < 2 and "confirmedBuilds" not in suite:
                    return f"policy {p.serial} accepts a single build in suite {name}"
        oldest = self.policy
        while oldest.serial > 1:  # serials may be skipped, so only the digests show that no policy is missing
            if oldest.previous not in self.known:
                return "the trust file lacks earlier policies, which may have accepted a single build"
            oldest = self.known[oldest.previous]
        return ""

    def dates(self, rules: Object) -> None:
        d = self.decision.value
        if self.format.dated:
            need(d["date"], "the index has no date")
            need(d["date"] <= d["decided"] + 300, "the index is of the future")
            need(d["validUntil"] or "validity" not in rules, "the index has no end")
            need(d["validUntil"] <= d["date"] + rules.get("validity", 366 * 86400), "the index is valid for too long")
        else:
            need(not d["date"] and not d["validUntil"], "a database has no dates")

    def sign(self) -> None:
        """Verifies certificates and signatures, as far as possible without the file."""
        self.signers: list[Object] = []  # certificates of the policy
        self.signatures: list[tuple[str, Signature]] = []  # with their kinds
        self.cleartext = b""  # the packets in InRelease
        self.signed_by(self.b, self.certificates)
        if "second" in self.b:
            need(self.format.several_signers, "an index of this format is signed by one certificate")
            later = self.certificates[self.certificates.index(self.signers[0]) + 1:]
            self.signed_by(shape(self.b["second"], "second", ["certificate", "signatures"]), later)
        self.step("signatures", f"{len(self.signatures)}, each names this decision")

    def signed_by(self, signer: Object, allowed: list[Object]) -> None:
        """Verifies one certificate, which must be in `allowed`, and its signatures."""
        d = self.decision.value
        keys = signing_keys(unbase64(signer["certificate"], "OpenPGP certificate", 1, 32 << 10))
        named = [c for c in allowed if c["fingerprint"] in keys]
        need(named, "the OpenPGP certificate is not one that the policy names for this index, or is out of order")
        self.signers.append(named[0])
        fingerprint = named[0]["fingerprint"]
        kinds = [shape(s, "signature", ["kind", "signature"])["kind"] for s in items(signer["signatures"], "signatures", 1, 2)]
        need(kinds == self.format.signatures, "signatures of other kinds than the index has")
        index = {"name": "the index", "sha256": d["file"][1], "sha512": d["file"][2]}
        for s in signer["signatures"]:
            packet = unbase64(s["signature"], "signature")
            self.signatures.append((s["kind"], Signature(packet, keys[fingerprint], fingerprint, index, [self.decision], KINDS[s["kind"]])))
            if s["kind"] == "cleartext":
                self.cleartext += packet

    def authors(self) -> list[tuple[str, str]]:
        return [("publisher", self.request["publisher"]), ("signer", self.decision.value["signer"])]

    def holds(self, rules: Policy, witnesses: Witnesses | None, counts: Callable[[Key], bool]) -> None:
        now, certificates = rules.admit_index(self.request)
        then = self.rules
        need(all(now.get(member) == then.get(member) for member in ("architecture", "format", "publishedAs"))
             and all(set(then.get(member, [])) <= set(now.get(member, [])) for member in ("also", "unchecked"))
             and ("relations" in then or "relations" not in now)
             and ("keepExempted" in now or "keepExempted" not in then)
             and ("exemptNames" in now or "exemptNames" not in then)
             and RULES.index(now["rule"]) <= RULES.index(then["rule"]), "the index has other rules")
        self.dates(now)
        need({c["fingerprint"] for c in self.signers} <= {c["fingerprint"] for c in certificates}, "an OpenPGP certificate no longer signs the index")
        if witnesses:
            need(self.policy.in_force(seen_at(self.decision.checkpoint, witnesses)), "the policy was not in force when the witnesses saw the decision")

    def check_file(self, file_name: str, file: bytes) -> None:
        """Verifies an index file. An InRelease file must contain the signature in the evidence."""
        text = file
        if "cleartext" in self.format.signatures and file.startswith(b"-----BEGIN PGP SIGNED MESSAGE-----"):
            text, packet = read_cleartext(file)
            need(packet == self.cleartext, f"the signature in {file_name} differs from the signature in the evidence")
        need((len(text), sha256(text), hashlib.sha512(text).hexdigest()) == self.decision.value["file"], f"{file_name} is not the index that was decided")
        for kind, signature in self.signatures:
            signature.verify(signed_text(text) if kind == "cleartext" else text)
        self.step("file", f"{file_name} is what was decided, with {len(self.signatures)} OpenPGP signature(s) over it")

    def summary(self) -> str:
        d = self.decision.value
        when = f"dated {stamp(d['date'])}" if d["date"] else f"decided {stamp(d['decided'])}"
        uncompared = f" (relations of {d['counts']['uncompared']:,} not compared)" if "uncompared" in d["counts"] else ""
        return (f"index {d['index']} of suite {d['suite']}, {when}; "
                f"{d['counts']['covered']:,} of {d['counts']['packages']:,} packages {self.covered_as}{uncompared}; rule: {d['rule']}")

    def caveats(self) -> list[str]:
        c, found = self.decision.value["counts"], self.standing()
        uses = [("shared" in s, *(self.policy.uses(s["fingerprint"], use) for use in ("artifacts", "index"))) for s in self.signers]
        if any(shared and (indexes > 1 or not suites) for shared, suites, indexes in uses):
            found.append("shared certificate: it signs other indexes too, and clients cannot tell these indexes apart")
        if any(suites for _, suites, _ in uses):
            found.append(FILES_AND_INDEXES)
        if c["covered"] and (why := self.why_not_reproduced()):
            found.append(f"packages may be built once, not compared: {why}; the evidence of each package tells")
        for what, n in ((f"{self.covered_as} without a vote on their relations, which the index may state differently", c.get("uncompared", 0)),
                        ("exempted by the admins, not reproduced", c["exempt"]), ("kept from the index before, not reproduced", c["kept"]),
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


HEAD = b"-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n"


def read_cleartext(message: bytes) -> tuple[bytes, bytes]:
    """Returns the text and the signature of a cleartext signed message, which must have exactly the form that the
    signer writes."""
    body, found, armored = message.removeprefix(HEAD).partition(b"\n" + ARMOR)
    need(found, "InRelease: no text with a signature")
    lines = [line.removeprefix(b"- ") for line in (body + b"\n").split(b"\n")]
    string(armored.decode("latin-1"), r"\n([A-Za-z0-9+/=]{1,64}\n)+=[A-Za-z0-9+/]{4}\n" + END.decode(), "InRelease: signature")
    packet = unbase64("".join(armored.decode().split("\n")[1:-3]), "InRelease: signature")
    again = HEAD + b"\n".join(b"- " + line if line.startswith(b"-") else line for line in lines) + armor(packet)
    need(again == message, "InRelease: another spelling than the signer's")
    return b"\n".join(lines), packet

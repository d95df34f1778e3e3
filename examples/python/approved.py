"""Verifies the evidence of a file or Git tag that was signed by approval
(docs/spec/approved-evidence.md). Nobody has rebuilt it."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import BinaryIO

from approval import read_approved_decision
from bundle import Trust
from forms import need, shape, stamp, unbase64
from keys import Envelope, Key
from log import Decision, seen_at
from openpgp import Signature, armor, signing_keys
from pinned import Decided
from policy import GRACE, Policy, Witnesses


APPROVED_MEDIA_TYPE = "application/vnd.reprosign.approved-evidence.v1+json"


class ApprovedEvidence(Decided):
    """The evidence bundle of an approved file or tag. The constructor verifies it."""

    def __init__(self, data: bytes, trust: Trust) -> None:
        super().__init__(data, trust, APPROVED_MEDIA_TYPE, ["certificate", "decision", "mediaType", "policies", "signature"])
        value = shape(self.b["decision"], "decision", ["dsseEnvelope", "mediaType", "verificationMaterial"])
        self.chain(read_approved_decision(Envelope(value["dsseEnvelope"], "decision"))["policy"])
        self.decide()
        self.judge()
        self.sign()
        self.against_pinned()

    def decide(self) -> None:
        """Verifies that the decision is in the log, and was made in time."""
        p = self.policy
        self.decision = Decision(self.b["decision"], p, p.log, self.witnesses, read_approved_decision)
        d = self.decision.value
        self.approval = d["approval"]
        need(d["policySerial"] == p.serial, "the decision names another serial than its policy's")
        need(p.in_force(d["decided"]), "the policy was not in force when it was decided")
        if self.witnesses:
            self.in_time(self.decision.seen[-1][0])
        self.step("decision in the log", f"entry {self.decision.index}, by {d['signer']} at {stamp(d['decided'])}")

    def in_time(self, seen: int) -> None:
        need(self.policy.in_force(seen), "the policy was not in force when the witnesses saw the decision")
        need(seen < self.approval["until"], "the approval had ended when the witnesses saw the decision")

    def judge(self) -> None:
        """Verifies that the policy accepts the approval (docs/reference/policy.md, "Approvals"), and that the decision
        names the right approvers and threshold."""
        p, d, a = self.policy, self.decision.value, self.approval
        need(a["log"] == p.origin, f"the approval is for another log, {a['log']}")
        need(a["at"] <= d["decided"] + GRACE, "the approval is dated in the future")
        eligible, threshold = p.eligible(a["suite"], a["kind"])
        self.approvers = d["envelope"].signers(eligible)
        need(len(self.approvers) >= threshold, f"too few approvers: {len(self.approvers)} of the {threshold} required signed")
        need(d["approvers"] == sorted(k.name for k in self.approvers), "the decision names other approvers than those that count")
        need((d["threshold"], d["eligible"]) == (threshold, len(eligible)), "the decision states another rule than the policy's")
        self.certified(p)
        self.step("approval", f"{', '.join(d['approvers'])} approved it until {stamp(a['until'])}; the policy requires {threshold} of {len(eligible)}")

    def certified(self, rules: Policy) -> None:
        listed = [c["fingerprint"] for c in rules.suites[self.approval["suite"]]["certificates"] if c["use"] == "approved"]
        need(self.decision.value["certificate"] in listed, "the OpenPGP certificate is not one that the suite has for what is approved")

    def sign(self) -> None:
        """Verifies certificate and signature, as far as possible without the file."""
        d, a = self.decision.value, self.approval
        keys = signing_keys(unbase64(self.b["certificate"], "OpenPGP certificate", 1, 32 << 10))
        need(d["certificate"] in keys, "the OpenPGP certificate is not the one that the decision names")
        self.packet = unbase64(self.b["signature"], "signature")
        about = {"name": a["name"], "sha256": a["file"][1], "sha512": a["file"][2]}
        self.signature = Signature(self.packet, keys[d["certificate"]], d["certificate"], about, [self.decision])
        if a["kind"] == "tag":
            self.signature.verify(a["text"].encode())
        self.step("signature", f"it names this decision, and says: {d['sentence']}")

    def authors(self) -> list[tuple[str, str]]:
        return [("signer", self.decision.value["signer"])]

    def still_counts(self, key: Key) -> bool:
        return any(k.vkey == key.vkey for k in self.pinned.people.values())

    def holds(self, rules: Policy, witnesses: Witnesses | None, counts: Callable[[Key], bool]) -> None:
        eligible, threshold = rules.eligible(self.approval["suite"], self.approval["kind"])
        left = {k.vkey for k in self.approvers if counts(k)} & {k.vkey for k in eligible}
        need(len(left) >= threshold, f"too few approvers are left: {len(left)} of the {threshold} required")
        self.certified(rules)
        if witnesses:
            self.in_time(seen_at(self.decision.checkpoint, witnesses))

    def is_about(self, kind: str, name: str) -> None:
        a = self.approval
        need((a["kind"], a["name"]) == (kind, name), f"the evidence is of {a['kind']} {a['name']}, not of {kind} {name}")

    def check_file(self, file_name: str, file: BinaryIO) -> None:
        """Verifies a file. It is read in pieces, since an image may be larger than the memory."""
        self.is_about("file", file_name)
        size, short, long = 0, hashlib.sha256(), hashlib.sha512()
        while piece := file.read(1 << 20):
            size += len(piece)
            short.update(piece)
            long.update(piece)
        need((size, short.hexdigest(), long.hexdigest()) == self.approval["file"], f"{file_name} has other bytes than were approved")
        long.update(self.signature.trailer)
        self.signature.verify_digest(long.digest())
        self.step("file", f"{file_name} is what was approved, with an OpenPGP signature over it")

    def check_tag(self, tag_name: str, tag: bytes) -> None:
        """Verifies a tag object, as `git cat-file tag` prints it."""
        self.is_about("tag", tag_name)
        need(tag == self.approval["text"].encode() + armor(self.packet), f"{tag_name} is not the approved tag with the signature in the evidence")
        self.step("tag", f"{tag_name} is what was approved, with an OpenPGP signature over it")

    def summary(self) -> str:
        a = self.approval
        of = f" of {a['source']}" if a["kind"] == "tag" else ""
        return f"{a['kind']} {a['name']}{of} in suite {a['suite']}, {self.decision.value['sentence']}; reason: {a['reason']}"

    def caveats(self) -> list[str]:
        found = ["not rebuilt: only the approvers vouch for these bytes, and nothing shows from which source they were made", *self.standing()]
        if self.policy.uses(self.decision.value["certificate"], "approved") > 1:
            found.append("shared certificate: it signs what is approved for other suites too, and clients cannot tell by the key whose approvers have agreed")
        found.append("not checked here: whether the OpenPGP certificate is valid by its own signatures and had not expired; gpg says so")
        return found

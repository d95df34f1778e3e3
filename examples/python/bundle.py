"""Reads the trust file, and verifies the chain of policies that every kind of evidence contains
(docs/spec/evidence-bundle.md, "Trust" and "Verification")."""

import contextlib
from collections.abc import Sequence
from typing import NamedTuple, Optional

from forms import JSON, Refused, items, need, parse, shape
from keys import POLICY, STATEMENT, Envelope
from policy import Policy, Witnesses


MAX_HISTORY = 4096
UPDATE = "a proof is required that the decision was logged before its policy ended: `reprosign evidence update` adds it"


class Trust(NamedTuple):
    """Everything that a verifier trusts before it reads evidence."""

    pinned: Policy
    witnesses: Optional[Witnesses]
    history: list[Policy]  # before the pinned policy, oldest first


def read_trust(data: bytes) -> Trust:
    """Reads a trust file: a signed policy (the "pinned" policy), the earlier policies, and the trusted witnesses."""
    data = data[:-1] if data.endswith(b"\n") else data
    value = parse(data, 64 << 20)
    own, history = None, []
    if isinstance(value, dict) and "mediaType" in value:
        shape(value, "trust file", ["mediaType", "policy"], ["previous", "witnesses"])
        need(value["mediaType"] == "application/vnd.reprosign.trust.v1+json", "trust file: media type")
        need(len(value) > 2, "trust file: neither witnesses nor earlier policies")
        own = Witnesses(value["witnesses"]) if "witnesses" in value else None
        history = [Policy(Envelope(e, "policy")) for e in items(value.get("previous", []), "trust file: previous", 0, MAX_HISTORY)]
        value = value["policy"]
    pinned = Policy(Envelope(value, "policy"))
    pinned.signed_by(pinned.admins, pinned.k)
    for before, after in zip(history, [*history[1:], pinned]):
        need(after.follows(before), f"trust file: policy {after.serial} does not name policy {before.serial} as the one before it")
    if own:
        held = {raw for raw, (role, _) in pinned.keys.items() if role != "witness"} | set(pinned.stolen)
        need(not held & {w.raw for w in own.keys}, "trust file: a witness has a key of another role, or a stolen one")
    return Trust(pinned, own or pinned.witnesses, history)


def check_proof(value: JSON) -> None:
    """Checks the form of a proof. Its content is verified later, and only if the proof is needed."""
    shape(value, "proof", ["inclusions", "policies", "record"])
    for inclusion in items(value["inclusions"], "proof: inclusions", 1, 32):
        need(all(isinstance(text, str) for text in shape(inclusion, "proof: inclusion", ["decision", "end"]).values()), "proof: inclusion")
    for e in items(value["policies"], "proof: policies", 1, MAX_HISTORY):
        need(Envelope(e, "proof: policy").type == POLICY, "proof: policy: payload type")
    need(Envelope(value["record"], "proof: record").type == STATEMENT, "proof: record: payload type")


FILES_AND_INDEXES = ("one key for files and indexes: clients cannot tell from the key whether a signature is for a file or for an index, "
                     "and would accept a signed file as an index if the rebuilders voted for a file that has the format of an index")


class Bundle:
    """An evidence bundle. self.steps lists what was verified, one text for each step."""

    def __init__(self, data: bytes, trust: Trust, media_type: str, members: Sequence[str], optional: Sequence[str] = ()) -> None:
        self.steps: list[tuple[str, str]] = []
        self.pinned, self.trusted, self.history = trust
        data = data[:-1] if data.endswith(b"\n") else data
        self.b = shape(parse(data, 64 << 20), "bundle", members, [*optional, "proof"])
        need(self.b["mediaType"] == media_type, "bundle: media type")
        items(self.b["policies"], "bundle: policies", 1, 256)
        if "proof" in self.b:
            check_proof(self.b["proof"])
        self.step("pinned policy", f"policy {self.pinned.serial}, signed by its admins")

    def step(self, what: str, detail: str) -> None:
        self.steps.append((what, detail))

    def chain(self, claimed: str) -> None:
        """Finds the policy that the evidence names, starting from the pinned policy. The admins' signatures lead to
        later policies, and digests lead to earlier policies."""
        policies = [Policy(Envelope(value, "policy")) for value in self.b["policies"]]
        need(all(a.serial < b.serial for a, b in zip(policies, policies[1:])), "policies are not sorted by serial")
        need(policies[-1].digest == claimed, "the chain does not end with the policy that the evidence names")
        self.known = {self.pinned.digest: self.pinned}
        oldest = self.backwards(policies)
        need(claimed in self.known or oldest.serial <= policies[-1].serial + 1,
             f"neither the evidence nor the trust file has the policy before policy {oldest.serial}; {UPDATE}")
        try:
            later = self.forwards([p for p in policies if p.serial >= self.pinned.serial])
            need(claimed in self.known, f"the pinned policy does not follow from policy {policies[-1].serial} of the evidence")
        except Refused:
            ours, theirs = ({k.raw for p in some for k in [*p.admins, p.log]} for some in (self.known.values(), policies))
            need(ours & theirs, "the trust file is of another installation than the evidence")
            raise
        self.policy = self.known[claimed]
        self.ended = self.policy.serial < self.pinned.serial
        self.witnesses = self.policy.witnesses if self.ended else self.trusted  # they must have cosigned the evidence's checkpoints
        self.unwitnessed = not (self.trusted and self.trusted.independent({self.pinned.log_operator, self.policy.log_operator}))
        if self.ended and not (self.witnesses and self.witnesses.independent({self.policy.log_operator})):
            self.unwitnessed = True
        self.insecure = any(p.insecure for p in [self.pinned, self.policy, *later])
        self.step("policy chain", f"leads to policy {self.policy.serial}")

    def forwards(self, policies: list[Policy]) -> list[Policy]:
        """Verifies the policies that follow the pinned policy, and returns the list."""
        newest = self.pinned
        for p in policies:
            if p.digest == self.pinned.digest:
                continue
            need(p.serial > newest.serial, f"two policies with serial {p.serial}")
            p.signed_by(newest.admins, newest.k)
            p.signed_by(p.admins, p.k)
            need(p.serial != newest.serial + 1 or p.previous == newest.digest, f"policy {p.serial} does not name the previous one")
            self.known[p.digest] = newest = p
        return policies

    def backwards(self, policies: list[Policy]) -> Policy:
        """Goes back from the pinned policy for as long as each policy names its predecessor, and returns the oldest
        policy reached. Policies outside this chain prove nothing."""
        offered = {p.digest: p for p in [*self.history, *policies]}
        for value in self.b["proof"]["policies"] if "proof" in self.b else []:
            with contextlib.suppress(Refused):  # it may be of a later format
                p = Policy(Envelope(value, "policy"))
                offered[p.digest] = p
        oldest = self.pinned
        while oldest.previous in offered and oldest.follows(offered[oldest.previous]):
            oldest = offered[oldest.previous]
            self.known[oldest.digest] = oldest
        return oldest

    def standing(self) -> list[str]:
        """Returns the warnings about the log and the policy that the user must see."""
        found = self.trusted.unchecked() if self.trusted else []
        if self.unwitnessed:
            found.append("unwitnessed: no witnesses of two other operators than the log's own vouch for log and time")
        if self.pinned.insecure and not self.policy.insecure and self.pinned.serial < self.policy.serial:
            found.append(f"insecure policy: the trust file is old, and also accepts what its policy {self.pinned.serial} allows; get the newest one from the admins")
        elif self.insecure:
            lacking = self.policy.missing() or self.pinned.missing()
            found.append("insecure policy: " + ("missing: " + ", ".join(lacking) if lacking else "a policy on which the evidence depends has this mark"))
        return found

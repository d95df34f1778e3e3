"""Checks a decision against the pinned policy. Even if the decision is valid under its own policy, the pinned policy
may declare a key stolen, or may have replaced the decision's policy
(docs/spec/evidence-bundle.md, "Evidence under an earlier policy")."""

from __future__ import annotations

import copy
from abc import ABC, abstractmethod
from collections.abc import Callable

from bundle import UPDATE, Bundle
from forms import MAX_INTEGER, Refused, need
from keys import Envelope, Key
from log import Decision, Note, cosigners, leaf_of, logged, read_checkpoint, read_tlog_proof
from policy import Policy, Witnesses
from statements import read_record


class Decided(Bundle, ABC):
    """The evidence of a decision, about a release, an index or an approval."""

    decision: Decision

    @abstractmethod
    def authors(self) -> list[tuple[str, str]]:
        """Returns the role and name of each party whose signature the decision requires."""

    @abstractmethod
    def holds(self, rules: Policy, witnesses: Witnesses | None, counts: Callable[[Key], bool]) -> None:
        """Verifies that the decision follows from the policy `rules`. It uses the timestamps of `witnesses`, and only
        the keys of rebuilders or approvers that `counts` accepts. It ignores the dates of the policy."""

    def still_counts(self, key: Key) -> bool:
        """Returns whether the pinned policy still contains this key, which the decision depends on."""
        return self.pinned.has("rebuilder", key)

    def against_pinned(self) -> None:
        if self.pinned.stolen:
            self.not_stolen()
        if not self.ended:
            return
        try:
            self.satisfies_pinned()
        except Refused as why:
            need("proof" in self.b, f"it was decided under policy {self.policy.serial}, and by the pinned policy {self.pinned.serial} {why}; {UPDATE}")
            self.proven()
        else:
            self.step("ended policy", f"the decision satisfies the keys and rules of the pinned policy {self.pinned.serial} too")

    def before_theft(self, key: Key) -> bool:
        """Returns True if the key was never stolen, or was stolen only after the decision."""
        entry = self.decision.index if self.ended else MAX_INTEGER
        return key.raw not in self.pinned.stolen or entry < self.pinned.stolen[key.raw]

    def not_stolen(self) -> None:
        counts = self.before_theft
        witnesses = copy.copy(self.witnesses)
        if witnesses:
            witnesses.keys = [k for k in witnesses.keys if counts(k)]
        try:
            for role, who in self.authors():
                need(counts(self.policy.party(role, who)), f"it is the key of {role} {who}")
            need(counts(self.policy.log), "it is the key of the log")
            self.holds(self.policy, witnesses, counts)
        except Refused as why:
            raise Refused(f"the decision depends on a key that policy {self.pinned.serial} declares stolen: {why}") from None
        self.step("stolen keys", f"the decision depends on none at entry {self.decision.index}")

    def satisfies_pinned(self) -> None:
        for role, who in self.authors():
            need(self.pinned.has(role, self.policy.party(role, who)), f"the key of {role} {who} is no longer valid")
        need(self.policy.log.vkey == self.pinned.log.vkey, "the log has another key")
        self.holds(self.pinned, self.trusted, self.still_counts)

    def trusts(self, checkpoint: bytes) -> bool:
        try:
            read_checkpoint(checkpoint, self.pinned.log)
            cosigners(Note(checkpoint), self.trusted)
        except Refused:
            return False
        return True

    def proven(self) -> None:
        """Verifies that the decision was logged before its policy ended."""
        for inclusion in self.b["proof"]["inclusions"]:
            decision, end = read_tlog_proof(inclusion["decision"]), read_tlog_proof(inclusion["end"])
            need(decision[2] == end[2], "proof: the decision and the end of its policy are under two checkpoints")
            if self.trusts(end[2]):
                break
        else:
            raise Refused(f"it was decided under policy {self.policy.serial}, and its proof is not signed by the trusted log key and witnesses; {UPDATE}")
        need(decision[0] == self.decision.index, "proof: it is about another entry than the decision")
        logged(self.decision.leaf, *decision, self.pinned.log, None)

        since = sorted((p for p in self.known.values() if p.serial >= self.policy.serial), key=lambda p: p.serial)
        envelope = Envelope(self.b["proof"]["record"], "record")
        record = read_record(envelope)
        need(record["kind"] == "policy" and record["bodies"] == [since[1].digest], f"proof: the record is not the record of policy {since[1].serial}")
        keys = [p.party("coordinator", record["coordinator"]) for p in since if record["coordinator"] in p.coordinators]
        signing = [k for k in keys if len(envelope.signatures) == 1 and k.verifies(envelope.pae, envelope.signatures[0])]
        need(signing, "proof: no coordinator signed the record")
        logged(leaf_of(envelope, signing[0]), *end, self.pinned.log, None)
        need(decision[0] < end[0], f"the decision is entry {decision[0]}, but its policy ended at entry {end[0]}")
        self.step("ended policy", f"the decision is entry {decision[0]}, before policy {since[1].serial} replaced policy {self.policy.serial} at entry {end[0]}")

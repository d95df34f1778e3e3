"""The trust file, and the chain of policies, which all kinds of evidence contain
(docs/spec/evidence-bundle.md, "Trust" and "Verification")."""

from collections.abc import Sequence
from typing import Optional

from forms import items, need, parse, shape
from keys import Envelope
from policy import Policy, Witnesses


Trust = tuple[Policy, Optional[Witnesses]]


def read_trust(data: bytes) -> Trust:
    """Reads a trust file: a signed policy, and the witnesses that are trusted."""
    data = data[:-1] if data.endswith(b"\n") else data
    value = parse(data, (655360 // 3 * 4 + (64 << 10)) + (64 << 10))
    own = None
    if isinstance(value, dict) and "mediaType" in value:
        shape(value, "trust file", ["mediaType", "policy", "witnesses"])
        need(value["mediaType"] == "application/vnd.reprosign.trust.v1+json", "trust file: media type")
        own, value = Witnesses(value["witnesses"]), value["policy"]
    pinned = Policy(Envelope(value, "policy"))
    pinned.signed_by(pinned.admins, pinned.k)
    if own:
        held = {raw for raw, (role, _) in pinned.keys.items() if role != "witness"}
        need(not held & {w.raw for w in own.keys}, "trust file: a witness has a key of another role")
    return pinned, own or pinned.witnesses


FILES_AND_INDEXES = ("one key for files and indexes: clients cannot tell by the key what a signature is for, "
                     "and would accept a signed file as an index if the rebuilders voted for one that reads as such")


class Bundle:
    """An evidence bundle. self.steps lists what was verified, one text for each step."""

    def __init__(self, data: bytes, trust: Trust, media_type: str, members: Sequence[str], optional: Sequence[str] = ()) -> None:
        self.steps: list[tuple[str, str]] = []
        self.pinned, self.witnesses = trust
        data = data[:-1] if data.endswith(b"\n") else data
        self.b = shape(parse(data, 64 << 20), "bundle", members, optional)
        need(self.b["mediaType"] == media_type, "bundle: media type")
        items(self.b["policies"], "bundle: policies", 1, 256)
        self.step("pinned policy", f"policy {self.pinned.serial}, signed by its admins")

    def step(self, what: str, detail: str) -> None:
        self.steps.append((what, detail))

    def chain(self, claimed: str) -> None:
        """Verifies the policies from the trusted one to the one that the evidence names. Also
        reads the policies before the trusted one, since earlier decisions can refer to them."""
        known, newest, serial, last = {self.pinned.digest: self.pinned}, self.pinned, 0, None
        older = []
        for value in self.b["policies"]:
            p = last = Policy(Envelope(value, "policy"))
            need(p.serial > serial, f"policies are not sorted by serial: {p.serial}")
            serial = p.serial
            if p.serial < self.pinned.serial:
                older.append(p)
            if p.serial < self.pinned.serial or p.digest in known:
                continue
            need(p.serial > newest.serial, f"two policies with serial {p.serial}")
            p.signed_by(newest.admins, newest.k)
            p.signed_by(p.admins, p.k)
            need(p.serial != newest.serial + 1 or p.previous == newest.digest, f"policy {p.serial} does not name the previous one")
            known[p.digest] = newest = p
        assert last is not None  # the constructor refuses a bundle without policies
        need(last.digest == claimed, "the chain does not end with the policy that the evidence names")
        need(last.digest in known, "the evidence names an older policy than the trusted one")
        self.known, self.policy = known, known[last.digest]
        self.older, oldest = {}, self.pinned  # policies before the trusted one, linked to it by their digests
        for p in reversed(older):
            if p.digest != oldest.previous:
                break
            self.older[p.digest] = oldest = p
        self.unwitnessed = not (self.witnesses and self.witnesses.independent({self.pinned.log_operator, self.policy.log_operator}))
        self.insecure = any(p.insecure for p in known.values())
        self.step("policy chain", f"leads to policy {self.policy.serial}")

    def standing(self) -> list[str]:
        """Adds warnings about the log and the policy that a reader must know."""
        found = self.witnesses.unchecked() if self.witnesses else []
        if self.unwitnessed:
            found.append("unwitnessed: no witnesses of two other operators than the log's own vouch for log and time")
        if self.insecure:
            found.append("insecure policy: it relaxes the rules that others rely on")
        return found

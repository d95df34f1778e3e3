#!/usr/bin/env python3
"""Verifies evidence bundles of reprosign without using any code of reprosign.

    verify.py --trust TRUST [--accept-approved] BUNDLE [FILE [--name NAME | --tag NAME]]

TRUST is the signed policy that you trust, or a trust file. The program follows
docs/spec, and needs only Python's standard library and the package
"cryptography". It uses no network and does not read the clock. This file verifies
releases; index.py verifies repository indexes, and approved.py verifies files and tags that were signed by approval.

It makes the same checks as `reprosign verify`, except for three things. It does not check the self-signatures and the
expiry of the OpenPGP certificate; gpg does. It does not compare the name and version inside a package with the request.
And it does not read signatures inside EFI programs and rpm packages. Numbers of sections and rules in comments refer to
docs/spec/evidence-bundle.md and docs/spec/policy.md.

Exit status: 0 verified, 1 not verified, 2 wrong usage.
"""

from __future__ import annotations

import argparse
import hashlib
import os
import sys
from collections.abc import Callable
from typing import BinaryIO

import authenticode
import derived
import tags
from agreement import backdated, claimed_sets, evaluate
from approved import APPROVED_MEDIA_TYPE, ApprovedEvidence
from bundle import FILES_AND_INDEXES, Trust, read_trust
from forms import Object, Refused, items, need, sha256, shape, stamp, string, unbase64
from index import MEDIA_TYPE, IndexEvidence
from keys import Envelope, Key
from log import Decision, leaf_of, logged, read_tlog_proof, seen_at
from openpgp import Signature, signing_keys
from pinned import Decided
from policy import Policy, Witnesses
from statements import MAX_SET, read_artifacts, read_decision, read_opening, read_rebuild, read_request


MEMBERS = ["artifacts", "certificates", "decision", "earlier", "mediaType", "opening", "openingLogProof", "policies", "request", "signatures", "votes"]


class Evidence(Decided):
    """The evidence bundle of a release. The constructor verifies it."""

    def __init__(self, data: bytes, trust: Trust) -> None:
        super().__init__(data, trust, "application/vnd.reprosign.evidence.v1+json", MEMBERS, ["claim"])
        b = self.b
        for member, least, most in (("votes", 1, 1024), ("earlier", 0, 64), ("certificates", 0, 8), ("signatures", 0, 8 * MAX_SET)):
            items(b[member], f"bundle: {member}", least, most)
        self.opening_envelope = Envelope(b["opening"], "opening")
        self.chain(read_opening(self.opening_envelope)["policy"])
        self.statements()
        self.agreement()
        self.certificates()
        if self.request["recipe"]["backend"] == "git":
            self.step("commit", tags.checked(self.suite, self.request))
        self.against_pinned()

    def statements(self) -> None:
        b, p = self.b, self.policy
        envelope = Envelope(b["request"], "request")
        self.request = read_request(envelope)
        envelope.signed_by(p.party("publisher", self.request["publisher"]))
        self.suite = p.admit(self.request)
        operators = {r["operator"] for r in p.invited(self.suite, self.request["architecture"])}
        need(len(operators) >= self.suite["threshold"], "too few operators rebuild the architecture")
        self.request_digest = envelope.digest
        self.step("request", "{publisher} requested {source} {version} ({architecture}) in {suite}".format(**self.request))

        self.opening = read_opening(self.opening_envelope)
        key = p.party("coordinator", self.opening["coordinator"])
        self.opening_envelope.signed_by(key)
        need(self.opening["request"] == self.request_digest, "the opening is of another request")
        need(self.opening["policySerial"] == p.serial, "the opening names another serial than its policy's")
        self.release = self.opening_envelope.digest
        self.step("opening", f"release {self.release}, attempt {self.opening['attempt']}")

        self.opening_index, path, checkpoint = read_tlog_proof(b["openingLogProof"])
        size, _, self.opening_seen = logged(leaf_of(self.opening_envelope, key), self.opening_index, path, checkpoint, p.log, self.witnesses)
        self.step("opening in the log", f"entry {self.opening_index} of {p.origin}, in a tree of {size}")

        self.claim = b.get("claim")
        need(("claim" in self.request) == (self.claim is not None), "the claim is missing, or there is one that was not made")
        if self.claim is not None:
            shape(self.claim, "claim", ["salt", "set"], ["files"])
            both = string(self.claim["salt"], "[0-9a-f]{64}", "claim") + string(self.claim["set"], "[0-9a-f]{64}", "claim")
            need(sha256(bytes.fromhex(both)) == self.request["claim"], "the claim does not match its digest in the request")
            if "files" in self.claim:
                need(self.claim["salt"].startswith(b"partial:".hex()), "the publisher claims all files, the bundle names some")
                need(read_artifacts(self.claim["files"]) == self.claim["set"], "the claimed files are not the claimed set")
        self.step("claim", "matches its digest in the request" if self.claim else "none")

        self.votes: list[Object] = []
        for value in b["votes"]:
            vote = Envelope(value, "vote")
            r = read_rebuild(vote)
            vote.signed_by(p.party("rebuilder", r["rebuilder"]))
            need(r["release"] == self.release, f"the vote of {r['rebuilder']} is about another release")
            need(not self.votes or self.votes[-1]["statement"] < r["statement"], "votes not sorted, or listed twice")
            self.votes.append(r)
        self.step("votes", ", ".join(sorted(f"{v['rebuilder']} {v['outcome']}" for v in self.votes)))

        self.set = read_artifacts(b["artifacts"])
        self.files = derived.files(b["artifacts"])
        self.check_artifacts(self.suite)
        self.step("artifacts", f"{len(self.files)} in the release; the suite allows each type of file")

    def check_artifacts(self, suite: Object) -> None:
        derived.check_set(suite, self.b["artifacts"])
        if "confirmedBuilds" in suite and self.claim and "files" in self.claim:  # a claim that lists no files covers all files
            need(all(a in self.claim["files"] for a in self.files), "the suite signs only confirmed builds, and a file is not claimed")
        for a in self.files:
            need(a["kind"] in suite["kinds"], f"artifact {a['name']} is of kind {a['kind']}, which the suite does not allow")
            tags.check_file_name(suite, self.request["source"], a["name"])

    def agreement(self) -> None:
        b, p = self.b, self.policy
        self.decision = Decision(b["decision"], p, p.log, self.witnesses)
        d = self.decision.value
        need(d["release"] == self.release and d["request"] == self.request_digest, "the decision is about another release")
        need(d["policy"] == p.digest and d["policySerial"] == p.serial, "the decision was made under another policy")
        need(d["blind"] != self.request.get("claimPublic", False), "the decision says otherwise than the request whether votes were blind")
        need(d["artifactSet"] == self.set, "the decision is about another artifact set")
        need(d["agreed"] == [(a["name"], a["sha256"], a["sha512"]) for a in b["artifacts"]], "the decision is about other artifacts")
        need(self.opening_index < self.decision.index, "the decision stands before its opening in the log")
        self.step("decision in the log", f"entry {self.decision.index}, by {d['signer']} at {stamp(d['decided'])}")
        need(p.in_force(d["decided"]), "the policy was not in force when it was decided")

        case = (p, self.request, self.opening, self.release, claimed_sets(self.claim, b["artifacts"]), self.votes)
        agreed, n, m, listed, reproduced, _ = evaluate(*case, d["decided"], self.opening["opened"])
        need((agreed, n, m) == (d["artifactSet"], d["threshold"], d["operators"]), "the votes agree on another set, or by another quorum")
        need(listed == d["votes"] == [v["statement"] for v in self.votes], "the decision lists other votes than the policy accepts, or than there are")
        need(reproduced == d["reproduced"], "the decision names SLSA_BUILD_REPRODUCED against the policy, or does not name it")
        self.step("agreement", f"{n} of {m} operators needed")

        if self.witnesses:
            opened, decided = self.opening_seen[-1][0], self.decision.seen[-1][0]
            again, *_ = evaluate(*case, max(d["decided"], decided), min(self.opening["opened"], opened, decided))  # rule 14
            need(again == agreed, "by the witnesses' time the votes agree on another set")
            self.step("witness time", ", ".join(f"{who} at {stamp(at)}" for at, who in self.decision.seen))

        self.earlier: list[Decision] = []
        for value in b["earlier"]:
            need(isinstance(value, dict), "earlier decision: no object")
            claimed = read_decision(Envelope(value.get("dsseEnvelope"), "earlier decision"))
            own = self.known.get(claimed["policy"], p)
            e = Decision(value, own, p.log, self.witnesses)
            self.insecure |= own.insecure
            need(e.index < self.decision.index and (not self.earlier or self.earlier[-1].index < e.index), "earlier decisions not sorted")
            self.earlier.append(e)
            if own.serial < self.pinned.serial:
                self.step("earlier decision", f"entry {e.index}, under policy {own.serial}, older than the pinned policy {self.pinned.serial}")

    def certificates(self) -> None:
        b = self.b
        allowed = [c["fingerprint"] for c in self.suite["certificates"] if c["use"] == "artifacts"]
        keys, order = {}, []
        for value in b["certificates"]:
            found = signing_keys(unbase64(value, "OpenPGP certificate", 1, 32 << 10))
            named = [f for f in found if f in allowed]
            need(len(named) == 1, "an OpenPGP certificate is not one of the suite's")
            keys[named[0]] = found[named[0]]
            order.append(named[0])
        need(order == sorted(set(order)), "OpenPGP certificates not sorted, or listed twice")
        self.signatures: list[Signature] = []  # OpenPGP signatures, which can be verified only with the file
        decisions, used, place = [self.decision, *self.earlier], set(), []
        artifacts = {a["name"]: a for a in b["artifacts"]}
        for s in b["signatures"]:
            shape(s, "signature", ["artifact", "certificate", "kind", "signature"])
            over, by, kind = (string(s[member], ".+", f"signature: {member}") for member in ("artifact", "certificate", "kind"))
            need(over in artifacts, "signature: over no artifact of this bundle")
            need(kind == derived.SIGNED_AS[derived.derivation(over)], "signature: kind")
            place.append((over, by))
            raw = unbase64(s["signature"], "signature", 1, 16384)
            if kind == "authenticode":
                need(by in self.suite["secureBoot"], "an X.509 certificate is not one of the suite's")
                used.add(authenticode.verify(raw, by, artifacts[over], decisions))
            else:
                need(by in keys, "signature: by no certificate of this bundle")
                self.signatures.append(Signature(raw, keys[by], by, artifacts[over], decisions))
                used.add(self.signatures[-1].decision)
        need(place == sorted(set(place)), "signatures not sorted, or two by the same certificate")
        need({c for _, c in place} >= set(keys), "an OpenPGP certificate signs nothing")
        need(used >= set(self.earlier), "an earlier decision is named by no signature")
        self.step("signatures", f"{len(place)} name a decision of this evidence")

    def authors(self) -> list[tuple[str, str]]:
        return [("publisher", self.request["publisher"]), ("coordinator", self.opening["coordinator"]), ("signer", self.decision.value["signer"])]

    def holds(self, rules: Policy, witnesses: Witnesses | None, counts: Callable[[Key], bool]) -> None:
        b, d, suite = self.b, self.decision.value, rules.admit(self.request)
        self.check_artifacts(suite)
        source = self.request["source"]
        required = tags.keys_of(suite, source)
        need(not required or tags.among(tags.keys_of(self.suite, source), required), "its tag may lack a signature by the keys that are now required")
        allowed = {c["fingerprint"] for c in suite["certificates"] if c["use"] == "artifacts"} | set(suite.get("secureBoot", []))
        need({s["certificate"] for s in b["signatures"]} <= allowed, "a certificate is not one of the suite's")
        votes = [v for v in self.votes if counts(self.policy.party("rebuilder", v["rebuilder"]))]
        case = (backdated(rules, self.policy, suite["name"]), self.request, self.opening, self.release, claimed_sets(self.claim, b["artifacts"]), votes)
        times = [(d["decided"], self.opening["opened"])]
        if witnesses:
            opened, decided = seen_at(read_tlog_proof(b["openingLogProof"])[2], witnesses), seen_at(self.decision.checkpoint, witnesses)
            times.append((max(d["decided"], decided), min(self.opening["opened"], opened, decided)))  # rule 14
        for at, since in times:
            need(evaluate(*case, at, since)[0] == d["artifactSet"], "the votes agree on another set")

    def check_file(self, file_name: str, file: bytes) -> None:
        """Verifies a file: its name, its size, both digests and every signature."""
        found = [a for a in self.files if file_name in (a["name"], tags.split_name(a["name"])[1])]
        need(found, f"{file_name} is not an artifact of this release")
        a = found[0]
        need((len(file), sha256(file), hashlib.sha512(file).hexdigest()) == (a["size"], a["sha256"], a["sha512"]), f"{file_name} has other bytes than were decided")
        over = [s for s in self.signatures if s.artifact is a]
        need(over, f"{file_name} is decided, but the bundle contains no signature over it")
        for s in over:
            s.verify(file)
        self.step("file", f"{file_name} is what was decided, with {len(over)} OpenPGP signature(s) over it")

    def built_once(self) -> list[str]:
        """Returns the files that no second build confirms. A file is confirmed if two operators built it, or one
        operator and the publisher."""
        votes = [v for v in self.votes if self.before_theft(self.policy.party("rebuilder", v["rebuilder"]))]
        case = (self.policy, self.request, self.opening, self.release, claimed_sets(self.claim, self.b["artifacts"]), votes)
        *_, operators = evaluate(*case, self.decision.value["decided"], self.opening["opened"])
        if len(operators) >= 2:
            return []
        claimed = {a["name"] for a in self.claim.get("files", self.files)} if self.claim else set()
        return [tags.split_name(a["name"])[1] for a in self.files if a["name"] not in claimed]

    def decided_before(self) -> list[str]:
        """Returns the files whose digests an earlier decision of this evidence has made public."""
        public = {agreed[1:] for e in self.earlier for agreed in e.value["agreed"]}
        return [tags.split_name(a["name"])[1] for a in self.files if (a["sha256"], a["sha512"]) in public]

    def caveats(self) -> list[str]:
        found = []
        if not self.b["signatures"]:
            found.append("unsigned: nothing in this evidence is signed, and it vouches for no file")
        found += self.standing()
        if once := self.built_once():
            found.append(f"built once, not compared: only one operator built {', '.join(once)}")
        signing = {s["certificate"] for s in self.b["signatures"]}
        if any(self.policy.uses(f, "artifacts") > 1 for f in signing):
            found.append("shared certificate: it signs the files of other suites too, and clients cannot tell by the key whose rules a file has met")
        if any(self.policy.uses(f, "index") for f in signing):
            found.append(FILES_AND_INDEXES)
        if not self.decision.value["blind"]:
            found.append("not blind: the artifacts were public before the votes")
        elif public := self.decided_before():
            found.append(f"not blind: an earlier decision made the digests of {', '.join(public)} public")
        silent = [tags.split_name(a["name"])[1] for a in self.files if a["kind"] not in ("deb", "pkg.tar.zst", "rpm", "srpm", "wheel", "sdist")]
        backend = self.request["recipe"]["backend"]
        if backend == "git" and not tags.keys_of(self.suite, self.request["source"]):
            found.append("the publisher chose the commit: the policy names no keys for the tags of this source, so nothing shows that the project released it")
        if backend == "git" and len(silent) == len(self.files):
            found.append(f"named by the publisher: this evidence does not show that the repository has the same project name as {silent[0]}")
        if silent and backend not in ("debian", "git", "golang"):
            found.append(f"named by the publisher: only the request says of which source and version {silent[0]} is")
        found.append("not checked here: whether the OpenPGP certificate is valid by its own signatures and had not expired; gpg says so")
        if len(silent) < len(self.files):
            found.append("not checked here: whether the packages say of themselves that they are of the requested source and version")
        return found


def read_evidence(data: bytes, trust: Trust, accept_approved: bool = False) -> Evidence | IndexEvidence | ApprovedEvidence:
    """Reads and verifies a bundle of a release, of a repository index or of an approval."""
    def is_of(media_type: str) -> bool:
        return b'"mediaType":"%s"' % media_type.encode() in data

    if is_of(APPROVED_MEDIA_TYPE):
        approved = ApprovedEvidence(data, trust)
        need(accept_approved, f"the {approved.approval['kind']} was {approved.decision.value['sentence']}; to accept that, pass --accept-approved")
        return approved
    return IndexEvidence(data, trust) if is_of(MEDIA_TYPE) else Evidence(data, trust)


def check(evidence: Evidence | IndexEvidence | ApprovedEvidence, name: str, file: BinaryIO, is_tag: bool = False) -> None:
    """Verifies a file, or a tag object, against its evidence."""
    if not isinstance(evidence, ApprovedEvidence):
        need(not is_tag, "the evidence is not of a tag")
        evidence.check_file(name, file.read())
    elif is_tag:
        evidence.check_tag(name, file.read(64 << 10))  # more than any signed tag has
    else:
        evidence.check_file(name, file)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description="Verify reprosign evidence, independently of reprosign.")
    parser.add_argument("--trust", required=True, help="trust file: the pinned, signed policy")
    parser.add_argument("--accept-approved", action="store_true", help="also accept what was signed by approval, which nobody has rebuilt")
    names = parser.add_mutually_exclusive_group()
    names.add_argument("--name", help="name of the file where it is published (default its own)")
    names.add_argument("--tag", metavar="NAME", help="the file is the output of: git cat-file tag NAME")
    parser.add_argument("bundle")
    parser.add_argument("file", nargs="?")
    args = parser.parse_args(arguments)
    if args.tag and not args.file:
        parser.error("--tag requires a file")
    try:
        with open(args.trust, "rb") as trust, open(args.bundle, "rb") as bundle:
            evidence = read_evidence(bundle.read(), read_trust(trust.read()), args.accept_approved)
        if args.file:
            with open(args.file, "rb") as file:
                check(evidence, args.tag or args.name or os.path.basename(args.file), file, bool(args.tag))
    except Refused as e:
        print(f"not verified: {e}", file=sys.stderr)
        return 1
    except OSError as e:
        print(f"error: {e}", file=sys.stderr)
        return 2
    for what, detail in evidence.steps:
        print(f"ok: {what}: {detail}")
    for caveat in evidence.caveats():
        print(f"note: {caveat}")
    if isinstance(evidence, Evidence) and not evidence.b["signatures"]:
        print("the decision follows from its votes; nothing is signed, and no file verifies against it")
        return 0
    about = "" if isinstance(evidence, Evidence) else ": " + evidence.summary()
    if evidence.ended:
        about += f"; decided under policy {evidence.policy.serial}"
    print("verified" + (", unwitnessed" if evidence.unwitnessed else "") + about + ("" if args.file else "; no file was given"))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""Reads the signed statements in evidence (docs/spec/envelope-and-statements.md)."""

from typing import cast

from derived import derivation
from forms import JSON, Object, canonical, digest, items, moment, name, need, number, printable, sha256, shape, string, text, unbase64
from keys import SPEC, Envelope


def same(have: JSON, want: JSON, what: str) -> None:
    """Compares types too, since True == 1 in Python."""
    need(canonical(have) == canonical(want), f"{what}: it says one thing twice and differently, or more than it may")


def subject(name: str, value: str) -> list[Object]:
    return [{"digest": {"sha256": value}, "name": name}]


ARTIFACT_NAME = r"[A-Za-z0-9][!-.0-\[\]-~]{0,127}"
MEMBER_NAME = ARTIFACT_NAME + "(/(authenticode|relations|rpm-header))?"  # of a file or a derived value
MAX_FILES, MAX_SET = 1024, 1200


def check_names(names: list[str], what: str) -> None:
    need(names == sorted(set(names)), f"{what} not sorted, or listed twice")
    need(sum(not derivation(n) for n in names) <= MAX_FILES, f"{what}: too many files")


def read_request(envelope: Envelope) -> Object:
    p, subjects = envelope.statement(SPEC + "release-request/v1")
    shape(p, "request", ["architecture", "publisher", "recipe", "source", "suite", "version"], ["claim", "claimPublic", "inputs"])
    for member in ("architecture", "source", "version"):
        text(p[member], f"request: {member}")
    name(p["publisher"], "request: publisher")
    name(p["suite"], "request: suite")
    for member in ("claim", "inputs"):
        if member in p:
            digest(p[member], f"request: {member}")
    if "claimPublic" in p:
        need(p["claimPublic"] is True and "claim" in p, "request: a claim is public, but there is none")
    r = shape(p["recipe"], "recipe", ["backend", "parameters", "sources"])
    need(len(canonical(r)) <= 64 << 10, "recipe: too long")
    name(r["backend"], "recipe: back-end")
    need(isinstance(r["parameters"], dict) and len(r["parameters"]) <= 64, "recipe: parameters")
    for key, value in r["parameters"].items():
        text(key, "recipe: parameter")
        printable(value, "recipe: parameter", 4096)
    pins = []
    for s in items(r["sources"], "recipe: sources", 1, 256):
        shape(s, "source", ["name", "sha256", "size", "urls"])
        string(s["name"], ARTIFACT_NAME, "source: name")
        digest(s["sha256"])
        number(s["size"], "source: size")
        for u in items(s["urls"], "source: urls", 0, 8):
            string(u, r"(https?://[^@?/]+/|file:///)[!$-\]_a-z~%]*", "source: url")
        pins.append({"name": s["name"], "sha256": s["sha256"], "size": s["size"]})
    need([x["name"] for x in pins] == sorted({x["name"] for x in pins}), "recipe: sources not sorted, or listed twice")
    same(subjects, subject("source", sha256(canonical(pins))), "request")
    return cast(Object, p)


def read_opening(envelope: Envelope) -> Object:
    p, subjects = envelope.statement(SPEC + "opening/v1")
    shape(p, "opening", ["attempt", "coordinator", "deadline", "nonce", "opened", "policy", "policySerial", "request"])
    name(p["coordinator"], "opening: coordinator")
    for member in ("nonce", "policy", "request"):
        digest(p[member], f"opening: {member}")
    number(p["attempt"], "opening: attempt", 1, 100)
    number(p["policySerial"], "opening: serial", 1)
    same(subjects, subject("release-request", p["request"]), "opening")
    opened, deadline = moment(p["opened"]), moment(p["deadline"])
    need(opened < deadline, "opening: its deadline is not later")
    return {**p, "opened": opened, "deadline": deadline}


def read_record(envelope: Envelope) -> Object:
    p, subjects = envelope.statement(SPEC + "record/v1")
    shape(p, "record", ["bodies", "coordinator", "envelopes", "kind"])
    name(p["coordinator"], "record: coordinator")
    for member in ("bodies", "envelopes"):
        need(len({digest(d, "record") for d in items(p[member], f"record: {member}", 1, 8)}) == len(p[member]) == len(p["bodies"]), f"record: {member}")
    same(subjects, subject("bodies", sha256(canonical(p["bodies"]))), "record")
    return cast(Object, p)


RULES = ["report", "new", "all"]  # of repository indexes, from the weakest to the strictest
ISOLATION = ["none", "uid", "userns", "bwrap"]


def read_rebuild(envelope: Envelope) -> Object:
    p, subjects = envelope.statement("https://slsa.dev/provenance/v1")
    shape(p, "vote", ["buildDefinition", "runDetails"])
    d = shape(p["buildDefinition"], "vote", ["buildType", "externalParameters", "internalParameters", "resolvedDependencies"])
    r = shape(p["runDetails"], "vote", ["builder", "byproducts", "metadata", "reprosign_outcome"])
    release = digest(shape(d["externalParameters"], "vote", ["release"])["release"], "vote: release")
    internal = shape(d["internalParameters"], "vote", ["environment", "isolation"])
    rebuilder = name(shape(r["builder"], "vote", ["id"])["id"], "vote: rebuilder")
    times = shape(r["metadata"], "vote", ["finishedOn", "startedOn"])
    need(moment(times["startedOn"]) <= moment(times["finishedOn"]), "vote: it ended before it began")
    need(d["buildType"] == SPEC + "rebuild/v1", "vote: build type")
    need(internal["isolation"] in ISOLATION, "vote: isolation")
    need(isinstance(internal["environment"], dict) and len(internal["environment"]) <= 32, "vote: environment")
    for key, value in internal["environment"].items():
        text(key, "vote: environment")
        string(value, r"[ -~]{0,256}", "vote: environment")
    for member, called in ((d["resolvedDependencies"], "input-manifest"), (r["byproducts"], "build-log")):
        for reference in items(member, f"vote: {called}", 0, 1):
            shape(reference, f"vote: {called}", ["digest", "name"])
            same(reference, subject(called, digest(shape(reference["digest"], "vote", ["sha256"])["sha256"]))[0], "vote")
    outcome = r["reprosign_outcome"]
    need(outcome in ("built", "build-failed", "fetch-failed", "timed-out", "infra-error"), "vote: outcome")
    need(isinstance(subjects, list) and len(subjects) == 1, "vote: subject")
    about = digest(shape(shape(subjects[0], "vote", ["digest", "name"])["digest"], "vote", ["sha256"])["sha256"])
    same(subjects, subject("artifact-set" if outcome == "built" else "source", about), "vote")
    return {
        "statement": envelope.digest, "release": release, "rebuilder": rebuilder, "built": outcome == "built",
        "outcome": outcome, "set": about, "isolation": internal["isolation"], "finished": moment(times["finishedOn"]),
    }


def read_decision(envelope: Envelope) -> Object:
    p, subjects = envelope.statement("https://slsa.dev/verification_summary/v1")
    shape(p, "decision", ["inputAttestations", "policy", "reprosign", "resourceUri", "timeVerified", "verificationResult", "verifiedLevels", "verifier"])
    d = shape(p["reprosign"], "decision", ["artifactSet", "blind", "ground", "operators", "policySerial", "release", "request", "threshold"])
    for member in ("artifactSet", "release", "request"):
        digest(d[member], f"decision: {member}")
    need(type(d["blind"]) is bool, "decision: blind")
    need(d["ground"] == "quorum", "decision: ground")
    number(d["operators"], "decision: operators", number(d["threshold"], "decision: threshold", 1), 1024)
    number(d["policySerial"], "decision: policy", 1)
    signer = name(shape(p["verifier"], "decision", ["id"])["id"], "decision: signer")
    policy = digest(shape(shape(p["policy"], "decision", ["digest", "uri"])["digest"], "decision", ["sha256"])["sha256"])
    votes = []
    for v in items(p["inputAttestations"], "decision: votes", d["threshold"], 1024):
        votes.append(digest(shape(shape(v, "decision", ["digest", "uri"])["digest"], "decision", ["sha256"])["sha256"]))
    need(votes == sorted(set(votes)), "decision: votes not sorted, or listed twice")
    agreed = []
    for s in items(subjects, "decision: artifacts", 1, MAX_SET):
        both = shape(shape(s, "decision", ["digest", "name"])["digest"], "decision", ["sha256", "sha512"])
        agreed.append((string(s["name"], MEMBER_NAME, "decision: artifact"), digest(both["sha256"]), digest(both["sha512"], size=128)))
    check_names([a[0] for a in agreed], "decision: artifacts")
    decided = moment(p["timeVerified"])
    levels = [f"REPROSIGN_REPRODUCED_{d['threshold']}_OF_{d['operators']}"]
    reproduced = p["verifiedLevels"] != levels
    if reproduced:
        levels.append("SLSA_BUILD_REPRODUCED")
        need(len(votes) >= 2, "decision: reproduced by a single vote")
    same(p, {
        "inputAttestations": [{"digest": {"sha256": v}, "uri": "urn:reprosign:statement:" + v} for v in votes],
        "policy": {"digest": {"sha256": policy}, "uri": f"urn:reprosign:policy:{d['policySerial']}"},
        "reprosign": d,
        "resourceUri": "urn:reprosign:release:" + d["release"],
        "timeVerified": p["timeVerified"],
        "verificationResult": "PASSED",
        "verifiedLevels": levels,
        "verifier": {"id": signer},
    }, "decision")
    return {
        **d, "signer": signer, "policy": policy, "votes": votes, "agreed": agreed, "decided": decided, "digest": envelope.digest, "reproduced": reproduced,
    }


def read_index_file(subjects: JSON, size: JSON, what: str) -> tuple[int, str, str]:
    """Returns size, SHA-256 and SHA-512 of the index file that a statement is about."""
    need(isinstance(subjects, list) and len(subjects) == 1, f"{what}: subject")
    both = shape(shape(subjects[0], what, ["digest", "name"])["digest"], what, ["sha256", "sha512"])
    need(subjects[0]["name"] == "index", f"{what}: subject")
    return number(size, f"{what}: size", 1, 64 << 20), digest(both["sha256"]), digest(both["sha512"], size=128)


def read_index_request(envelope: Envelope) -> Object:
    p, subjects = envelope.statement(SPEC + "index-request/v1")
    shape(p, "index request", ["index", "publisher", "size", "suite"])
    for member in ("index", "publisher", "suite"):
        name(p[member], f"index request: {member}")
    return {**p, "file": read_index_file(subjects, p["size"], "index request")}


def packed(value: JSON, size: int, what: str) -> list[bytes]:
    """Reads a sorted list of values of equal length, encoded as one base64 string."""
    raw = unbase64(value, what, 0)
    need(len(raw) % size == 0, f"{what}: {len(raw)} bytes")
    values = [raw[i:i + size] for i in range(0, len(raw), size)]
    need(values == sorted(set(values)), f"{what}: not sorted, or listed twice")
    return values


def read_index_decision(envelope: Envelope) -> Object:
    p, subjects = envelope.statement(SPEC + "index-decision/v1")
    shape(p, "index decision", [
        "barred", "counts", "decided", "ground", "index", "policy", "policySerial", "removed", "request", "rule", "signer", "size", "suite",
    ], ["date", "previous", "validUntil"])
    for member in ("index", "signer", "suite"):
        name(p[member], f"index decision: {member}")
    for member in ("policy", "previous", "request"):
        digest(p.get(member, "1" * 64), f"index decision: {member}")
    number(p["policySerial"], "index decision: policy", 1)
    need(p["ground"] == "coverage", "index decision: ground")
    need(p["rule"] in RULES, "index decision: rule")
    left = packed(p["barred"], 8, "index decision: barred") + packed(p["removed"], 16, "index decision: removed")
    need("previous" in p or not left, "index decision: the first index lists removed packages")
    c = shape(p["counts"], "index decision: counts", ["covered", "exempt", "kept", "packages"], ["uncompared"])
    need(sum(number(c[member], "index decision: counts") for member in ("covered", "exempt", "kept")) <= number(c["packages"], "index decision: counts"),
         "index decision: more packages than there are")
    number(c.get("uncompared", 0), "index decision: uncompared", 0, c["covered"])
    date, until = (moment(p[member]) if member in p else 0 for member in ("date", "validUntil"))
    need(not until or until > date, "index decision: valid until, but not from")
    file = read_index_file(subjects, p["size"], "index decision")
    return {
        **p, "decided": moment(p["decided"]), "date": date, "validUntil": until, "file": file,
        "agreed": [("index", *file[1:])], "digest": envelope.digest,
    }


def read_artifacts(value: JSON) -> str:
    """Checks an artifact set and returns its digest (docs/spec/artifact-set.md)."""
    for a in items(value, "artifacts", 1, MAX_SET):
        shape(a, "artifact", ["kind", "name", "sha256", "sha512", "size"])
        string(a["kind"], r"[a-z0-9.-]{1,32}", "artifact: kind")
        string(a["name"], MEMBER_NAME, "artifact: name")
        digest(a["sha256"])
        digest(a["sha512"], size=128)
        number(a["size"], "artifact: size")
    names = [a["name"] for a in value]
    check_names(names, "artifacts")
    for a in value:
        file, _, how = a["name"].partition("/")
        need(not how or file in names and a["kind"] == how, f"derived value {a['name']} has no file, or is of another kind")
    return sha256(canonical(value))

"""Reads a policy and checks that it is valid (docs/reference/policy.md, "Members", "Validity",
"Witnesses" and "Approvals")."""

import base64
import binascii
from collections.abc import Callable, Sequence
from typing import NamedTuple, cast

import derived
import tags
from forms import JSON, Object, digest, items, moment, name, need, number, parse, shape, string, text
from keys import COSIGNATURE, COSIGNATURE_MLDSA44, ECDSA, ED25519, POLICY, Envelope, Key
from statements import ISOLATION, RULES


GRACE = 600  # seconds
# File name patterns: * and ?, sets such as [a-z] and [^a-z], and a backslash to escape a character.
PATTERN = r"([^\\\[]|\\.|\[(\^|(?!\^))(([^\\\]-]|\\.)(-([^\\\]-]|\\.))?)+\])*"
PATH = r"(?=.{1,128}$)[0-9A-Za-z][!-.0-\[\]-~]*(/[0-9A-Za-z][!-.0-\[\]-~]*)*"
FORMAT = 6  # the latest policy format that this program reads
RECORDED = {"buildinfo", "builtIn", "snapshotKeys"}  # the fields of an archive that are used to repeat recorded builds


class IndexFormat(NamedTuple):
    """What differs between the formats of repository indexes."""

    dated: bool
    signatures: list[str]  # their kinds
    several_signers: bool  # two certificates may sign one index
    members: set[str]  # the fields of an index or archive in the policy that only some formats have


FORMATS = {
    "apt": IndexFormat(True, ["cleartext", "detached-binary"], True, {"components", "publishedAs", "relations", "unchecked", "validity"}),
    "pacman": IndexFormat(False, ["detached-binary"], False, {"architecture", "publishedAs", "relations"}),
    "rpm": IndexFormat(True, ["detached-binary"], False, set()),
}


def index_format(value: JSON) -> IndexFormat:
    need(isinstance(value, str) and value in FORMATS, "unknown format of an index or archive")
    return FORMATS[value]


class Policy:
    """A policy. The constructor checks the rules of "Validity"."""

    def __init__(self, envelope: Envelope) -> None:
        self.envelope, self.digest = envelope, envelope.digest
        need(envelope.type == POLICY, "policy: payload type")
        self.keys: dict[bytes, tuple[str, str]] = {}  # raw public keys, each in one role
        v = parse(envelope.payload, 256 << 10)
        later = v.get("format") if isinstance(v, dict) else None
        need(type(later) is not int or later <= FORMAT, f"the policy is of format {later}, this verifier reads formats up to {FORMAT}; "
             f"install the version of it that comes with a reprosign that reads policy format {later}, CHANGELOG.md says which")
        v = shape(v, "policy", [
            "admins", "coordinators", "expires", "issued", "log", "publishers", "rebuilders", "serial", "signers", "suites",
        ], ["approvers", "archives", "checkpointInterval", "format", "insecure", "linkKey", "monitors", "previous", "slsaProperties", "stolen", "witnesses"])
        self.serial = number(v["serial"], "policy: serial", 1)
        self.interval = number(v["checkpointInterval"], "policy: checkpointInterval", 1, 300) if "checkpointInterval" in v else 0
        self.previous = digest(v["previous"]) if "previous" in v else None
        need((self.serial == 1) == (self.previous is None), "policy: only policy 1 has none before it")
        self.insecure: bool = v.get("insecure", False)
        self.slsa_properties: bool = v.get("slsaProperties", False)
        need(type(self.insecure) is bool and type(self.slsa_properties) is bool, "policy: insecure or slsaProperties")
        self.issued, self.expires = moment(v["issued"]), moment(v["expires"])
        need(self.issued < self.expires <= self.issued + 366 * 86400, "policy: issued and expires")

        a = shape(v["admins"], "admins", ["keys", "threshold"])
        self.admins = [self.key("admin", k, ED25519) for k in items(a["keys"], "admins", 1, 64)]
        self.k = number(a["threshold"], "admins: threshold", 1 if self.insecure else 2, len(self.admins))
        approvers = [self.key("approver", k, ED25519) for k in items(v.get("approvers", []), "approvers", 0, 256)]
        self.people = {k.name: k for k in [*self.admins, *approvers]}  # the people that a rule for approvals can name
        need(len(self.people) == len(self.admins) + len(approvers), "policy: an approver has the name of an admin")

        log = shape(v["log"], "log", ["key", "origin"], ["operator"])
        self.origin = string(log["origin"], r"(?=.{1,128}$)[a-z0-9-]{1,64}(\.[a-z0-9-]{1,64})*", "log: origin")
        for label in self.origin.split("."):
            name(label, "log: origin")
        self.log = self.key("log", log["key"], ED25519, check=False)
        need(self.log.name == self.origin, "log: the key is not named as its origin")
        self.log_operator = name(log["operator"]) if "operator" in log else ""
        self.witnesses = Witnesses(v["witnesses"]) if "witnesses" in v else None
        if self.witnesses:
            need(self.log_operator, "log: operator is missing")
            for w in self.witnesses.keys:
                self.once("witness", w.name, w.raw)

        self.coordinators = self.parties("coordinator", v["coordinators"], ECDSA, 1, 64)
        least = 0 if self.insecure else 1
        self.signers = self.parties("signer", v["signers"], ECDSA, least, 64)
        if "linkKey" in v:
            self.key("link", v["linkKey"], ED25519)
        if "monitors" in v:
            for m in items(v["monitors"], "monitors", 1, 64):
                shape(m, "monitor", ["name", "nats"])
                self.once("nats monitor", name(m["name"]), nkey(m["nats"]))
        self.publishers = self.parties("publisher", v["publishers"], ED25519, 0, 1024, ["quota", "sources", "suites"])
        self.rebuilders = self.parties("rebuilder", v["rebuilders"], ED25519, least, 128, ["architectures", "operator", "validFrom", "validUntil"])
        for r in self.rebuilders.values():
            name(r["operator"], "operator")
            words(r["architectures"], "architectures", text)
            r["validFrom"], r["validUntil"] = moment(r["validFrom"]), moment(r["validUntil"])
            need(r["validFrom"] < r["validUntil"], "rebuilder: valid from and until")
        self.stolen = stolen(v["stolen"]) if "stolen" in v else {}
        need(not any(raw in self.stolen and not role.startswith("nats") for raw, (role, _) in self.keys.items()), "policy: a stolen key is in use")
        self.archives = archives(v["archives"]) if "archives" in v else []
        self.suites: dict[str, Object] = {}
        fingerprints: dict[str, Object] = {}  # one entry for each certificate
        for s in items(v["suites"], "suites", 1, 128):
            self.suite(s, fingerprints)
        for s in self.suites.values():
            need({x for i in s.get("indexes", []) for x in i.get("also", [])} <= set(self.suites) - {s["name"]}, "index: also an unknown suite")
            others = [self.suites[x] for i in s.get("indexes", []) for x in i.get("also", [])]
            need("confirmedBuilds" not in s or all("confirmedBuilds" in other for other in others), "index: also a suite without confirmed builds")
        need(v.get("format", 1) == self.lowest_format(v), "policy: format")
        for p in self.publishers.values():
            number(p["quota"], "quota", 1, 1_000_000)
            need(set(words(p["suites"], "suites", name)) <= set(self.suites), "publisher: unknown suite")
            words(p["sources"], "sources", lambda s, _: string(s, tags.SOURCES, "source pattern"))

    def lowest_format(self, v: Object) -> int:
        suites = self.suites.values()
        if any(x["format"] == "rpm" for s in suites for x in s.get("indexes", [])):
            return 6
        if any({"confirmedBuilds", "settleFromQuorum"} & set(s) for s in suites):
            return 5
        if any({"exemptNames", "keepExempted"} & set(x) for s in suites for x in s.get("indexes", [])):
            return 5
        if "monitors" in v or any("signedTagsOnly" in s for s in suites) or not self.signers or not self.rebuilders or self.interval:
            return 4
        if any({"architecture", "publishedAs", "relations"} & set(x) for s in suites for x in s.get("indexes", [])):
            return 3
        if any(c["use"] == "artifacts" and "shared" in c for s in suites for c in s["certificates"]):
            return 3
        if any(len([c for c in s["certificates"] if c["use"] == "index"]) > len(s.get("indexes", [])) for s in suites):
            return 3
        if "approvers" in v or any(c["use"] == "approved" for s in suites for c in s["certificates"]):
            return 3
        if any({"images", "rpmHeaders", "secureBoot", "tags"} & set(s) for s in suites):
            return 3
        if any(RECORDED & set(a) or len(a["keys"]) > 128 for a in v.get("archives", [])):
            return 3
        if self.stolen or self.witnesses and any("url" in w for w in v["witnesses"]["keys"]):
            return 3
        later = any({"archives", "indexes", "keepPackages"} & set(s) for s in suites) or self.witnesses and any(w.kind == COSIGNATURE_MLDSA44 for w in self.witnesses.keys)
        return 2 if later or self.slsa_properties or "archives" in v or "linkKey" in v else 1

    def once(self, role: str, who: str, raw: bytes) -> None:
        need(raw not in self.keys, f"policy: {who} has a key that occurs twice")
        need((role, who) not in self.keys.values(), f"policy: two of role {role} are named {who}")
        self.keys[raw] = (role, who)

    def key(self, role: str, vkey: JSON, kind: int, check: bool = True) -> Key:
        k = Key(vkey, kind)
        if check:
            name(k.name, role)
        self.once(role, k.name, k.raw)
        return k

    def parties(self, role: str, value: JSON, kind: int, least: int, most: int, more: Sequence[str] = ()) -> dict[str, Object]:
        found = {}
        for p in items(value, role, least, most):
            shape(p, role, ["key", "nats", *more])
            k = self.key(role, p["key"], kind)
            self.once("nats " + role, k.name, nkey(p["nats"]))
            found[k.name] = {**p, "key": k}
        return found

    def suite(self, s: JSON, fingerprints: dict[str, Object]) -> None:
        shape(s, "suite", [
            "backends", "certificates", "deadline", "kinds", "maxDissent", "minIsolation", "mode", "name", "rebuilders", "retries", "settle", "threshold",
        ], ["approvals", "archives", "confirmedBuilds", "images", "indexes", "keepPackages", "maxCheckpointAge", "recipes", "rpmHeaders", "secureBoot",
            "settleFromQuorum", "signedTagsOnly", "tags"])
        need(name(s["name"]) not in self.suites, "two suites of one name")
        need(s["mode"] == "enforce", "suite: mode")
        words(s["backends"], "backends", name)
        words(s["kinds"], "kinds", text)
        words(s.get("recipes", ["0" * 63 + "1"]), "recipes", digest)
        tags.check(s)
        need(s.get("confirmedBuilds", True) is True, "suite: confirmedBuilds")
        need(s.get("rpmHeaders", True) is True, "suite: rpmHeaders")
        if "secureBoot" in s:
            own = words(items(s["secureBoot"], "secureBoot", 1, 2), "secureBoot", lambda f, what: string(f, r"[0-9A-F]{64}", what))
            need(not any(f in other.get("secureBoot", []) for f in own for other in self.suites.values()), "secureBoot: a certificate of another suite")
        signed = []  # indexes, with their certificates
        least = 1 if self.signers else 0
        for c in items(s["certificates"], "certificates", least, 8 + 2 * 32 + 2):
            shape(c, "certificate", ["fingerprint", "use"], ["index", "shared"])
            f, shared = string(c["fingerprint"], r"[0-9A-F]{40}", "fingerprint"), c.get("shared", False)
            need(type(shared) is bool and c["use"] in ("approved", "artifacts", "index"), "certificate: shared or use")
            if f in fingerprints:
                need(shared and "shared" in fingerprints[f], "suite: certificates")
                need((c["use"] == "approved") == (fingerprints[f]["use"] == "approved"), "certificate: it signs what is approved, and something else")
            fingerprints[f] = c
            if c["use"] == "index":
                signed.append((name(c.get("index"), "certificate: index"), f))
            else:
                need("index" not in c and s["certificates"].count(c) == 1, "certificate: it names an index, or is listed twice")
        uses = [c["use"] for c in s["certificates"]]
        need(least <= uses.count("artifacts") <= 8 and uses.count("approved") <= 2, "suite: certificates")
        need("approved" in uses or "approvals" not in s, "suite: rules for approvals, but no certificate")
        kinds = [self.approval_rule(r) for r in items(s.get("approvals", []), "approvals", 0, 2)]
        need(len(set(kinds)) == len(kinds), "suite: two rules for approvals of one kind")
        indexes = [self.index(x) for x in items(s.get("indexes", []), "indexes", 0, 32)]
        need(len(set(indexes)) == len(indexes), "suite: two indexes of one name")
        need({x for x, _ in signed} <= set(indexes) and len(set(signed)) == len(signed), "suite: indexes and their certificates")
        need(all(least <= [x for x, _ in signed].count(index) <= 2 for index in indexes), "suite: an index has no certificate, or more than two")
        if "archives" in s:
            need(set(words(s["archives"], "suite: archives", name)) <= set(self.archives), "suite: unknown archive")
        number(s.get("keepPackages", 1), "keepPackages", 1, 366 * 86400)
        number(s["deadline"], "deadline", 1, 90 * 86400)
        number(s["settle"], "settle", 0, s["deadline"])
        need(s.get("settleFromQuorum", True) is True, "suite: settleFromQuorum")
        number(s["retries"], "retries", 0, 99)
        number(s.get("maxCheckpointAge", 1), "maxCheckpointAge", 1, 7 * 86400)
        need(3 * self.interval <= min(s["deadline"], s.get("maxCheckpointAge", 3600)), "checkpointInterval is too long for a suite")
        if self.rebuilders or s["rebuilders"] != []:
            need(set(words(s["rebuilders"], "rebuilders", name)) <= set(self.rebuilders), "suite: unknown rebuilder")
        m = max(1, len({self.rebuilders[r]["operator"] for r in s["rebuilders"]}))
        n = number(s["threshold"], "threshold", 1 if self.insecure else 2, m)
        need(2 * n > m or self.insecure, "suite: threshold is not more than half")
        need(number(s["maxDissent"], "maxDissent", 0, m - n) < n, "suite: maxDissent")
        need(s["minIsolation"] in ISOLATION[0 if self.insecure else 1:], "suite: minIsolation")
        self.suites[s["name"]] = s

    def approval_rule(self, rule: JSON) -> str:
        shape(rule, "rule for approvals", ["kind"], ["approvers", "threshold"])
        if "approvers" in rule:
            need(set(words(items(rule["approvers"], "approvers", 1, 64), "approvers", name)) <= set(self.people), "rule for approvals: unknown approver")
        keys, threshold = self.group(rule)
        number(threshold, "rule for approvals: threshold", 1 if self.insecure else 2, len(keys))
        return string(rule["kind"], "file|tag", "rule for approvals: kind")

    def group(self, rule: Object) -> tuple[list[Key], int]:
        """Returns who may approve under a rule, and how many must."""
        keys = [self.people[who] for who in rule["approvers"]] if "approvers" in rule else self.admins
        return keys, rule.get("threshold", self.k)

    def eligible(self, suite: str, kind: str) -> tuple[list[Key], int]:
        rules = [r for r in self.suites.get(suite, {}).get("approvals", []) if r["kind"] == kind]
        need(rules, f"suite {suite} has no rule for approvals of {kind}s")
        return self.group(rules[0])

    def index(self, x: JSON) -> str:
        shape(x, "index", ["format", "name", "publishers", "rule"],
              ["also", "architecture", "exemptNames", "keepExempted", "publishedAs", "relations", "unchecked", "validity"])
        need(x.get("relations", True) is True, "index: relations")
        need(x.get("keepExempted", True) is True, "index: keepExempted")
        need(x["rule"] in RULES, "index: rule")
        need(x.get("exemptNames", True) is True, "index: exemptNames")
        need(set(words(x["publishers"], "index: publishers", name)) <= set(self.publishers), "index: unknown publisher")
        if "also" in x:
            words(x["also"], "index: also", name)
        if "unchecked" in x:
            words(x["unchecked"], "index: unchecked", lambda s, what: string(text(s, what), PATTERN, what))
        number(x.get("validity", 1), "index: validity", 1, 366 * 86400)
        optional = {"architecture", "publishedAs", "relations", "unchecked", "validity"}
        need(optional & set(x) <= index_format(x["format"]).members, "index: a member that its format does not have")
        for member in {"architecture", "publishedAs"} & set(x):
            text(x[member], "index: " + member)
        return name(x["name"], "index")

    def role(self, role: str) -> dict[str, Object]:
        return {"coordinator": self.coordinators, "publisher": self.publishers, "rebuilder": self.rebuilders, "signer": self.signers}[role]

    def party(self, role: str, who: str) -> Key:
        need(who in self.role(role), f"{role} {who} is not in the policy")
        return cast(Key, self.role(role)[who]["key"])

    def has(self, role: str, key: Key) -> bool:
        """Returns whether the policy has a key in this role, under the same name."""
        return key.name in self.role(role) and self.party(role, key.name).vkey == key.vkey

    def follows(self, before: "Policy") -> bool:
        """Returns whether the policy names `before` as its predecessor."""
        return self.previous == before.digest and before.serial < self.serial

    def signed_by(self, admins: list[Key], k: int) -> None:
        n = len(self.envelope.signers(admins))
        need(n >= k, f"policy {self.serial}: signed by {n} of the {k} admins needed")

    def in_force(self, at: int) -> bool:
        return at < self.expires and at + GRACE >= self.issued

    def admit_index(self, request: Object) -> tuple[Object, list[Object]]:
        """Returns an index of a suite and its certificates, if this publisher may request it."""
        s = self.suites.get(request["suite"], {})
        found = [x for x in s.get("indexes", []) if x["name"] == request["index"]]
        need(found, f"index {request['index']} of suite {request['suite']} is not in the policy")
        need(request["publisher"] in found[0]["publishers"], f"publisher {request['publisher']} may not request the index")
        return found[0], [c for c in s["certificates"] if c.get("index") == request["index"]]

    def uses(self, fingerprint: str, use: str) -> int:
        """Returns how many certificate entries in the suites have this fingerprint and this use."""
        return sum(c["fingerprint"] == fingerprint and c["use"] == use for s in self.suites.values() for c in s["certificates"])

    def invited(self, suite: Object, architecture: str) -> list[Object]:
        return [r for who, r in self.rebuilders.items() if who in suite["rebuilders"] and architecture in r["architectures"]]

    def missing(self) -> list[str]:
        """Returns the protections that only an insecure policy may lack."""
        suites = self.suites.values()
        quorums = [(s["threshold"], len({self.rebuilders[r]["operator"] for r in s["rebuilders"]})) for s in suites]
        lacks = {
            "isolation of builds": any(s["minIsolation"] == "none" for s in suites),
            "a second operator": any(m == 1 for _, m in quorums),
            "agreement of most operators": any(2 * n <= m for n, m in quorums),
            "a second admin's signature": self.k == 1,
            "a second approver": any(r.get("threshold") == 1 for s in suites for r in s.get("approvals", [])),
        }
        return [protection for protection, lacking in lacks.items() if lacking]

    def admit(self, request: Object) -> Object:
        """Checks that the policy allows a request ("Admission"), except for the number of
        operators. Returns the suite."""
        need(request["publisher"] in self.publishers, f"publisher {request['publisher']} is not in the policy")
        need(request["suite"] in self.suites, f"suite {request['suite']} is not in the policy")
        p, s = self.publishers[request["publisher"]], self.suites[request["suite"]]
        need(request["suite"] in p["suites"], "the publisher may not request releases of the suite")
        need(any(request["source"] == x or x.endswith("*") and request["source"].startswith(x[:-1]) for x in p["sources"]),
             "the publisher may not request releases of the source")
        recipe = request["recipe"]
        need(recipe["backend"] in s["backends"], "the suite does not build with the back-end")
        need("confirmedBuilds" not in s or "claim" in request, "the suite signs only confirmed builds, and the request claims no files")
        tags.admit(s, request)
        derived.admit(s, self.suites.values(), recipe)
        if recipe["backend"] == "command" and "recipes" in s:
            need(recipe["parameters"].get("sha256") in s["recipes"], "the suite does not allow the executable")
        return s


class Witnesses:
    """The trusted witnesses, and how many of them must cosign."""

    def __init__(self, value: JSON) -> None:
        shape(value, "witnesses", ["keys", "quorum"])
        self.keys, self.operators = [], []
        for w in items(value["keys"], "witnesses", 1, 15):
            shape(w, "witness", ["key", "operator"], ["url"])
            if "url" in w:
                directory(string(w["url"], r"http[^?]*", "witness: url"), "witness: url")
            self.keys.append(Key(w["key"], COSIGNATURE, COSIGNATURE_MLDSA44))
            self.operators.append(name(w["operator"], "witness: operator"))
        self.quorum = number(value["quorum"], "witnesses: quorum", 1, len(self.keys))
        need(len({k.name for k in self.keys}) == len({k.raw for k in self.keys}) == len(self.keys), "a witness is listed twice")

    def unchecked(self) -> list[str]:
        """Returns the witnesses whose cosignatures the installed package cannot verify."""
        names = ", ".join(k.name for k in self.keys if k.public is None)
        return [f"not counted: cosignatures of {names}, whose type of key (ML-DSA-44) this version of the package cryptography cannot check"] if names else []

    def independent(self, log_operators: set[str]) -> bool:
        """Returns whether at least two operators besides the log's own must always cosign."""
        others = [o for o in self.operators if o not in log_operators]
        most = max((others.count(o) for o in others), default=0)
        return self.quorum > len(self.operators) - len(others) + most


def stolen(value: JSON) -> dict[bytes, int]:
    """Maps each stolen raw key to the first log entry at which the key no longer counts."""
    found = {}
    for s in items(value, "stolen", 1, 1024):
        shape(s, "stolen", ["key", "since"])
        found[Key(s["key"], ED25519, ECDSA, COSIGNATURE, COSIGNATURE_MLDSA44).raw] = number(s["since"], "stolen: since")
    need(len(found) == len(value), "a stolen key is listed twice")
    return found


def archives(value: JSON) -> list[str]:
    """Checks the archives that build environments are made from, and returns their names."""
    found = []
    for a in items(value, "archives", 1, 64):
        shape(a, "archive", ["format", "keys", "name", "release", "urls"], ["components", "snapshots", "with", *RECORDED])
        found.append(name(a["name"], "archive"))
        need(a["format"] != "rpm", "archive: a format that only an index has")
        need(("components" in a) == ("components" in index_format(a["format"]).members), "archive: components")
        for path in [a["release"], *(words(a["components"], "archive: components", text) if "components" in a else [])]:
            string(path, PATH, "archive: path")
        for member in {"keys", "snapshotKeys"} & set(a):
            words(a[member], f"archive: {member}", lambda k, what: string(k, r"[0-9A-F]{40}", what))
        need(len(words(a["urls"], "archive: urls", directory)) <= 16, "archive: urls")
        for member in {"buildinfo", "snapshots"} & set(a):
            directory(a[member], f"archive: {member}")
        need(a["format"] == "apt" or not RECORDED & set(a), "archive: a member that only apt has")
        need("snapshots" in a or not {"builtIn", "snapshotKeys"} & set(a), "archive: no snapshots")
        if "builtIn" in a:
            releases = words(a["builtIn"], "archive: builtIn", lambda r, what: string(text(r, what), PATH, what))
            need(len(releases) <= 8 and a["release"] not in releases, "archive: builtIn")
    need(len(set(found)) == len(found), "two archives of one name")
    for a in value:
        need("with" not in a or set(words(a["with"], "archive: with", name)) <= set(found) - {a["name"]}, "archive: with")
    return found


def directory(url: JSON, what: str) -> None:
    """Checks the URL of a directory, without the slash at its end."""
    plain = r"[!$-;=?-\[\]_a-z~]"
    string(url, rf"(?=.{{1,2047}}$)(https?://(?![^/]*[@?]){plain}+|file://(/{plain}*)?)(?<!/)", what)


def words(value: JSON, what: str, check: Callable[[JSON, str], object]) -> list[str]:
    for w in items(value, what, 1, 1024):
        check(w, what)
    need(len(set(value)) == len(value), f"{what}: something is listed twice")
    return cast(list[str], value)


def nkey(value: JSON) -> bytes:
    """Reads the Ed25519 key that a party uses to connect to NATS."""
    string(value, r"U[A-Z2-7]{55}", "nats")
    raw = base64.b32decode(value)
    need(raw[0] == 20 << 3 and int.from_bytes(raw[33:], "little") == binascii.crc_hqx(raw[:33], 0), "nats: mistyped")
    return raw[1:33]

"""Reads the statements about a file or Git tag that is signed by approval
(docs/spec/envelope-and-statements.md)."""

import hashlib
import re

from forms import CONTROL, JSON, Object, Refused, digest, items, moment, name, need, number, printable, sha256, shape, string, text
from keys import SPEC, Envelope
from statements import ARTIFACT_NAME, same, subject


TAG = re.compile(r"object (?:[0-9a-f]{40}|[0-9a-f]{64})\ntype commit\ntag (?P<name>.*)\n"
                 r"tagger (?P<tagger>[^<>\n]+) <(?P<address>[^<>\n]+)> (?P<time>[1-9][0-9]{0,9}) [+-](?:0[0-9]|1[0-4])[0-5][0-9]\n"
                 r"\n(?P<message>(?s:.*))\n")
NO_TAG_NAME = re.compile(r"[~^:?*\[\\]|\.\.|@\{|^-|\.$|(^|/)(\.|/|$)|\.lock(/|$)")  # git-check-ref-format(1)


def read_tag(value: JSON) -> str:
    """Checks the text of a tag without its signature, and returns the tag's name."""
    tag = TAG.fullmatch(value) if isinstance(value, str) and len(value.encode()) <= 16 << 10 else None
    if not tag:
        raise Refused("tag: not the text of an annotated tag of a commit")
    need(not NO_TAG_NAME.search(text(tag["name"], "tag: name")), "tag: git does not allow its name")
    for part in (tag["tagger"], tag["address"]):
        need(printable(part, "tag: tagger", 128) == part.strip(" "), "tag: tagger with outer spaces")
    number(int(tag["time"]), "tag: time", 1, 2**32 - 1)
    for line in tag["message"].split("\n"):
        string(line.replace("\t", " "), f"[^{CONTROL}]*", "tag: message")
        need(not line.startswith("-----BEGIN "), "tag: git could take a line of its message for a signature")
    return tag["name"]


def read_approval(envelope: Envelope) -> Object:
    p, subjects = envelope.statement(SPEC + "signing-approval/v1")
    is_tag = isinstance(p, dict) and p.get("kind") == "tag"
    shape(p, "approval", ["at", "kind", "log", "reason", "size", "suite", "until", *(["source", "text"] if is_tag else [])])
    need(is_tag or p["kind"] == "file", "approval: kind")
    string(p["log"], r"[!-~]{1,253}", "approval: log")
    name(p["suite"], "approval: suite")
    need(printable(p["reason"], "approval: reason", 512), "approval: no reason")
    at, until = moment(p["at"]), moment(p["until"])
    need(at < until <= at + 30 * 86400, "approval: it must end later, by at most 30 days")
    about = shape(items(subjects, "approval: subject", 1, 1)[0], "approval: subject", ["digest", "name"])
    both = shape(about["digest"], "approval: subject", ["sha256", "sha512"])
    file = (number(p["size"], "approval: size"), digest(both["sha256"]), digest(both["sha512"], size=128))
    if is_tag:
        text(p["source"], "approval: source")
        need(read_tag(p["text"]) == about["name"], "approval: the name is not the tag's")
        raw = p["text"].encode()
        need(file == (len(raw), sha256(raw), hashlib.sha512(raw).hexdigest()), "approval: size or digests do not match the tag")
    else:
        string(about["name"], ARTIFACT_NAME, "approval: name")
    return {**p, "at": at, "until": until, "name": about["name"], "file": file}


def read_approved_decision(envelope: Envelope) -> Object:
    what = "approved decision"
    p, subjects = envelope.statement(SPEC + "approved-decision/v1")
    shape(p, what, ["approval", "approvers", "certificate", "decided", "eligible", "ground", "policy", "policySerial", "signer", "threshold"])
    name(p["signer"], f"{what}: signer")
    string(p["certificate"], r"[0-9A-F]{40}", f"{what}: certificate")
    digest(p["policy"], f"{what}: policy")
    number(p["policySerial"], f"{what}: policy", 1)
    need(p["ground"] == "approval", f"{what}: ground")
    signed = Envelope(p["approval"], "approval")
    approval, decided = read_approval(signed), moment(p["decided"])
    same(subjects, subject("approval", signed.digest), what)
    need(decided < approval["until"], "the approval had ended when it was decided")
    least, most = number(p["threshold"], f"{what}: threshold", 1), min(number(p["eligible"], f"{what}: eligible"), len(signed.signatures))
    names = [name(who, f"{what}: approver") for who in items(p["approvers"], f"{what}: approvers", least, most)]
    need(names == sorted(set(names)), f"{what}: approvers not sorted, or listed twice")
    return {
        **p, "approval": approval, "envelope": signed, "decided": decided, "digest": envelope.digest,
        "agreed": [(approval["name"], *approval["file"][1:])], "sentence": f"approved by {len(names)} of {p['eligible']}, not rebuilt",
    }

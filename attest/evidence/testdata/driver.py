"""Asks examples/python what it makes of documents: one question a line on
standard input, one answer a line on standard output."""

import base64
import io
import json
import sys
import traceback

sys.path.insert(0, sys.argv[1])

import agreement
import approval
import forms
import keys
import policy
import statements
import verify


def envelope(payload, kind=keys.STATEMENT):
    return keys.Envelope({"payload": forms.b64(payload), "payloadType": kind, "signatures": [{"sig": "AA=="}]}, "document")


def evidence(data, question):
    found = verify.read_evidence(data, verify.read_trust(base64.b64decode(question["trust"])), question.get("acceptApproved", False))
    if question.get("file"):
        verify.check(found, question["name"], io.BytesIO(base64.b64decode(question["file"])), question.get("tag", False))
    if not isinstance(found, verify.Evidence):
        return {"Summary": found.summary(), "Caveats": found.caveats()}
    return {"Caveats": found.caveats()}


def evaluate(data, question):
    """The case that a JSON object describes."""
    case = json.loads(data)
    raw = {member: base64.b64decode(case[member]) for member in ("policy", "request", "opening")}
    opening = envelope(raw["opening"])
    agreed, n, m, listed, reproduced, _ = agreement.evaluate(
        policy.Policy(envelope(raw["policy"], keys.POLICY)), statements.read_request(envelope(raw["request"])),
        statements.read_opening(opening), opening.digest, agreement.claimed_sets(case.get("claim"), case["artifacts"]), case["votes"], case["at"], case["since"])
    return {"Set": agreed, "Threshold": n, "Operators": m, "Accepted": listed, "Reproduced": reproduced}


READERS = {
    "evaluate": evaluate,
    "evidence": evidence,
    "trust": lambda data, _: verify.read_trust(data),
    "policy": lambda data, _: policy.Policy(envelope(data, keys.POLICY)),
    "request": lambda data, _: statements.read_request(envelope(data)),
    "opening": lambda data, _: statements.read_opening(envelope(data)),
    "rebuild": lambda data, _: statements.read_rebuild(envelope(data)),
    "decision": lambda data, _: statements.read_decision(envelope(data)),
    "index request": lambda data, _: statements.read_index_request(envelope(data)),
    "index decision": lambda data, _: statements.read_index_decision(envelope(data)),
    "approval": lambda data, _: approval.read_approval(envelope(data)),
    "approved decision": lambda data, _: approval.read_approved_decision(envelope(data)),
    "tag": lambda data, _: approval.read_tag(data.decode()),
    "artifacts": lambda data, _: statements.read_artifacts(forms.parse(data, 512 << 10)),
}

for line in sys.stdin:
    question = json.loads(line)
    answer = {}
    try:
        answer["Verdict"] = READERS[question["what"]](base64.b64decode(question["data"]), question)
    except forms.Refused as e:
        answer["Refused"] = str(e)
    except Exception:
        answer["Refused"] = answer["Failed"] = traceback.format_exc()
    print(json.dumps(answer, default=lambda _: None), flush=True)

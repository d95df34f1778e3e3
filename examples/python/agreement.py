"""Decides whether votes agree (docs/spec/policy.md, "Evaluation")."""

from __future__ import annotations

import copy
from typing import TypedDict

from forms import Object, canonical, need, sha256, stamp
from policy import GRACE, Policy
from statements import ISOLATION


class Standing(TypedDict):
    """The state of an operator's votes."""

    sets: set[str]  # the artifact sets that its rebuilders built
    valid: set[str]  # the sets built by its rebuilders whose keys are valid
    able: bool  # it has a rebuilder with a valid key
    open: bool  # a rebuilder with a valid key has not answered yet


def claimed_sets(claim: Object | None, artifacts: list[Object]) -> set[str] | None:
    """Returns the digests of the artifact sets that do not contradict the publisher's claim. These are the claimed set,
    and the set of the given artifacts if they include all claimed files. Without a claim it returns None."""
    if claim is None:
        return None
    built = {a["name"]: a for a in artifacts}
    partial = "files" in claim and all(built.get(f["name"]) == f for f in claim["files"])
    return {claim["set"], sha256(canonical(artifacts))} if partial else {claim["set"]}


def backdated(rules: Policy, own: Policy, suite: str) -> Policy:
    """Returns a copy of the policy `rules` that has the dates, deadline and retries of the release's own policy. Its
    settle time is 0, so the evaluation does not wait for missing votes."""
    then, times = copy.copy(rules), own.suites[suite]
    then.issued, then.expires = own.issued, own.expires
    then.suites = {suite: {**rules.suites[suite], "deadline": times["deadline"], "retries": times["retries"], "settle": 0}}
    then.rebuilders = {who: dict(r) for who, r in rules.rebuilders.items()}
    for who in then.rebuilders.keys() & own.rebuilders.keys():
        r, was = then.rebuilders[who], own.rebuilders[who]
        r["validFrom"], r["validUntil"] = was["validFrom"], min(was["validUntil"], r["validUntil"])
    return then


def settled(suite: Object, opening: Object, finished: list[int]) -> int:
    """Returns when the settle time of rule 12 ends. `finished` contains the time of each agreeing operator's earliest
    vote."""
    after_opening: int = opening["opened"] + suite["settle"]
    if "settleFromQuorum" not in suite or suite["settle"] == 0:
        return after_opening
    after_quorum: int = min(sorted(finished)[suite["threshold"] - 1] + suite["settle"], opening["deadline"])
    return max(after_opening, after_quorum)


def evaluate(
    policy: Policy, request: Object, opening: Object, release: str, claimed: set[str] | None, votes: list[Object], at: int, since: int,
) -> tuple[str | None, int, int, list[str], bool, set[str]]:
    """Applies rules 1 to 13 of "Evaluation". If the votes do not agree, it raises Refused.
    Otherwise it returns the agreed set, the threshold, the number of invited operators, the accepted statements,
    whether the decision must name SLSA_BUILD_REPRODUCED, and the operators that agree.

    `claimed` is the result of claimed_sets. `at` is the time of the decision. The keys must have been valid from the
    time `since`. That is the time of the opening, or an earlier time under rule 14."""
    suite = policy.admit(request)
    need(opening["attempt"] <= suite["retries"] + 1, "more attempts than the policy allows")  # rule 5
    need(opening["deadline"] <= opening["opened"] + suite["deadline"], "the deadline is later than the suite allows")
    need(policy.in_force(opening["opened"]), "the policy was not in force at the opening")

    seats = {r["key"].name: r for r in policy.invited(suite, request["architecture"])}
    standing: dict[str, Standing] = {r["operator"]: {"sets": set(), "valid": set(), "able": False, "open": False} for r in seats.values()}
    accepted, answered = [], set()
    lapsed = {who for who, r in seats.items() if at >= r["validUntil"] or r["validFrom"] > since}
    for v in votes:  # rules 1 and 2
        r = seats.get(v["rebuilder"])
        if v["release"] != release or r is None or r["validFrom"] > since or r["validUntil"] <= opening["opened"]:
            continue
        isolated = ISOLATION.index(v["isolation"]) >= ISOLATION.index(suite["minIsolation"])
        if v["built"] and not (isolated and (v["isolation"] != "none" or policy.insecure)):
            continue
        if not v["built"] and v["rebuilder"] in lapsed:
            continue
        accepted.append(v)
        answered.add(v["rebuilder"])
        if v["built"]:
            o = standing[r["operator"]]
            o["sets"].add(v["set"])
            if v["rebuilder"] not in lapsed:
                o["valid"].add(v["set"])
    for who, r in seats.items():
        if who not in lapsed:
            standing[r["operator"]]["able"] = True
            standing[r["operator"]]["open"] |= who not in answered

    stand = [next(iter(o["sets"])) for o in standing.values() if o["valid"] and len(o["sets"]) == 1]  # rule 3
    fitting = [s for s in stand if claimed is None or s in claimed]
    a = max((fitting.count(s) for s in fitting), default=0)
    leaders = {s for s in fitting if fitting.count(s) == a}
    candidate = leaders.pop() if len(leaders) == 1 else None
    d = sum(len(o["sets"]) > 1 or len(o["sets"]) == 1 and o["sets"] != {candidate} for o in standing.values())
    out = sum(not o["valid"] and o["able"] and o["open"] and o["sets"] <= {candidate} for o in standing.values())

    n, most = suite["threshold"], suite["maxDissent"]
    need(a >= n, f"the votes do not agree: {a} of {len(standing)} operators, {n} needed")
    need(opening["opened"] <= at < policy.expires and at <= opening["deadline"] + GRACE,
         f"at {stamp(at)} the release is not opened yet or has expired")
    need(d <= most, f"the votes do not agree: {d} dissent, {most} allowed")
    agreeing = {operator for operator, o in standing.items() if o["valid"] and o["sets"] == {candidate}}
    valid = [v for v in accepted if v["built"] and v["rebuilder"] not in lapsed]
    finished = [min(v["finished"] for v in valid if seats[v["rebuilder"]]["operator"] == operator) for operator in agreeing]
    need(out + d <= most or at >= settled(suite, opening, finished), "the votes do not agree yet: others may answer")

    listed = []
    by_time = "settleFromQuorum" in suite
    count: dict[str, int] = {}
    for v in sorted(accepted, key=lambda v: (not v["built"], v["finished"] if by_time and v["built"] else 0, v["statement"])):
        count[v["rebuilder"]] = count.get(v["rebuilder"], 0)
        if count[v["rebuilder"]] < 8 and not (v["rebuilder"] in lapsed and v["set"] == candidate):
            count[v["rebuilder"]] += 1
            listed.append(v["statement"])
    return candidate, n, len(standing), sorted(listed), policy.slsa_properties and a >= 2, agreeing

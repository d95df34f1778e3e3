"""Values that rebuilders derive from built files, and include in their votes (docs/spec/derived-values.md)."""

from collections.abc import Iterable

from forms import Object, need


# Each derivation, with the kind of the signatures over its value. The empty name stands for a plain file.
SIGNED_AS = {"": "detached-binary", "authenticode": "authenticode", "relations": None, "rpm-header": "detached-binary"}
# The field that a suite must have before an artifact set may contain such a value.
SWITCHES = {"authenticode": "secureBoot", "rpm-header": "rpmHeaders"}


def derivation(name: str) -> str:
    """Returns the derivation in an artifact's name, such as "authenticode", or "" for a plain file."""
    return name.partition("/")[2]


def files(artifacts: list[Object]) -> list[Object]:
    return [a for a in artifacts if not derivation(a["name"])]


def allowed(suite: Object, suites: Iterable[Object]) -> set[str]:
    """Returns the derivations that a request for this suite may ask for. `suites` are all suites of the policy."""
    found = {d for d, member in SWITCHES.items() if member in suite}
    if any("relations" in x and suite["name"] in [s["name"], *x.get("also", [])] for s in suites for x in s.get("indexes", [])):
        found.add("relations")
    return found


def admit(suite: Object, suites: Iterable[Object], recipe: Object) -> None:
    if "derive" in recipe["parameters"]:
        asked = recipe["parameters"]["derive"].split(" ")
        need(asked == sorted(set(asked)), "recipe: derivations not sorted, or listed twice")
        need(set(asked) <= allowed(suite, suites), "the recipe asks to derive a value that the suite has no use for")


def check_set(suite: Object, artifacts: list[Object]) -> None:
    """Refuses a value that would be signed in a way that the suite does not allow."""
    for a in artifacts:
        member = SWITCHES.get(derivation(a["name"]))
        need(member is None or member in suite, f"the derived value {a['name']} requires {member} in the suite")

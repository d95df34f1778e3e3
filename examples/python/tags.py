"""The rules of a suite for releases from Git: tag keys and images (docs/reference/policy.md, "Git tags")."""

import re
from collections.abc import Callable

from forms import JSON, Object, items, need, shape, string, unbase64


LABEL, PART = r"[a-z0-9]+(-+[a-z0-9]+)*", r"[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*"
IMAGE = (rf"(?=.{{1,384}}$)(localhost|{LABEL}(\.{LABEL})+|\[[0-9a-f:]+\])(:[0-9]{{1,5}})?(/{PART})+"
         r"(:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?@sha256:[0-9a-f]{64}")
SOURCES = r"(?=[!-~]{1,128}$)[^*]*\*?"


def check(suite: Object) -> None:
    """Checks the fields images, signedTagsOnly and tags of a suite."""
    need("git" in suite["backends"] or not {"images", "signedTagsOnly", "tags"} & set(suite), "suite: tags and images require the back-end git")
    need(suite.get("signedTagsOnly", True) is True, "suite: signedTagsOnly")
    images = [string(image, IMAGE, "image") for image in items(suite.get("images", []), "images", 0, 1024)]
    need(len(set(images)) == len(images), "an image is listed twice")
    patterns = []
    for rule in items(suite.get("tags", []), "tags", 0, 1024):
        shape(rule, "tag rule", ["keys", "source"])
        patterns.append(normal(string(rule["source"], SOURCES, "tag rule: source")))
        for key in items(rule["keys"], "tag rule: keys", 1, 64):
            check_key(key)
            need(rule["keys"].count(key) == 1, "a tag key is listed twice")
    need(len(set(patterns)) == len(patterns), "two tag rules are for the same sources")


def check_key(key: JSON) -> None:
    need(len(shape(key, "tag key", [], ["openpgp", "ssh"])) == 1, "tag key: expected either openpgp or ssh")
    if "openpgp" in key:
        unbase64(key["openpgp"], "tag key", 1, 32 << 10)
        return
    kind, blob = string(key["ssh"], r"(?=.{1,3072}$)[!-~]{1,128} [!-~]+", "tag key").split(" ")
    need(unbase64(blob, "tag key").startswith(len(kind).to_bytes(4, "big") + kind.encode()), "tag key: it is not of the type that it names")


def normal(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name.lower())


def matches(pattern: str, name: str) -> bool:
    return name.startswith(pattern[:-1]) if pattern.endswith("*") else name == pattern


def reserves(pattern: str, name: str) -> bool:
    return matches(pattern, name) if pattern.endswith("*") else bool(re.match(re.escape(pattern) + r"(-v?[0-9]|$)", name))


def keys_of(suite: Object, name: str, covers: Callable[[str, str], bool] = matches) -> list[Object]:
    """Returns the keys of the narrowest rule that covers a name, or an empty list."""
    rules = [r for r in suite.get("tags", []) if covers(normal(r["source"]), normal(name))]
    rules.sort(key=lambda r: (not r["source"].endswith("*"), len(normal(r["source"]))))
    return list(rules[-1]["keys"]) if rules else []


def among(keys: list[Object], others: list[Object]) -> bool:
    """Returns whether `keys` is not empty and all its keys are in `others`."""
    return bool(keys) and all(key in others for key in keys)


def admit(suite: Object, request: Object) -> None:
    recipe = request["recipe"]
    need("signedTagsOnly" not in suite or bool(keys_of(suite, request["source"])), "the suite has no tag key for the source")
    if recipe["backend"] != "git":
        need(not keys_of(suite, request["source"]), "the suite releases the source only from a signed Git tag")
    elif image := recipe["parameters"].get("image"):
        need(image in suite.get("images", []), "the suite does not allow the image")


def split_name(name: str) -> tuple[str, str]:
    """Returns the source of a qualified name, or "", and the short name (docs/spec/git-backend.md, "Names")."""
    parts = re.fullmatch(r"([\w.+-]+)@[\w.+~-]+@[\w-]+@([A-Za-z0-9].*)", name, re.ASCII)
    return (parts[1], parts[2]) if parts else ("", name)


def check_file_name(suite: Object, source: str, file_name: str) -> None:
    """Checks that no tag rule reserves the name of a file for other sources."""
    owner, file_name = split_name(file_name)
    need(owner in ("", source), f"the file name {file_name} is qualified for another source")
    common = bool(owner) and not re.search(r"[0-9]\.[0-9]|-v?[0-9]+\.", file_name)
    owners = keys_of(suite, file_name, lambda pattern, name: reserves(pattern, name) and not (common and pattern == "*"))
    need(not owners or among(keys_of(suite, source), owners), f"the file name {file_name} is reserved by a tag rule")


def checked(suite: Object, request: Object) -> str:
    """Describes a release from Git: what the rebuilders have checked, and what only the publisher claims."""
    commit, tag, repository, image = (request["recipe"]["parameters"].get(p, "") for p in ("commit", "tag", "repository", "image"))
    subdirectory = request["recipe"]["parameters"].get("subdirectory")
    part = f"the subdirectory {subdirectory} of " if subdirectory else ""
    built = f"the rebuilders built {part}commit {commit}" + (f" in the image {image}" if image else "")
    if not keys_of(suite, request["source"]):
        return f"{built}; the publisher says that it is tag {tag} of {repository}"
    return f"{built}, and checked that its tag {tag} is signed by a key that the policy names; the publisher says that it is from {repository}"

package scaffold

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// maxMembers limits how many member patterns of a workspace are tried. A workspace is a
// Cargo or npm project that consists of several packages, its members.
const maxMembers = 1024

// members returns the paths of the manifests in the directories that match a workspace's
// patterns. manifest is a file name such as Cargo.toml. It omits the manifest at the top.
func (t *tree) members(patterns []string, manifest string) []string {
	if len(patterns) == 0 {
		return nil
	}
	patterns = patterns[:min(len(patterns), maxMembers)]
	return slices.DeleteFunc(t.find(manifest), func(file string) bool { return file == manifest || !matchesAny(patterns, path.Dir(file)) })
}

// member is a package of a workspace.
type member interface {
	identity() (name, version string)
}

// releasedTogether returns the workspace's main member, followed by the other members with
// the same version. It adds a warning about the rest to d. The main member is the best
// match for the tag's version and then for the project's name. The slice all, which lists
// the members, gets reordered and must not be empty.
func releasedTogether[M member](t *tree, d *draft, all []M) []M {
	rank := func(m M) (points int) {
		name, version := m.identity()
		if version != "" && version == t.Version {
			points += 2
		}
		if path.Base(name) == t.Name {
			points++
		}
		return points
	}
	slices.SortStableFunc(all, func(a, b M) int { return rank(b) - rank(a) })
	_, mainVersion := all[0].identity()
	var together []M
	var others []string
	for _, m := range all {
		if name, version := m.identity(); version == mainVersion {
			together = append(together, m)
		} else {
			others = append(others, name)
		}
	}
	if others != nil {
		d.omitf("packages with versions of their own are left out: %s", words.And(others))
	}
	return together
}

// isPlaceholder reports whether version looks like a value that is replaced when the
// project is published.
func isPlaceholder(version string) bool {
	return version == "" || strings.HasPrefix(version, "0.0.0") || strings.HasSuffix(version, "-development")
}

// checkNoMember returns an error if the project is a subdirectory that seems to be a member
// of a workspace at the top of the repository. manifest and lock are file names, such as
// Cargo.toml and Cargo.lock. A build file drafted for the subdirectory would miss the
// workspace's lock file and the inherited settings.
func (t *tree) checkNoMember(manifest, lock string) error {
	if t.subdirectory == "" || !t.has(manifest) || t.has(lock) {
		return nil
	}
	top := &tree{Source: Source{Tree: t.top}}
	if !strings.Contains(top.text(manifest), "workspace") {
		return nil
	}
	return failure.Advise(fmt.Errorf("%q seems to be a member of the workspace at the top of the repository", t.subdirectory),
		"run reprosign build --init there")
}

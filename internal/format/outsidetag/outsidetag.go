// Package outsidetag describes the inputs that a build from Git uses besides the files of
// its tag. It reads only the recipe, so that a dashboard needs no Git parser.
package outsidetag

import (
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/words"
)

// packName matches the name of a Git pack file with a commit or its history, as
// gitsource.IsPackName does. No other input may have such a name.
var packName = regexp.MustCompile(`\A([0-9a-f]{40}|[0-9a-f]{64})(\.history)?\.pack\z`)

// Outside is a human-readable description of the inputs that a build uses besides the files
// of its tag. The strings come from the publisher, and have no control characters.
type Outside struct {
	// Files names the additional files that the project's build file (.reprosign.yaml)
	// lists, such as "1 file that is not in the tag: NAME from URL". It is empty if there
	// are none. The list is never shortened, so that no file can hide behind the others.
	Files string `json:"files,omitzero"`
	// Dependencies names the build environment, the Go toolchain, the submodules, and the
	// downloads that lock files list.
	Dependencies string `json:"dependencies"`
}

// Of returns the inputs of r that are outside its Git tag, or nil if r does not build from
// Git. The recipe is enough, because rebuilders vote only if it has exactly the inputs that
// the tag's build file names.
func Of(r attest.Recipe) *Outside {
	from, ok := r.Git()
	if !ok {
		return nil
	}
	var files, used []string
	submodules := 0
	for _, s := range r.Sources {
		switch {
		case s.Name == buildenv.SourceName:
			used = append(used, "a fixed list of distribution packages")
		case !packName.MatchString(s.Name):
			files = append(files, describeInput(s))
		case isSubmodulePack(s.Name, from.Commit):
			submodules++
		}
	}
	switch {
	case from.Image != "":
		used = append(used, "a container image")
	case used == nil:
		used = append(used, "the tools on each rebuilder's machine")
	}
	if toolchain := r.Parameters["go"]; toolchain != "" {
		used = append(used, "the toolchain "+toolchain)
	}
	if submodules > 0 {
		used = append(used, words.Count(submodules, "submodule"))
	}
	// The recipe does not show whether the tag has lock files, so always mention them.
	used = append(used, "any downloads that the tag's lock files list")
	o := &Outside{Dependencies: words.Plain(words.And(used))}
	switch {
	case len(files) == 1:
		o.Files = words.Plain("1 file that is not in the tag: " + files[0])
	case len(files) > 1:
		o.Files = words.Plain(words.Count(len(files), "file") + " that are not in the tag: " + strings.Join(files, ", "))
	}
	return o
}

func describeInput(s attest.Source) string {
	if len(s.URLs) == 0 {
		return s.Name
	}
	return s.Name + " from " + words.Or(s.URLs)
}

// isSubmodulePack reports whether the pack called name holds a submodule: it is neither a
// history pack nor the pack of the tagged commit.
func isSubmodulePack(name, tagged string) bool {
	return !strings.HasSuffix(name, ".history.pack") && name != tagged+".pack"
}

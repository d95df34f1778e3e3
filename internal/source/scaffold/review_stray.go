package scaffold

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/project"
)

var (
	buildFileLike = regexp.MustCompile(`(?i)\A[._]?repro[-_]?sign(rc|[-.]build)?(\.(ya?ml|toml|json|conf|cfg|txt))*\s*\z`)
	// buildSetting matches a setting of a build file. It distinguishes a build file from a
	// client configuration, a recipe or a CI job with a similar name.
	buildSetting = regexp.MustCompile(`(?m)^(\{?\s*")?(command|outputs|packages|locks|tarball|python|go|image)"?\s*[:=]`)
)

// strayBuildFiles looks for a misnamed, misplaced or uncommitted build file
// (.reprosign.yaml), for a commit that has none. checkout is the user's working directory,
// or empty.
func strayBuildFiles(commit *tree, checkout string) []Finding {
	file := strayBuildFile(commit)
	// The checkout's symlinks may lead anywhere, so it is read through an os.Root. If it is
	// empty or cannot be opened, only the commit is searched.
	if root, err := os.OpenRoot(checkout); err == nil {
		defer root.Close()
		working := &tree{Source: Source{Tree: root.FS()}}
		if working.has(project.FileName) {
			return []Finding{{
				Text:   project.FileName + " is not used: the checkout has it, but the tag does not",
				Advice: "commit it (with git add --force if git ignores it), and tag that commit",
			}}
		}
		file = cmp.Or(file, strayBuildFile(working))
	}
	if file == "" {
		return nil
	}
	return []Finding{{
		Text:   file + " is not used as the build file",
		Advice: "the build file is " + project.FileName + ", in YAML, at the top of the project: rename it, and commit",
	}}
}

// strayBuildFile returns the first file at the top of t, or one directory below it, that
// seems to be meant as the build file, or "".
func strayBuildFile(t *tree) string {
	for _, dir := range append([]string{"."}, t.list(".", "*")...) {
		// A named pipe must not be opened, nor a large directory be listed for each link to it.
		if info, err := fs.Lstat(t.Tree, dir); err != nil || !info.IsDir() || slices.Contains(t.Submodules, dir) {
			continue
		}
		for _, file := range t.list(dir, "*") {
			name := path.Base(file)
			// A candidate has a name like reprosign.yml, or is a YAML file in .reprosign/. It must
			// also contain a setting, unless its path differs from the right one only in case.
			hasSimilarName := buildFileLike.MatchString(name) && path.Ext(name) != "" || dir == ".reprosign" && matchesAny([]string{"*.y*ml"}, name)
			if hasSimilarName && (strings.EqualFold(file, project.FileName) || buildSetting.MatchString(t.text(file))) {
				return file
			}
		}
	}
	return ""
}

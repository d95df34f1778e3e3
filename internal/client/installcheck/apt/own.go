package apt

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// ownFiles are the package files that the user has named on the command line, as in apt
// install ./FILE. They need no evidence. The hook recognizes them by their content, because
// apt downloads a repository's copy of a named file if there is one.
type ownFiles struct {
	digests map[attest.Digest]bool
	lists   [][]byte // .changes files, and lists of --with-source
}

// readOwnFiles reads the package files and lists that apt's command line or --with-source
// names. Relative paths work because the hook runs in apt's working directory. Unreadable
// files are skipped.
func readOwnFiles(p *plan) ownFiles {
	own := ownFiles{digests: map[attest.Digest]bool{}}
	// apt passes only the start of its command line to the hook, and other programs pass nothing. So the hook
	// also reads the command line from /proc.
	args := slices.Concat(p.command, findCaller().args)
	slices.Sort(args)
	for _, word := range slices.Compact(args) {
		// apt treats any other argument as the name of a package.
		if strings.HasPrefix(word, "/") || strings.HasPrefix(word, ".") {
			own.add(word, filepath.Ext(word) == ".changes")
		}
	}
	for _, s := range p.settings {
		if strings.EqualFold(s.name, "APT::Sources::With::") {
			own.add(s.value, !isPackageFile(s.value))
		}
	}
	return own
}

func isPackageFile(path string) bool {
	return slices.Contains([]string{".deb", ".ddeb", ".udeb"}, filepath.Ext(path))
}

func (o *ownFiles) add(path string, isList bool) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return
	}
	switch {
	case isList:
		if list, err := userfile.ReadFile(path, repoindex.MaxList); err == nil {
			o.lists = append(o.lists, list)
		}
	case isPackageFile(path):
		if digest, _, err := osfile.Digest(path); err == nil {
			o.digests[digest] = true
		}
	}
}

// has reports whether the user has named a package file with this SHA-256, or a list that
// contains the digest.
func (o *ownFiles) has(file attest.Digest) bool {
	mentions := func(list []byte) bool { return bytes.Contains(list, []byte(file.String())) }
	return o.digests[file] || slices.ContainsFunc(o.lists, mentions)
}

package signindex

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// maxExplained is the maximum number of problems in one list that get a detailed
// explanation.
const maxExplained = 10

// explainRelations appends the names of the differing fields to the first maxExplained
// problems of kind [verdict.OtherRelations]. Such a problem means that the relations
// (Depends and similar fields) in an index entry differ from those in the package. The
// signer cannot name the fields, because it knows only a digest of them. A problem stays
// unchanged if its package is not on this machine.
func (x *Index) explainRelations(problems verdict.Problems) {
	wanted := map[int]bool{} // positions in problems
	for i, p := range problems {
		if p.Kind == verdict.OtherRelations && len(wanted) < maxExplained {
			wanted[i] = true
		}
	}
	if len(wanted) == 0 {
		return
	}
	_ = x.Packages(func(e repoindex.Entry) error { // The explanation is optional, so errors are ignored.
		i := problems.Index(e.File)
		if !wanted[i] || e.Irregular != "" { // An irregular file name may point outside the repository.
			return nil
		}
		if inPackage, err := x.relationsOf(e); err == nil && string(inPackage) != e.Relations {
			fields := differingFields(string(inPackage), e.Relations)
			problems[i].Why += " (" + strings.Join(fields, ", ") + ")"
			delete(wanted, i)
		}
		return nil
	})
}

// relationsOf reads the relations from the package file of e. It looks for e.File in the
// directory of the index, and then in each parent directory.
func (x *Index) relationsOf(e repoindex.Entry) ([]byte, error) {
	dir, err := filepath.Abs(x.Path)
	if err != nil {
		return nil, err
	}
	for found := false; !found; {
		if dir == filepath.Dir(dir) {
			return nil, os.ErrNotExist
		}
		dir = filepath.Dir(dir)
		found, _ = FileMatches(filepath.Join(dir, e.File), bus.RepositoryFile{SHA256: e.SHA256, Size: e.Size})
	}
	f, err := os.Open(filepath.Join(dir, e.File))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return packaging.Relations(f, e.Size, x.Format.PackageKind)
}

// differingFields returns the sorted names of the fields that differ between a and b, which
// are relations in the form "Name: value".
func differingFields(a, b string) (names []string) {
	// fields maps a field's name to its lines in a and in b. An indented line continues a
	// field.
	fields := map[string][2][]string{}
	for i, text := range [...]string{a, b} {
		name := ""
		for line := range strings.Lines(text) {
			if line[0] != ' ' && line[0] != '\t' {
				name, _, _ = strings.Cut(line, ":")
			}
			lines := fields[name]
			lines[i] = append(lines[i], line)
			fields[name] = lines
		}
	}
	for name, lines := range fields {
		if !slices.Equal(lines[0], lines[1]) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

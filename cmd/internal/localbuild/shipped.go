package localbuild

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/archivediff"
	"github.com/reprosign/reprosign/internal/publisher"
)

// Shipped is a file of [Options.Compare], and how it differs from the built file.
type Shipped struct {
	Path   string
	SHA256 attest.Digest
	// Built is the name of the file that it is compared with. It is empty if the build made none.
	Built string
	Same  bool
	Lines []string // what differs
}

// ShippedDiffer counts the files of [Options.Compare] that the build did not reproduce.
func (r *Result) ShippedDiffer() (n int) {
	for _, s := range r.Shipped {
		if !s.Same {
			n++
		}
	}
	return n
}

// hashShipped refuses files that cannot be read, before the time for two builds is spent.
func hashShipped(patterns []string) ([]Shipped, error) {
	paths, err := publisher.ExpandFiles("--compare", patterns)
	if err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	var all []Shipped
	for _, path := range paths {
		if userfile.IsPiped(path) {
			return nil, failure.Usagef("--compare finds the built file by its name; name a file, not a pipe")
		}
		digest, err := userfile.Digest(path)
		if err != nil {
			return nil, failure.Usagef("--compare: %w", err)
		}
		all = append(all, Shipped{Path: path, SHA256: digest})
	}
	return all, nil
}

// compareShipped compares each file with its counterpart among the built files in dir.
func compareShipped(ctx context.Context, shipped []Shipped, built attest.Artifacts, dir string) []Shipped {
	shipped = slices.Clone(shipped)
	for i := range shipped {
		s := &shipped[i]
		a, found := counterpart(filepath.Base(s.Path), built)
		if !found {
			continue
		}
		s.Built = a.Name
		s.Same = a.SHA256 == s.SHA256
		if !s.Same {
			s.Lines = archivediff.Describe(archivediff.CompareFiles(ctx, s.Path, filepath.Join(dir, a.Name)))
		}
	}
	return shipped
}

var versionInName = regexp.MustCompile(`\d+(\.\d+)+`)

// counterpart returns the built file of a name, or else the only file whose name differs just in
// the version: a maintainer's last release is older than the checkout.
func counterpart(name string, built attest.Artifacts) (_ attest.Artifact, found bool) {
	var similar attest.Artifacts
	for _, a := range built {
		if a.Name == name {
			return a, true
		}
		if versionInName.ReplaceAllString(a.Name, "0") == versionInName.ReplaceAllString(name, "0") {
			similar = append(similar, a)
		}
	}
	if len(similar) != 1 {
		return attest.Artifact{}, false
	}
	return similar[0], true
}

package coverage_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// label identifies a package. It describes either a file's real content or the way an index
// lists the file.
type label struct {
	name         string
	version      int
	architecture string // "all" if independent of the architecture
}

// entry is an entry in one package list of an index. The embedded label is how the index
// describes the package, and file is the package that the listed digest really belongs to.
type entry struct {
	label

	file label
	list string
}

func (l label) content() string { return fmt.Sprint(l) }

func (l label) sha256() attest.Digest { return attest.SHA256([]byte(l.content())) }

// format describes how to generate the indexes of apt or pacman.
type format struct {
	name                 policy.IndexFormat
	lists, architectures []string
	fileName             func(label) string
	write                func(*testing.T, []entry) (index []byte, lists map[string]string)
}

var (
	aptFormat    = format{policy.IndexApt, []string{"main", "contrib"}, []string{"amd64", "arm64"}, debName, writeApt}
	pacmanFormat = format{policy.IndexPacman, []string{""}, []string{"x86_64"}, pacmanName, writePacman}
)

// read generates an index with the given entries and parses it as the signer does. It
// returns the index and the parsed listing.
func (f format) read(t *testing.T, entries []entry) (string, *coverage.Listing) {
	t.Helper()
	index, lists := f.write(t, entries)
	l, err := coverage.ReadIndex(t.Context(), &policy.Index{Format: f.name}, index, func(file repoindex.File) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(lists[file.Name])), nil
	})
	testkit.Check(t, err)
	return string(index), l
}

// asPackage returns a file in the form that the other helpers take.
func (f format) asPackage(file label) evidencetest.Package {
	return evidencetest.Package{Name: file.name, Version: fmt.Sprintf("%d-1", file.version), File: f.fileName(file), Content: file.content()}
}

func debName(l label) string { return fmt.Sprintf("%s_%d-1_%s.deb", l.name, l.version, l.architecture) }

func writeApt(_ *testing.T, entries []entry) ([]byte, map[string]string) {
	lists := map[string]string{}
	for _, e := range entries {
		lists[e.list+"/Packages"] += fmt.Sprintf("Package: %s\nVersion: %d-1\nArchitecture: %s\nFilename: pool/%v/%s\nSize: 1\nSHA256: %v\n\n",
			e.name, e.version, e.architecture, e.file.sha256(), debName(e.label), e.file.sha256())
	}
	release := []byte("Suite: stable\nDate: Fri, 02 Jan 2026 03:04:05 UTC\nSHA256:\n")
	lists["empty/Packages"] = ""
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		release = fmt.Appendf(release, " %v %d %s\n", attest.SHA256([]byte(lists[name])), len(lists[name]), name)
	}
	return release, lists
}

func pacmanArchitecture(l label) string { return strings.Replace(l.architecture, "all", "any", 1) }

func pacmanName(l label) string {
	return fmt.Sprintf("%s-%d-1-%s.pkg.tar.zst", l.name, l.version, pacmanArchitecture(l))
}

func writePacman(t *testing.T, entries []entry) ([]byte, map[string]string) {
	t.Helper()
	var database bytes.Buffer
	w := tar.NewWriter(&database)
	for _, e := range entries {
		text := fmt.Sprintf("%%FILENAME%%\n%s\n\n%%NAME%%\n%s\n\n%%BASE%%\n%[2]s\n\n%%VERSION%%\n%d-1\n\n%%CSIZE%%\n1\n\n%%SHA256SUM%%\n%v\n\n%%ARCH%%\n%s\n\n",
			pacmanName(e.label), e.name, e.version, e.file.sha256(), pacmanArchitecture(e.label))
		testkit.Check(t, w.WriteHeader(&tar.Header{Name: fmt.Sprintf("%s-%d-1/desc", e.name, e.version), Mode: 0o644, Size: int64(len(text))}))
		_, err := io.WriteString(w, text)
		testkit.Check(t, err)
	}
	testkit.Check(t, w.Close())
	return database.Bytes(), nil
}

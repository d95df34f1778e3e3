//go:build bench

package load_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// packagesOfRelease is the number of packages in each release. It is far higher than in
// Debian, to shorten the preparation. Only the first index reads the evidence of these
// releases.
const packagesOfRelease = 100

// decideAll gets one file signed for each paragraph of a Packages file, and returns a
// Packages file that lists the signed files.
func (h *benchInstallation) decideAll(t *testing.T, paragraphs []string) string {
	t.Helper()
	var lists []string
	for some := range slices.Chunk(paragraphs, packagesOfRelease) {
		lists = append(lists, h.decidePackages(t, fmt.Sprint("source", len(lists)), "1.0", some))
	}
	h.awaitSigned(t)
	return strings.Join(lists, "")
}

func (h *benchInstallation) awaitSigned(t *testing.T) {
	t.Helper()
	h.awaitCount(t, "SELECT count(*) FROM reprosign.releases WHERE state <> 'signed'", 0)
	harness.Settle(t, h.DSN)
}

// decidePackages lets all rebuilders vote on the packages of one release and on their
// relations. It returns a Packages file that lists them.
func (h *benchInstallation) decidePackages(t *testing.T, source, version string, paragraphs []string) string {
	t.Helper()
	list := madeUpList(source, version, paragraphs)
	states := map[attest.Artifact]attest.State{}
	add := func(a attest.Artifact, state attest.State, err error) {
		testkit.Check(t, err)
		states[a] = state
	}
	file := repoindex.File{Name: "Packages", Size: int64(len(list)), SHA256: attest.SHA256([]byte(list))}
	testkit.Check(t, repoindex.ReadList(file, strings.NewReader(list), func(e repoindex.Entry) error {
		add(attest.HashArtifact(strings.NewReader(e.File), path.Base(e.File), "deb"))
		add(attest.DeriveRelations.Hash(strings.NewReader(e.Relations), path.Base(e.File)))
		return nil
	}))
	h.RebuildArtifacts(t, source, version, states)
	return list
}

// madeUpList rewrites paragraphs into a Packages file in which all packages have the given
// source, versions have no epoch, and each file's content is its path.
func madeUpList(source, version string, paragraphs []string) string {
	var list strings.Builder
	for _, paragraph := range paragraphs {
		for line := range strings.SplitSeq(paragraph, "\n") {
			switch name, value, _ := strings.Cut(line, ": "); name {
			case "Source", "Size", "SHA256", "SHA512":
			case "Version":
				fmt.Fprintf(&list, "Version: %s\nSource: %s (%s)\n", value[strings.IndexByte(value, ':')+1:], source, version)
			case "Filename":
				fmt.Fprintf(&list, "%s\nSize: %d\nSHA256: %v\n", line, len(value), attest.SHA256([]byte(value)))
			default:
				fmt.Fprintln(&list, line)
			}
		}
		list.WriteByte('\n')
	}
	return list.String()
}

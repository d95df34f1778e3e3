package publish

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// restoreCase describes a restore. Each list has words of the form NAME_VERSION or NAME_VERSION_ARCHITECTURE.
type restoreCase struct {
	name                           string
	keep                           string
	served, signed, added, removed string
	byAdmin, byPublisher           string // the withdrawn files
	want                           string
}

func parseEntries(list string) (entries []repoindex.Entry) {
	for word := range strings.FieldsSeq(list) {
		parts := strings.Split(word+"_amd64", "_")
		entries = append(entries, repoindex.Entry{Name: parts[0], Version: parts[1], Architecture: parts[2], File: word, SHA256: attest.SHA256([]byte(word))})
	}
	return entries
}

func (r restoreCase) comparison() *restoreComparison {
	fields := deb822.Paragraph{{Name: indexrecord.KeepField, Value: r.keep}}
	c := &restoreComparison{
		format:    testkit.Must(indexformat.Lookup(policy.IndexApt)),
		served:    indexSummary{fields, parseEntries(r.served)},
		signed:    indexSummary{fields, parseEntries(r.signed)},
		added:     parseEntries(r.added),
		removed:   strings.Fields(r.removed),
		withdrawn: map[attest.Digest]evidencelayout.Withdrawn{},
	}
	for role, list := range map[attest.Role]string{attest.RoleAdmin: r.byAdmin, attest.RolePublisher: r.byPublisher} {
		for _, e := range parseEntries(list) {
			c.withdrawn[e.SHA256] = evidencelayout.Withdrawn{Role: role}
		}
	}
	return c
}

func (r restoreCase) check(t *testing.T, found []repoindex.Entry) {
	t.Helper()
	var files []string
	for _, e := range found {
		files = append(files, e.File)
	}
	if got := strings.Join(files, " "); got != r.want {
		t.Errorf("%s: got %q, want %q", r.name, got, r.want)
	}
}

func TestARestoreFindsTheNewestVersionsThatDisappearWithoutAReason(t *testing.T) {
	t.Parallel()
	for _, r := range []restoreCase{
		{name: "an empty index", served: "a_1 a_2 b_1", keep: "all", want: "a_2 b_1"},
		{name: "a higher version replaces nothing if all are kept", keep: "all", served: "a_1", added: "a_2", want: "a_1"},
		{name: "the run replaces the version", served: "a_1 b_1", added: "a_2", want: "b_1"},
		{name: "a dead job replaces the version", served: "a_1", signed: "a_2"},
		{name: "a dead job and the run push the version out", keep: "2", served: "a_1", signed: "a_2", added: "a_3"},
		{name: "the run adds the version again", keep: "all", served: "a_1", added: "a_1"},
		{name: "the run removes the version", served: "a_1", removed: "dist/a_1"},
		{name: "only an older version is gone", keep: "all", served: "a_1 a_2", signed: "a_2"},
		{name: "one architecture is gone", served: "a_1 a_1_arm64", signed: "a_2", want: "a_1_arm64"},
		{name: "a file for all machines replaces the version", served: "a_1", signed: "a_2_all"},
		{name: "a file for some machines does not", served: "a_1_all", signed: "a_2", want: "a_1_all"},
		{name: "an admin has withdrawn the version", served: "a_2", signed: "a_1", byAdmin: "a_2"},
		{name: "a rollback passes over a version", keep: "all", served: "a_1 a_2 a_3", signed: "a_1", byAdmin: "a_3"},
		{name: "a withdrawal excuses no empty index", keep: "all", served: "a_1 a_2", added: "a_3", byAdmin: "a_2", want: "a_1"},
		{name: "a lower version without a withdrawal", keep: "all", served: "a_1 a_2", signed: "a_1", want: "a_2"},
		{name: "a publisher has withdrawn the version", served: "a_1", signed: "a_1", byPublisher: "a_1", want: "a_1"},
		{name: "a fix follows a publisher's withdrawal", keep: "all", served: "a_1", signed: "a_1", added: "a_2", byPublisher: "a_1"},
	} {
		r.check(t, r.comparison().lostVersions())
	}
}

func TestARestoreFindsThePrereleasesThatClientsWouldChoose(t *testing.T) {
	t.Parallel()
	for _, r := range []restoreCase{
		{name: "above both", served: "a_1", signed: "a_1 a_2~rc", added: "a_1.1", want: "a_2~rc"},
		{name: "a new package", served: "a_1", signed: "a_1 b_1~rc", want: "b_1~rc"},
		{name: "for other machines than the run's files", signed: "a_2~rc_arm64", added: "a_2", want: "a_2~rc_arm64"},
		{name: "no pre-release", served: "a_1", signed: "a_2"},
		{name: "served already", served: "a_2~rc", signed: "a_2~rc"},
		{name: "the dead job runs again", signed: "a_2~rc", added: "a_2~rc"},
		{name: "below the run's version", signed: "a_2~rc", added: "a_2"},
		{name: "the target of a rollback", served: "a_2", signed: "a_2~rc", byAdmin: "a_2"},
		{name: "below its release", signed: "a_2~rc a_2"},
		{name: "below a withdrawn release", signed: "a_2~rc a_2", byPublisher: "a_2", want: "a_2~rc"},
		{name: "withdrawn", signed: "a_2~rc", byAdmin: "a_2~rc"},
	} {
		r.check(t, r.comparison().adoptedPrereleases())
	}
}

func TestARestoreAdoptsNoFieldThatTheRunSetsOrThatHasItsDefault(t *testing.T) {
	t.Parallel()
	c := &restoreComparison{
		name: "stable",
		signed: indexSummary{fields: deb822.Paragraph{
			{Name: "Origin", Value: "x"}, {Name: "Label", Value: "x"}, {Name: "Suite", Value: "stable"}, {Name: indexrecord.KeepField, Value: "1"},
		}},
		setFields: deb822.Paragraph{{Name: "Origin", Value: "ours"}},
	}
	if got, want := describeFields(c.adoptedFields(), true), `Label from "" to "x"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

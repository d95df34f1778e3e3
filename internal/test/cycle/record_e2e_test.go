//go:build e2e

package cycle_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var recordedIndex = bus.IndexName{Suite: evidencetest.Suite, Index: "main"}

// publishWith has an index signed whose Release file ends with further lines.
func (r *unbuiltRepository) publishWith(lines string, packages ...evidencetest.Package) {
	r.t.Helper()
	r.indexes++
	x := harness.WriteIndex(r.indexes, packages...)
	x.Release += lines
	r.AwaitIndex(r.t, r.RequestIndex(r.t, x), bus.IndexSigned)
}

func (r *unbuiltRepository) readRecord(names []string, files ...attest.Digest) []indexrecord.Span {
	r.t.Helper()
	spans, err := r.PublisherConn.IndexRecord(r.t.Context(), bus.IndexRecordQuery{Index: recordedIndex, Names: names, Files: files})
	testkit.Check(r.t, err)
	return spans
}

func (r *unbuiltRepository) withDatabase(do func(*pgx.Conn) error) {
	r.t.Helper()
	conn, err := pgx.Connect(r.t.Context(), r.DSN)
	testkit.Check(r.t, err)
	defer func() { testkit.Check(r.t, conn.Close(r.t.Context())) }()
	testkit.Check(r.t, do(conn))
}

// withoutRecording has every attempt to record fail for a while. The database is then as an older coordinator leaves it.
func (r *unbuiltRepository) withoutRecording(do func()) {
	r.t.Helper()
	r.withDatabase(func(conn *pgx.Conn) error {
		_, err := conn.Exec(r.t.Context(), `ALTER TABLE reprosign.index_records ADD CONSTRAINT fault CHECK (false) NOT VALID`)
		testkit.Check(r.t, err)
		do()
		_, err = r.PublisherConn.IndexRecord(r.t.Context(), bus.IndexRecordQuery{Index: recordedIndex})
		if bus.KindOf(err) != bus.KindUnavailable {
			r.t.Errorf("asking for an outdated record: %v, want it unavailable", err)
		}
		_, err = conn.Exec(r.t.Context(), `ALTER TABLE reprosign.index_records DROP CONSTRAINT fault`)
		return err
	})
}

// wantSpans checks the spans of the package linux. It counts the indexes from 1, and writes ? for an unknown index.
func (r *unbuiltRepository) wantSpans(want ...string) {
	r.t.Helper()
	var leaves []int64
	r.withDatabase(func(conn *pgx.Conn) error {
		return conn.QueryRow(r.t.Context(), `SELECT ARRAY(SELECT leaf FROM reprosign.index_decisions ORDER BY leaf)`).Scan(&leaves)
	})
	numbers := map[int64]any{indexrecord.Unrecorded: "?", 0: "now"}
	for i, leaf := range leaves {
		numbers[leaf] = i + 1
	}
	var got []string
	for _, s := range r.readRecord([]string{"linux"}) {
		got = append(got, fmt.Sprintf("%s in %s from %v to %v, keep %d", s.Version, s.Component, numbers[s.Entered], numbers[s.Left], s.Keep))
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		r.t.Errorf("spans (-want +got):\n%s", diff)
	}
}

func TestE2ETheRecordSaysWhenEachFileEnteredAndLeftEachComponent(t *testing.T) {
	t.Parallel()
	r := newUnbuiltRepository(t, attest.IndexReport)
	r.wantSpans()
	other := harness.PackageNamed("other")
	r.publish(kernel("1"), other)
	r.publish(other)
	r.publish(kernel("1"), other)

	list := harness.RepositoryFile(harness.WriteIndex(0, kernel("2")).List)
	sameLists := fmt.Sprintf(" %v %d main/binary-arm64/Packages\n %[1]v %[2]d extra/binary-amd64/Packages\n", list.SHA256, list.Size)
	r.publishWith(sameLists+"X-Reprosign-Keep: 3\n", kernel("2"))
	r.publishWith("x-reprosign-keep: all\n", kernel("2"))
	r.wantSpans(
		"1 in main from 1 to 2, keep 1",
		"1 in main from 3 to 4, keep 3",
		fmt.Sprint("2 in extra from 4 to 5, keep ", indexrecord.KeepAll),
		"2 in main from 4 to now, keep 0",
	)
}

func TestE2ETheRecordFollowsRelationsAndFileNamesWithinOneSpan(t *testing.T) {
	t.Parallel()
	r := newUnbuiltRepository(t, attest.IndexReport)
	p := kernel("1")
	r.publish(p)
	before := r.readRecord([]string{p.Name})[0]
	p.Fields = "Depends: firmware\n"
	r.publish(p)
	if r.readRecord([]string{p.Name})[0].Relations == before.Relations {
		t.Error("the record still has the old relations")
	}
	p.File = "renamed.deb"
	r.publish(p)
	if got := r.readRecord([]string{p.Name})[0].FileName; got != p.File {
		t.Errorf("the record has the file name %s, want %s", got, p.File)
	}
	r.wantSpans("1 in main from 1 to now, keep 0")
}

func TestE2ETheRecordCatchesUpWithOneIndexAndBeginsAnewAfterAGap(t *testing.T) {
	t.Parallel()
	r := newUnbuiltRepository(t, attest.IndexReport)
	r.withoutRecording(func() {
		r.publish(kernel("1"))
		r.publish(kernel("2"))
	})
	r.publish(kernel("3"))
	r.wantSpans("2 in main from ? to 3, keep 1", "3 in main from 3 to now, keep 0")

	r.withoutRecording(func() { r.publish(kernel("4")) })
	r.wantSpans("2 in main from ? to 3, keep 1", "3 in main from 3 to 4, keep 1", "4 in main from 4 to now, keep 0")

	r.withoutRecording(func() {
		r.publish(kernel("4"), kernel("5"))
		r.publish(kernel("4"), kernel("6"))
	})
	r.wantSpans("4 in main from ? to now, keep 0", "6 in main from ? to now, keep 0")
}

func TestE2ETheRecordAnswersLongQueriesAndHasIrregularEntries(t *testing.T) {
	t.Parallel()
	r := newUnbuiltRepository(t, attest.IndexReport)
	packages := []evidencetest.Package{{Name: "odd\xff", Version: "1\xfe", File: strings.Repeat("\xfd", 4000), Content: "odd"}}
	for i := range 2 * bus.MaxSpans {
		packages = append(packages, harness.PackageNamed(fmt.Sprint("part", i)))
	}
	var names []string
	files := slices.Repeat([]attest.Digest{{1}}, bus.MaxListed)
	for i, p := range packages {
		packages[i].Source = "large"
		names = append(names, p.Name)
		files = append(files, attest.SHA256([]byte(p.Content)))
	}
	r.publish(append(packages, kernel("1"))...)
	for by, spans := range map[string][]indexrecord.Span{
		"source":          r.readRecord([]string{"large"}),
		"names":           r.readRecord(names),
		"files":           r.readRecord(nil, files...),
		"names and files": r.readRecord(names, files...),
	} {
		if len(spans) != len(packages) {
			t.Errorf("%d spans by %s, want %d", len(spans), by, len(packages))
		}
	}
}

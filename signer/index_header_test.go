package signer_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// wantBothDenied wants the same refusal from a check and from a request.
func (b *indexBench) wantBothDenied(t *testing.T, text, why string) {
	t.Helper()
	for _, check := range []bool{true, false} {
		wantDenied(t, b.ask(t, bus.IndexTask{Request: b.request(t, text), Check: check}), why)
	}
}

func forPacman(p *policy.Policy) { p.Suites[0].Indexes[0].Format = policy.IndexPacman }

func TestAnotherDistributionIsNotSignedAsThisIndex(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	release := func(names string) string {
		text := strings.Replace(b.archive.release(b.clock, hello1), "Suite: stable\n", names, 1)
		b.archive.put(text)
		return text
	}
	b.publishIndex(t, release("Suite: stable\n"))
	b.wantBothDenied(t, release("Suite: testing\n"), `the previous index file belongs to "stable"`)
	b.publishIndex(t, release("Suite: stable\nCodename: bookworm\n"))
	b.wantBothDenied(t, release("Suite: stable\nCodename: trixie\n"), `the previous index file belongs to "bookworm"`)
	b.wantBothDenied(t, release(""), `the previous index file belongs to "bookworm"`)
	b.publishIndex(t, release("Suite: oldstable\nCodename: bookworm\n"))

	b.change(t, func(x *policy.Index) { x.PublishedAs = "trixie" })
	b.wantBothDenied(t, release("Codename: bookworm\n"), `publishes this index as "trixie"`)
	b.publishIndex(t, release("Suite: stable\nCodename: trixie\n"))
}

func TestADatabaseOfAnotherArchitectureIsNotSignedAsThisIndex(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport, forPacman)
	of := func(architecture string) evidencetest.Package {
		return evidencetest.Package{Name: "hello", Version: "1-1", Architecture: architecture, Content: architecture}
	}
	b.publishIndex(t, b.archive.database(t, "", of("x86_64"), world1))
	b.wantBothDenied(t, b.archive.database(t, "", of("aarch64"), world1), `the one before it for "x86_64"`)
	b.change(t, func(x *policy.Index) { x.Architecture = "aarch64" })
	b.wantBothDenied(t, b.archive.database(t, "", of("x86_64")), `the architecture "aarch64"`)
	b.publishIndex(t, b.archive.database(t, "", of("aarch64"), world1))
}

func TestFileListsAreSignedOnlyForThePackagesOfTheDatabase(t *testing.T) {
	const files, why = "%FILES%\nusr/\nusr/bin/hello\n", "other packages than the database before it"
	b := newIndexBench(t, attest.IndexReport, forPacman)
	b.wantBothDenied(t, b.archive.databaseWith(t, "", files, hello1), why)
	database := b.archive.database(t, "", hello1, world1)
	b.publishIndex(t, database)
	b.wantBothDenied(t, b.archive.databaseWith(t, "", files, hello1), why)
	b.wantBothDenied(t, b.archive.databaseWith(t, "", files, hello2, world1), why)
	b.publishIndex(t, b.archive.databaseWith(t, "", files, world1, hello1))
	if reply := b.ask(t, bus.IndexTask{Request: b.request(t, database), Check: true}); reply.Error != nil {
		t.Errorf("a check of the published database: %v", reply.Error)
	}
	b.publishIndex(t, b.archive.database(t, "", hello2))
	b.wantBothDenied(t, database, "signed before")
}

func TestVersionsInADatabaseAreComparedAsPacmanDoes(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport, forPacman)
	of := func(version string) string {
		return b.archive.database(t, "", evidencetest.Package{Name: "hello", Version: version, Content: version})
	}
	b.publishIndex(t, of("1.0rc1-1"))
	b.publishIndex(t, of("1.0-1"))
	b.wantRefused(t, of("1.0rc2-1"), "hello-1.0rc2-1", "lower than 1.0-1")
}

// A decision would record this Date as none, and no verifier would accept the evidence.
func TestAnIndexDatedAtTheUnixEpochIsNotSigned(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	b.wantBothDenied(t, b.archive.release(0, hello1), "no Date")
}

// Not parallel: it hides a format, as if only the policy had been taught it.
func TestAnIndexOfAnUnknownFormatIsNotSigned(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	request, decision := b.decideIndex(t, b.archive.release(b.clock, hello1))
	format, err := indexformat.Lookup(policy.IndexApt)
	testkit.Check(t, err)
	format.Name = "other"
	defer func() { format.Name = policy.IndexApt }()
	wantDenied(t, b.signer.SignIndex(t.Context(), request, decision.Digest()), "unknown index format")
}

// Its decision would count, although InRelease could never be made.
func TestAnIndexThatCannotBeSignedAsTextIsNotDecided(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	text := strings.TrimSuffix(b.archive.release(b.clock, hello1), "\n")
	b.archive.put(text)
	b.wantBothDenied(t, text, "does not end in a line feed")
}

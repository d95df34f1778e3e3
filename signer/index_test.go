package signer_test

import (
	"archive/tar"
	"bytes"
	stdcmp "cmp"
	"context"
	"crypto/sha512"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// archive holds files of repositories by their SHA-256, as coordinators do.
type archive map[attest.Digest][]byte

func (a archive) Piece(_ context.Context, p bus.PieceOf) ([]byte, error) {
	file, there := a[p.File.SHA256]
	if !there {
		return nil, bus.Errorf(bus.KindNotFound, "no file %s", p.File.SHA256.Short())
	}
	at := p.Number * bus.MaxPiece
	return file[at:min(len(file), at+bus.MaxPiece)], nil
}

// VotesOf refuses the request. See [ballotBox] for one that has votes.
func (archive) VotesOf(context.Context, []int64) ([]bus.DecidedVotes, error) {
	return nil, bus.Errorf(bus.KindInvalid, "message is malformed")
}

func (a archive) put(content string) { a[attest.SHA256([]byte(content))] = []byte(content) }

// release stores a small repository and returns its Release file.
func (a archive) release(date attest.Time, packages ...evidencetest.Package) string {
	text, list := evidencetest.Repository(date, packages...)
	a.put(list)
	a.put(text)
	return text
}

const indexHolder = "archive"

// indexBench is a bench whose suite has an index, with decided packages.
type indexBench struct {
	*bench

	archive archive
}

func certificateOf(t testing.TB, holder string) signer.Certificate {
	t.Helper()
	return signer.Certificate{Certificate: evidencetest.Certify(t, holder), Key: &device{private: evidencetest.Ed25519("openpgp " + holder)}}
}

func newIndexBench(t *testing.T, rule attest.IndexRule, change ...func(*policy.Policy)) *indexBench {
	t.Helper()
	certificate := evidencetest.Certify(t, indexHolder)
	b := &indexBench{archive: archive{}, bench: newBench(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: rule, Publishers: []string{"publisher"}}}
		p.Suites[0].Certificates = append(p.Suites[0].Certificates,
			policy.Certificate{Fingerprint: certificate.Fingerprint(), Use: policy.UseIndex, Index: "main"})
		for _, c := range change {
			c(p)
		}
	}})}
	b.certificates = []signer.Certificate{certificateOf(t, indexHolder)}
	b.files = b.archive
	b.restart(t)
	b.publish(t)
	return b
}

// decided logs a decision about packages, each of a source of its own.
func (b *indexBench) decided(t *testing.T, packages ...evidencetest.Package) []*evidencetest.Other {
	t.Helper()
	var releases []*evidencetest.Other
	for _, p := range packages {
		o := b.OpenVersion(t, evidencetest.Suite, p.Name, p.Version, 1)
		o.Decide(t, b.World, evidencetest.File(t, p.FileName(), p.Content))
		releases = append(releases, o)
	}
	b.publish(t)
	return releases
}

func (b *indexBench) request(t *testing.T, text string) *attest.Envelope {
	t.Helper()
	e, err := attest.IndexRequest{Publisher: b.Publisher.Name(), Suite: evidencetest.Suite, Index: "main", File: fileOf(text)}.Seal(b.Publisher)
	testkit.Check(t, err)
	return e
}

func fileOf(text string) attest.IndexFile {
	return attest.IndexFile{SHA256: attest.SHA256([]byte(text)), SHA512: sha512.Sum512([]byte(text)), Size: int64(len(text))}
}

func (b *indexBench) ask(t *testing.T, task bus.IndexTask) bus.SignReply {
	t.Helper()
	switch {
	case !task.Decision.IsZero():
		return b.signer.SignIndex(t.Context(), task.Request, task.Decision)
	case task.Check:
		return b.signer.CheckIndex(t.Context(), task.Request)
	}
	return b.signer.DecideIndex(t.Context(), task.Request)
}

// decideIndex has the signer decide, and logs the decision.
func (b *indexBench) decideIndex(t *testing.T, text string) (request, decision *attest.Envelope) {
	t.Helper()
	request = b.request(t, text)
	reply := b.ask(t, bus.IndexTask{Request: request})
	if reply.Error != nil || reply.Index.Decision == nil {
		t.Fatalf("no decision: %+v, %+v", reply.Error, reply.Index)
	}
	decision = reply.Index.Decision
	b.Log.Append(t, decision, b.Signer.VerifierKey)
	b.publish(t)
	b.clock += 10
	return request, decision
}

// publishIndex takes an index all the way, and wants it signed.
func (b *indexBench) publishIndex(t *testing.T, text string) {
	t.Helper()
	request, decision := b.decideIndex(t, text)
	reply := b.ask(t, bus.IndexTask{Request: request, Decision: decision.Digest()})
	if reply.Error != nil {
		t.Fatalf("not signed: %v", reply.Error)
	}
	b.Log.Append(t, reply.Made, b.Signer.VerifierKey)
	b.publish(t)
}

// wantRefused wants an index refused because of one file.
func (b *indexBench) wantRefused(t *testing.T, text, file, why string) {
	t.Helper()
	reply := b.ask(t, bus.IndexTask{Request: b.request(t, text)})
	if reply.Error != nil || reply.Index.Decision != nil || reply.Index.Verdict.Refused != 1 || len(reply.Index.Verdict.Problems) != 1 {
		t.Fatalf("got %+v, %+v, want one file refused", reply.Error, reply.Index)
	}
	if p := reply.Index.Verdict.Problems[0]; !strings.Contains(p, file) || !strings.Contains(p, why) {
		t.Errorf("got %q, want %q and %q", p, file, why)
	}
}

var (
	hello1 = evidencetest.Package{Name: "hello", Version: "1.0-1", Content: "hello, as it was"}
	hello2 = evidencetest.Package{Name: "hello", Version: "2.0-1", Content: "hello, as it is"}
	world1 = evidencetest.Package{Name: "world", Version: "1.0-1", Content: "the world"}
)

func TestAnIndexIsSignedAsItsDecisionSays(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	b.decided(t, hello1)
	text := b.archive.release(b.clock, hello1, world1)
	request, sealed := b.decideIndex(t, text)
	d, err := attest.OpenIndexDecision(sealed, b.Version.SignerKey)
	if want := (attest.Counts{Packages: 2, Covered: 1}); err != nil || d.Counts != want || d.File != fileOf(text) {
		t.Fatalf("decided %+v, %v; want %+v", d, err, want)
	}
	task := bus.IndexTask{Request: request, Decision: sealed.Digest()}
	reply := b.ask(t, task)
	if reply.Error != nil || len(reply.Signatures) != 2 {
		t.Fatalf("%d signatures, %v", len(reply.Signatures), reply.Error)
	}
	certificate := evidencetest.Certify(t, indexHolder)
	clear, err := openpgp.VerifyText(certificate, reply.Signatures[0], []byte(text))
	testkit.Check(t, err)
	want := evidence.Notations(evidencetest.Origin, sealed.Digest(), attest.GroundCoverage, d.File.SHA512)
	if diff := cmp.Diff(want, clear.Notations); diff != "" || !clear.Created.Equal(d.Decided.Time()) {
		t.Errorf("made at %v, decided at %v\n%s", clear.Created, d.Decided, diff)
	}
	if _, err := openpgp.Verify(certificate, reply.Signatures[1], strings.NewReader(text)); err != nil {
		t.Error(err)
	}
	b.restart(t)
	if again := b.ask(t, task); again.Error != nil || !cmp.Equal(again.Signatures, reply.Signatures) {
		t.Errorf("asked again after a restart, it signs otherwise: %v", again.Error)
	}
}

func TestAnIndexIsSignedOnlyIfItMeetsTheRule(t *testing.T) {
	t.Run("all", func(t *testing.T) {
		b := newIndexBench(t, attest.IndexAll)
		b.decided(t, hello1)
		b.wantRefused(t, b.archive.release(b.clock, hello1, world1), "pool/world_1.0-1_amd64.deb", "no decision in the log names it")
		swapped := hello1
		swapped.Content = "hello, changed"
		b.wantRefused(t, b.archive.release(b.clock, swapped), "pool/hello_1.0-1_amd64.deb", "content differs from what was decided")
		other := world1
		other.Content, other.File = hello1.Content, "hello_1.0-1_amd64.deb"
		b.wantRefused(t, b.archive.release(b.clock, other), "pool/hello_1.0-1_amd64.deb", "another name, version or architecture")
		b.publishIndex(t, b.archive.release(b.clock, hello1))
	})
	t.Run("new", func(t *testing.T) {
		b := newIndexBench(t, attest.IndexNew)
		b.decided(t, hello1, world1)
		b.publishIndex(t, b.archive.release(b.clock, hello1))
		b.wantRefused(t, b.archive.release(b.clock, hello1, evidencetest.Package{Name: "evil", Version: "1", Content: "evil"}), "pool/evil_1_amd64.deb", "no decision")
		b.publishIndex(t, b.archive.release(b.clock, hello1, world1))
	})
}

func TestWhatWasWithdrawnIsInNoIndex(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	release := b.decided(t, hello1)[0]
	text := b.archive.release(b.clock, hello1)
	request, decision := b.decideIndex(t, text)
	b.Withdraw(t, release.ID)
	b.publish(t)
	reply := b.ask(t, bus.IndexTask{Request: request, Decision: decision.Digest()})
	if reply.Error == nil || reply.Error.Kind != bus.KindDenied || !strings.Contains(reply.Error.Message, "withdrawn") {
		t.Errorf("withdrawn between decision and signature: %v", reply.Error)
	}
	b.wantRefused(t, b.archive.release(b.clock, hello1, world1), "pool/hello_1.0-1_amd64.deb", "withdrawn")
}

func TestAnOldVersionCannotComeBackButAMistakenRemovalCan(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	b.publishIndex(t, b.archive.release(b.clock, hello1, world1))
	b.publishIndex(t, b.archive.release(b.clock, hello2))
	b.restart(t) // what left is known from the log alone
	b.wantRefused(t, b.archive.release(b.clock, hello1, world1), "pool/hello_1.0-1_amd64.deb", "cannot return")
	b.publishIndex(t, b.archive.release(b.clock, hello2, world1))
	b.publishIndex(t, b.archive.release(b.clock, world1)) // hello 2 leaves, and nothing follows it
	b.wantRefused(t, b.archive.release(b.clock, hello1, world1), "pool/hello_1.0-1_amd64.deb", "cannot return")

	e, err := attest.Approval{
		Kind: attest.ApprovalListing, Digests: []attest.Digest{attest.SHA256([]byte(hello1.Content))}, Reason: "2.0 loses data",
		At: b.clock, Until: b.clock + 1000,
	}.Seal(b.Admins[0])
	testkit.Check(t, err)
	testkit.Check(t, e.AddSignature(b.Admins[1]))
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, e)
	b.publish(t)
	b.publishIndex(t, b.archive.release(b.clock, hello1, world1))
}

func TestAnIndexMustFollowTheNewestOne(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	early := b.archive.release(b.clock, hello1)
	request, first := b.decideIndex(t, early)
	if reply := b.ask(t, bus.IndexTask{Request: b.request(t, early)}); reply.Error == nil || reply.Error.Kind != bus.KindConflict {
		t.Errorf("the same bytes again: %v", reply.Error)
	}
	if reply := b.ask(t, bus.IndexTask{Request: b.request(t, b.archive.release(b.clock-10, world1))}); reply.Error == nil || reply.Error.Code != bus.CodeLaterDate {
		t.Errorf("an index as old as the newest: %v", reply.Error)
	}
	if reply := b.ask(t, bus.IndexTask{Request: b.request(t, b.archive.release(b.clock+400, world1))}); reply.Error == nil || !strings.Contains(reply.Error.Message, "clock") {
		t.Errorf("an index of the future: %v", reply.Error)
	}
	b.decideIndex(t, b.archive.release(b.clock, hello1, world1))
	if reply := b.ask(t, bus.IndexTask{Request: request, Decision: first.Digest()}); reply.Error == nil || reply.Error.Kind != bus.KindConflict {
		t.Errorf("an index that another one followed: %v", reply.Error)
	}
}

func TestOnlyThePublishersOfAnIndexMayRequestIt(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	text := b.archive.release(b.clock, hello1)
	e, err := attest.IndexRequest{Publisher: "stranger", Suite: evidencetest.Suite, Index: "main", File: fileOf(text)}.Seal(evidencetest.Ed25519Key(t, "publisher", "stranger"))
	testkit.Check(t, err)
	if reply := b.ask(t, bus.IndexTask{Request: e}); reply.Error == nil {
		t.Error("a stranger's request is decided")
	}
	other, err := attest.IndexRequest{Publisher: b.Publisher.Name(), Suite: evidencetest.Suite, Index: "other", File: fileOf(text)}.Seal(b.Publisher)
	testkit.Check(t, err)
	if reply := b.ask(t, bus.IndexTask{Request: other}); reply.Error == nil || reply.Error.Kind != bus.KindDenied {
		t.Errorf("an index that the policy does not name: %v", reply.Error)
	}
}

// A repository that had packages before begins with report, and gets stricter while it
// goes on being published.
func TestARepositoryGetsStricterWithoutABreak(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	b.publishIndex(t, b.archive.release(b.clock, hello1)) // nobody has rebuilt it
	b.under(t, attest.IndexNew)
	b.wantRefused(t, b.archive.release(b.clock, hello1, world1), "pool/world_1.0-1_amd64.deb", "no decision")
	b.decided(t, world1)
	b.publishIndex(t, b.archive.release(b.clock, hello1, world1))
	b.under(t, attest.IndexAll)
	b.wantRefused(t, b.archive.release(b.clock, hello1, world1), "pool/hello_1.0-1_amd64.deb", "no decision")
	b.decided(t, hello1)
	b.publishIndex(t, b.archive.release(b.clock, hello1, world1))
}

// under has the admins sign the next policy, with another rule.
func (b *indexBench) under(t *testing.T, rule attest.IndexRule) {
	t.Helper()
	b.change(t, func(x *policy.Index) { x.Rule = rule })
}

// change has the admins sign the next policy, with something else about the index.
func (b *indexBench) change(t *testing.T, change func(*policy.Index)) {
	t.Helper()
	b.changePolicy(t, func(p *policy.Policy) { change(&p.Suites[0].Indexes[0]) })
}

// changePolicy has the admins sign the next policy.
func (b *indexBench) changePolicy(t *testing.T, change func(*policy.Policy)) {
	t.Helper()
	next := b.Policy
	next.Serial, next.Previous = next.Serial+1, b.Version.Digest
	next.Suites, next.Signers = slices.Clone(next.Suites), slices.Clone(next.Signers)
	next.Suites[0].Indexes, next.Suites[0].Certificates = slices.Clone(next.Suites[0].Indexes), slices.Clone(next.Suites[0].Certificates)
	change(&next)
	e := b.Seal(t, next)
	b.Log.Record(t, attest.RecordPolicy, b.Coordinator, e)
	b.publish(t)
	b.Use(t, e)
}

// What the signer remembers of an index that may miss lists is no word about the same
// file as an index that may not.
func TestWhatMayStayUncheckedInOneIndexIsReadInAnother(t *testing.T) {
	b := newIndexBench(t, attest.IndexAll, func(p *policy.Policy) {
		loose := p.Suites[0].Indexes[0]
		loose.Name, loose.Unchecked = "loose", []string{"main/*/Packages"}
		p.Suites[0].Indexes = append([]policy.Index{loose}, p.Suites[0].Indexes...)
		p.Suites[0].Certificates = append(p.Suites[0].Certificates,
			policy.Certificate{Fingerprint: evidencetest.Certify(t, "loose").Fingerprint(), Use: policy.UseIndex, Index: "loose"})
	})
	b.certificates = append(b.certificates, certificateOf(t, "loose"))
	b.restart(t)
	text, list := evidencetest.Repository(b.clock, world1)
	b.archive.put(text)
	e, err := attest.IndexRequest{Publisher: b.Publisher.Name(), Suite: evidencetest.Suite, Index: "loose", File: fileOf(text)}.Seal(b.Publisher)
	testkit.Check(t, err)
	if reply := b.ask(t, bus.IndexTask{Request: e, Check: true}); reply.Error != nil || reply.Index.Verdict.Packages != 0 {
		t.Fatalf("without its list: %+v, %+v", reply.Error, reply.Index)
	}
	b.archive.put(list)
	b.wantRefused(t, text, "pool/world_1.0-1_amd64.deb", "no decision")
}

// A request names the index by two digests, and both must match the file, even if the signer
// remembers the index: the signature is promised for one of the digests.
func TestBothDigestsOfAnIndexAreCompared(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	text := b.archive.release(b.clock, hello1)
	if reply := b.ask(t, bus.IndexTask{Request: b.request(t, text), Check: true}); reply.Error != nil {
		t.Fatal(reply.Error)
	}
	file := fileOf(text)
	file.SHA512[0]++
	e, err := attest.IndexRequest{Publisher: b.Publisher.Name(), Suite: evidencetest.Suite, Index: "main", File: file}.Seal(b.Publisher)
	testkit.Check(t, err)
	if reply := b.ask(t, bus.IndexTask{Request: e}); reply.Error == nil || reply.Error.Kind != bus.KindInvalid {
		t.Errorf("an index with another SHA-512 than its file: %+v, %+v", reply.Error, reply.Index)
	}
}

// The index before was decided under the rules of its time. Files that it could miss
// then are gone, and nobody can bring them.
func TestStricterReadingDoesNotEndAnIndex(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport, func(p *policy.Policy) { p.Suites[0].Indexes[0].Unchecked = []string{"main/*/Packages"} })
	text, _ := evidencetest.Repository(b.clock, world1)
	b.archive.put(text)
	b.publishIndex(t, text)
	b.change(t, func(x *policy.Index) { x.Unchecked = nil })
	b.publishIndex(t, b.archive.release(b.clock, hello1))
}

// slow is an archive whose files never come.
type slow struct{ archive }

func (slow) Piece(ctx context.Context, _ bus.PieceOf) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// Others wait behind it, and it holds a place at the signer.
func TestAnIndexThatTakesTooLongIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newIndexBench(t, attest.IndexReport)
		text := b.archive.release(b.clock, hello1)
		b.files = slow{b.archive}
		b.restart(t)
		if reply := b.ask(t, bus.IndexTask{Request: b.request(t, text)}); reply.Error == nil || reply.Error.Kind != bus.KindInternal {
			t.Errorf("files that do not come: %v, want an error that does not ask to try for ever", reply.Error)
		}
	})
}

// database stores a database of pacman, with more fields in each entry, and returns it.
func (a archive) database(t *testing.T, more string, packages ...evidencetest.Package) string {
	t.Helper()
	return a.databaseWith(t, more, "", packages...)
}

// databaseWith stores a database whose entries have a list of files, unless that is empty.
func (a archive) databaseWith(t *testing.T, more, files string, packages ...evidencetest.Package) string {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	write := func(name, content string) {
		testkit.Check(t, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content)), Mode: 0o644, Format: tar.FormatUSTAR}))
		if _, err := w.Write([]byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range packages {
		desc := fmt.Sprintf("%%FILENAME%%\n%[1]s-%[2]s-%[5]s.pkg.tar.zst\n\n%%NAME%%\n%[1]s\n\n%%VERSION%%\n%[2]s\n\n%%CSIZE%%\n%[3]d\n\n%%SHA256SUM%%\n%[4]s\n\n%%ARCH%%\n%[5]s\n\n",
			p.Name, p.Version, len(p.Content), attest.SHA256([]byte(p.Content)), stdcmp.Or(p.Architecture, "any")) + more
		write(p.Name+"-"+p.Version+"/desc", desc)
		if files != "" {
			write(p.Name+"-"+p.Version+"/files", files)
		}
	}
	testkit.Check(t, w.Close())
	a.put(out.String())
	return out.String()
}

// A database of pacman has no date, so the same bytes can be asked for once more when
// another one has followed them. A signer that made no promise about them learns from
// the log that they are signed.
func TestADatabaseIsNotSignedTwice(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport, func(p *policy.Policy) { p.Suites[0].Indexes[0].Format = policy.IndexPacman })
	first := b.archive.database(t, "", hello1)
	b.publishIndex(t, first)
	b.publishIndex(t, b.archive.database(t, "", hello1, world1))
	b.state = t.TempDir()
	b.restart(t)
	if reply := b.ask(t, bus.IndexTask{Request: b.request(t, first)}); reply.Error == nil || reply.Error.Kind != bus.KindDenied || !strings.Contains(reply.Error.Message, "signed before") {
		t.Errorf("the same database after another one: %+v, %+v", reply.Error, reply.Index)
	}
}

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

// In these tests, the coordinator refuses nothing. Two of three operators are a quorum, so the log alone
// does not show whether a release needed the first rebuilder's key.

const neededTheKey = "its quorum needed the key of rebuilder rebuilder-1"

// ballotBox is an archive that also has the votes of decisions, by their log entries.
type ballotBox struct {
	archive

	votes   map[int64]bus.DecidedVotes
	refuses bool // the coordinator does not know the question for votes
}

// VotesOf answers about one entry at a time, as a coordinator does if the votes are large.
func (b *ballotBox) VotesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error) {
	if b.refuses {
		return b.archive.VotesOf(ctx, entries)
	}
	return []bus.DecidedVotes{b.votes[entries[0]]}, nil
}

func (b *ballotBox) put(entry int64, decision *attest.Envelope, votes []*attest.Envelope) {
	d := bus.DecidedVotes{Decision: decision.Payload}
	for _, vote := range votes {
		d.Votes = append(d.Votes, vote.Payload)
	}
	b.votes[entry] = d
}

// votingBench is an [indexBench] whose coordinator sends votes.
type votingBench struct {
	*indexBench

	box *ballotBox
}

func newVotingBench(t *testing.T, rule attest.IndexRule) *votingBench {
	t.Helper()
	b := &votingBench{indexBench: newIndexBench(t, rule)}
	b.box = &ballotBox{archive: b.archive, votes: map[int64]bus.DecidedVotes{}}
	b.box.put(b.release.DecisionIndex, b.release.Decision, b.release.Votes)
	b.files = b.box
	b.restart(t)
	return b
}

// signedBy logs a signed release of a package on the votes of some rebuilders, and returns the log entry
// of its decision. The rebuilders in twice have also voted for other bytes.
func (b *votingBench) signedBy(t *testing.T, p evidencetest.Package, rebuilders []int, twice ...int) int64 {
	t.Helper()
	o := b.OpenVersion(t, evidencetest.Suite, p.Name, p.Version, 1)
	file := evidencetest.File(t, p.FileName(), p.Content)
	var votes []*attest.Envelope
	for _, i := range rebuilders {
		votes = append(votes, o.Vote(t, b.Rebuilders[i], file))
	}
	for _, i := range twice {
		votes = append(votes, o.Vote(t, b.Rebuilders[i], evidencetest.File(t, p.FileName(), "other bytes")))
	}
	d := o.Decided(t, b.World, file)
	d.Votes = nil
	for _, vote := range votes {
		d.Votes = append(d.Votes, vote.Digest())
	}
	attest.SortDigests(d.Votes)
	decision, err := d.Seal(b.Signer)
	if err != nil {
		t.Fatal(err)
	}
	entry := b.Log.Append(t, decision, b.Signer.VerifierKey)
	made, err := attest.SignaturesMade{
		Signer: b.Signer.Name(), Release: o.ID, Decision: decision.Digest(), LogIndex: entry,
		Certificate: b.Certificate.Fingerprint(), Kind: attest.SignatureKindOf(b.Certificate.Fingerprint()),
		Signatures: []attest.ArtifactSignature{{Artifact: file.Name, SHA512: file.SHA512, Signature: attest.SHA256([]byte("signature"))}},
	}.Seal(b.Signer)
	if err != nil {
		t.Fatal(err)
	}
	b.Log.Append(t, made, b.Signer.VerifierKey)
	b.publish(t)
	b.box.put(entry, decision, votes)
	return entry
}

func (b *indexBench) stealFirstRebuilder(t *testing.T, since int64) {
	t.Helper()
	b.Use(t, b.publishNextPolicy(t, func(p *policy.Policy) {
		stealRebuilders(t, since)(p)
		p.Stolen = p.Stolen[:1]
		p.Rebuilders[1] = b.Policy.Rebuilders[1]
	}))
}

func TestNoRuleLetsAnIndexListAPackageWhoseQuorumNeededAStolenKey(t *testing.T) {
	for _, rule := range attest.IndexRules() {
		t.Run(string(rule), func(t *testing.T) {
			b := newVotingBench(t, rule)
			early := evidencetest.Package{Name: "early", Version: "1.0-1", Content: "from before the theft"}
			b.signedBy(t, early, []int{0, 1})
			theft := b.signedBy(t, hello1, []int{0, 1})
			b.signedBy(t, world1, []int{0, 1, 2})
			b.publishIndex(t, b.archive.release(b.clock, early, hello1, world1))

			b.stealFirstRebuilder(t, theft)
			b.wantRefused(t, b.archive.release(b.clock, early, hello1, world1), hello1.FileName(), neededTheKey)

			b.signedBy(t, hello1, []int{1, 2})
			b.publishIndex(t, b.archive.release(b.clock, early, hello1, world1))
		})
	}
}

func TestAnOperatorWhoVotedTwiceDoesNotReplaceAStolenKey(t *testing.T) {
	b := newVotingBench(t, attest.IndexAll)
	b.signedBy(t, hello1, []int{0, 1, 2}, 2)
	b.stealFirstRebuilder(t, 0)
	b.wantRefused(t, b.archive.release(b.clock, hello1), hello1.FileName(), neededTheKey)
}

func TestADecidedIndexIsNotSignedOnceItsPackageTurnsOutToHaveNeededAStolenKey(t *testing.T) {
	b := newVotingBench(t, attest.IndexAll)
	b.signedBy(t, hello1, []int{0, 1})
	request, decision := b.decideIndex(t, b.archive.release(b.clock, hello1))
	b.stealFirstRebuilder(t, 0)
	wantRefusal(t, b.signer.SignIndex(t.Context(), request, decision.Digest()).Error, bus.KindDenied, neededTheKey)
}

func TestACoordinatorThatLiesAboutVotesGetsNoIndexDecided(t *testing.T) {
	for name, lie := range map[string]func(own, other bus.DecidedVotes) bus.DecidedVotes{
		"it sends nothing":           func(_, _ bus.DecidedVotes) bus.DecidedVotes { return bus.DecidedVotes{} },
		"it sends another release's": func(_, other bus.DecidedVotes) bus.DecidedVotes { return other },
		"it withholds a vote": func(own, _ bus.DecidedVotes) bus.DecidedVotes {
			own.Votes = own.Votes[1:]
			return own
		},
		"it adds a vote": func(own, other bus.DecidedVotes) bus.DecidedVotes {
			own.Votes = append(slices.Clone(own.Votes), other.Votes[1])
			return own
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newVotingBench(t, attest.IndexAll)
			own := b.signedBy(t, hello1, []int{0, 1})
			other := b.signedBy(t, world1, []int{1, 2})
			b.stealFirstRebuilder(t, 0)
			b.box.votes[own] = lie(b.box.votes[own], b.box.votes[other])
			text := b.archive.release(b.clock, hello1, world1)
			wantRefusal(t, b.signer.DecideIndex(t.Context(), b.request(t, text)).Error, bus.KindDenied, "submit --again")

			b.signedBy(t, hello1, []int{1, 2})
			b.publishIndex(t, text)
		})
	}
}

func TestMissingVotesDelayOnlyAnIndexThatMayDependOnAStolenKey(t *testing.T) {
	b := newVotingBench(t, attest.IndexAll)
	b.box.refuses = true
	b.signedBy(t, hello1, []int{0, 1})
	theft := b.signedBy(t, world1, []int{1, 2})
	b.stealFirstRebuilder(t, theft)
	b.publishIndex(t, b.archive.release(b.clock, hello1))
	text := b.archive.release(b.clock, hello1, world1)
	wantRefusal(t, b.signer.DecideIndex(t.Context(), b.request(t, text)).Error, bus.KindUnavailable, "must first read their votes")

	b.box.refuses = false
	b.publishIndex(t, text)
}

//go:build e2e

package repositories_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

// The first hints about a wrong place begin with these words.
const (
	wrongDirectory = "the directory is probably not the one that has the repository"
	wrongRemote    = "REMOTE in the job, or --remote, probably points to another place"
)

// offer asks for a rebuilt file, and has a rebuilder answer as its process would.
func (l *repoFixture) offer(f *packageFile, rebuilder string, o bus.Offer) (bus.ExplainClient, *bus.ArtifactPiece) {
	_, err := l.PublisherConn.RequestArtifacts(l.t.Context(), l.Publisher.Name(), bus.DeliveryRequest{Release: f.release, Names: []string{f.path}})
	l.must(err)
	client := bus.ExplainClient{Conn: l.Agents[rebuilder], Rebuilder: rebuilder}
	o.Release = f.release
	next, err := client.OfferArtifacts(l.t.Context(), o)
	l.must(err)
	return client, next
}

// refused runs reprosign publish, wants a refusal without a signature, and returns the output.
func (l *repoFixture) refused(args ...string) string {
	l.t.Helper()
	made := l.IndexDevice.Made.Load()
	out := l.Run(l.t, failure.Refused, append([]string{"reprosign", "publish"}, args...)...)
	if n := l.IndexDevice.Made.Load() - made; n != 0 {
		l.t.Errorf("%d signatures were made, want 0", n)
	}
	return out
}

// advised returns the command of the first hint that contains a text.
func (l *repoFixture) advised(out, text string) string {
	l.t.Helper()
	for line := range strings.Lines(out) {
		_, command, found := strings.Cut(line, ": reprosign publish ")
		if found && strings.Contains(line, text) {
			return "reprosign publish " + strings.TrimSpace(command)
		}
	}
	l.t.Fatalf("no hint with %q has a command:\n%s", text, out)
	return ""
}

func (l *repoFixture) sh(script string) string {
	l.t.Helper()
	return l.Run(l.t, 0, "sh", "-ec", script)
}

// wantOffered has the client, which has seen the earlier indexes, install everything.
func (l *repoFixture) wantOffered(files ...*packageFile) {
	l.t.Helper()
	l.listed = listing{}
	for _, f := range files {
		l.listed[f.name] = f
	}
	l.wantClientMatchesModel()
}

func TestE2EANewDirectoryNeedsAVersionOfEachListedPackage(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{})
	bad := buildDeb(t, "bad", "1")
	all := []string{buildDeb(t, "hello", "1"), buildDeb(t, "world", "1"), bad}
	testkit.Must(publishOne(t.Context(), s.client, publish.Change{Dir: s.dir, Add: all, Fields: []string{"Origin=Example"}}))
	s.withdraw(attest.Withdrawal{File: attest.SHA256(testkit.Must(os.ReadFile(bad)))})

	s.dir = t.TempDir()
	newer := buildDeb(t, "hello", "2")
	s.wantStaleWith(t, wrongDirectory, newer)
	s.publish(t, nil, newer, all[1])
	wantListed(t, s.releaseFile(), "hello 2", "world 1")
	harness.Expect(t, string(testkit.Must(os.ReadFile(s.releaseFile()))), "Origin: Example\n")

	result := testkit.Must(publishOne(t.Context(), s.client, publish.Change{Dir: t.TempDir(), Add: []string{newer}, Supersede: true}))
	if got := fmt.Sprint(result.Left); got != "[pool/stable/world_1_amd64.deb]" {
		t.Errorf("%s left the index, want world", got)
	}
}

// pacman does not read the date in a database, and the signer does not compare it. Only the time of the
// file tells a client that the database is new.
func TestE2EPacmanGetsADatabaseFromAnotherDirectoryAtOnce(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	l := newRepoFixture(t, repoTool{format: policy.IndexPacman, start: startPublish}, programs)
	first, second, third := l.rebuilt("hello", 1), l.rebuilt("hello", 2), l.rebuilt("hello", 3)

	// When runs follow each other quickly, their dates get a few seconds ahead of the clock.
	r := testkit.Must(repodir.Open(l.in("www"), policy.IndexPacman, "main"))
	testkit.Must(r.Write(r.NextDate(time.Now().Add(4*time.Second)), 0))
	testkit.Check(t, r.Publish(), r.Close())
	l.sh("reprosign publish www " + first.path + "; cp -a www outdated")
	l.wantOffered(first)

	l.sh("rm -r www; reprosign publish www " + second.path)
	l.wantOffered(second)

	l.sh("rm -r www; mv outdated www; reprosign publish www --supersede " + third.path)
	l.wantOffered(third)
}

func TestE2EAnInterruptedRestoreCanBeRepeated(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	p.publish(t, nil, buildDeb(t, "hello", "1"))
	mirror := p.dir
	p.dir = filepath.Join(t.TempDir(), "lost")

	p.IndexDevice.Fail(key.ErrUnavailable)
	restore := publish.Change{Dir: p.dir, Add: []string{mirror}, Restore: true, AcceptsLosses: true}
	if _, err := publishOne(p.interruptAt(t, key.Fault(key.ErrUnavailable)), p.client, restore); err == nil {
		t.Fatal("signed without the device")
	}
	p.IndexDevice.Recover()
	restore.Add = nil // The first run has put the file back.
	testkit.Must(publishOne(t.Context(), p.client, restore))
	wantListed(t, p.releaseFile(), "hello 1")
	wantApt(t, 0, p.dir, p.IndexCertificate)
}

// misleadingStore is a store whose answers about the last signed index a test can change.
type misleadingStore struct {
	coordinator.Store

	last   atomic.Pointer[attest.Digest]
	pieces atomic.Pointer[func([]byte, error) ([]byte, error)]
}

func newMisledPublishing(t *testing.T) (*publisherFixture, *misleadingStore) {
	t.Helper()
	s := &misleadingStore{}
	wrap := func(store coordinator.Store) coordinator.Store {
		s.Store = store
		return s
	}
	return newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{Store: wrap})), s
}

func (s *misleadingStore) LastSignedIndex(ctx context.Context, suite, index string) (attest.Digest, error) {
	if last := s.last.Load(); last != nil {
		return *last, nil
	}
	return s.Store.LastSignedIndex(ctx, suite, index)
}

func (s *misleadingStore) Piece(ctx context.Context, p bus.PieceOf) ([]byte, error) {
	data, err := s.Store.Piece(ctx, p)
	if change := s.pieces.Load(); change != nil {
		return (*change)(data, err)
	}
	return data, err
}

// DropFiles deletes nothing, so that the store can still serve an earlier index.
func (*misleadingStore) DropFiles(context.Context) error { return nil }

func (p *publisherFixture) restoreError(t *testing.T, dir string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	_, err := publishOne(ctx, p.client, publish.Change{Dir: dir, Add: []string{p.dir}, Restore: true, AcceptsLosses: true})
	return err
}

func TestE2EARestoreDoesNotBelieveTheCoordinator(t *testing.T) {
	t.Parallel()
	p, store := newMisledPublishing(t)
	harness.Expect(t, fmt.Sprint(p.restoreError(t, t.TempDir())), "was never signed")
	earlier := p.publish(t, nil, buildDeb(t, "hello", "1")).Request
	// Decisions have times in whole seconds.
	decided := func() attest.Time {
		x := testkit.Must(signindex.LastSigned(t.Context(), p.client, p.target()))
		return testkit.Must(signindex.VerifySigned(t.Context(), p.client, x)).Decided
	}
	then := decided()
	for i := 0; decided() == then; i++ {
		p.publish(t, nil, buildDeb(t, "world", fmt.Sprint(i)))
	}

	otherList := func(data []byte, err error) ([]byte, error) {
		return bytes.Replace(data, []byte("Description: hello"), []byte("Description: hullo"), 1), err
	}
	store.pieces.Store(&otherList)
	harness.Expect(t, fmt.Sprint(p.restoreError(t, t.TempDir())), "does not match its digest")
	store.pieces.Store(nil)

	foreign := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	p.client.Trust, foreign.client.Trust = foreign.client.Trust, p.client.Trust
	harness.Expect(t, fmt.Sprint(p.restoreError(t, t.TempDir())), "verifying the last signed index")
	p.client.Trust = foreign.client.Trust

	store.last.Store(&earlier)
	harness.Expect(t, fmt.Sprint(p.restoreError(t, p.dir)), "but the coordinator's last signed index at", "nothing was restored")
}

func (p *publisherFixture) target() signindex.Target {
	suite := &p.Version.Suites[0]
	return signindex.Target{Suite: suite, Index: &suite.Indexes[0]}
}

func TestE2EAPublisherDownloadsOnlyTheFilesOfASignedIndex(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	const secret = "the source of another publisher"
	x := harness.WriteIndex(0, harness.PackageNamed("hello"))
	a.Upload(t, x.Release, x.List, secret)
	q := a.Submission(t, x)
	q.Files = append(q.Files, harness.RepositoryFile(secret))
	request := a.SubmitIndex(t, q).Request
	a.AwaitIndex(t, request, bus.IndexSigned)
	download := func(request attest.Digest, content string) error {
		file, err := a.PublisherConn.OpenIndexFile(t.Context(), a.Publisher.Name(), request, harness.RepositoryFile(content))
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, file)
		return errors.Join(err, file.Close())
	}
	testkit.Check(t, download(request, x.Release), download(request, x.List))
	if err := download(request, secret); bus.KindOf(err) != bus.KindDenied {
		t.Errorf("a file that only the request names: %v, want a denial", err)
	}
	if err := download(attest.Digest{1}, x.Release); bus.KindOf(err) != bus.KindNotFound {
		t.Errorf("an unknown request: %v, want that it is not found", err)
	}

	// The index has the form of another tool, which publish cannot continue.
	p := newPublisherFixture(t, a)
	harness.Expect(t, fmt.Sprint(p.restoreError(t, t.TempDir())), "another tool has written it; it lists hello 1.0")
}

//go:build e2e

package cycle_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// run runs reprosign, and wants this exit status.
func (d *fixture) run(t *testing.T, status int, args ...string) string {
	t.Helper()
	c := d.command(t, args...)
	out, err := c.CombinedOutput()
	if c.ProcessState == nil || c.ProcessState.ExitCode() != status {
		t.Fatalf("reprosign %s: %v, want exit status %d:\n%s", strings.Join(args, " "), err, status, out)
	}
	return string(out)
}

func (d *fixture) get(t *testing.T, status int, release attest.Digest, dir string, more ...string) string {
	t.Helper()
	return d.run(t, status, append([]string{"fetch", release.String(), "--out", dir, "--timeout=2m"}, more...)...)
}

// wantFiles compares the names in a directory.
func (d *fixture) wantFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(d.work, dir))
	testkit.Check(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("%s has %v, want %v", dir, got, want)
	}
}

func TestE2EReleasesShareADirectoryAndNoOtherFileIsReplaced(t *testing.T) {
	t.Parallel()
	second, _ := harness.AnotherCertificate(t)
	d := newFixture(t, harness.Options{Also: []signer.Certificate{second}, Change: func(p *policy.Policy) {
		c := p.Suites[0].Certificates[0]
		c.Fingerprint = second.Certificate.Fingerprint()
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, c)
	}})
	empty, shared, own := output{"empty", 0}, output{"hello.tar", 3*bus.MaxPiece + 1}, output{"own", 10}
	one, two := d.release(t, "1.0", empty, shared), d.release(t, "2.0", shared, own)
	harness.Expect(t, d.get(t, failure.Timeout, one, "dist", "--timeout=0"), "no process of ", "have lost them", "put them into dist")

	// The publisher's own copy needs no agent, whatever its name.
	shared.writeTo(t, filepath.Join(d.work, "mine", shared.name))
	d.run(t, 0, "wait", "mine/hello.tar", "--out", "copied")
	d.run(t, 0, "verify", "--dir", "copied")

	d.serveOutputs(t)
	harness.Expect(t, d.get(t, 0, one, "dist"), "ok: dist: 2 files stored with their signatures")
	stat := func() os.FileInfo { return testkit.Must(os.Stat(filepath.Join(d.work, "dist", shared.name))) }
	first := stat()
	if out := d.get(t, 0, two, "dist") + d.get(t, 0, one, "dist"); !stat().ModTime().Equal(first.ModTime()) {
		t.Errorf("a file that is there is downloaded again:\n%s", out)
	}
	d.wantFiles(t, "dist", "empty", "empty.asc", "hello.tar", "hello.tar.asc", "own", "own.asc", one.String()+".evidence.json", two.String()+".evidence.json")
	d.run(t, 0, "verify", "--dir", "dist")
	for i, certificate := range [][]byte{d.Certificate.Armor(), second.Certificate.Armor()} {
		keyring := filepath.Join(d.work, "certificate.asc")
		testkit.Check(t, os.WriteFile(keyring, certificate, 0o644))
		path := filepath.Join(d.work, "dist", shared.name)
		if out, err := exec.CommandContext(t.Context(), "sqv", "--keyring", keyring, path+".asc", path).CombinedOutput(); (err == nil) != (i == 0) {
			t.Errorf("sqv with certificate %d, of which only the first signs the .asc: %v\n%s", i, err, out)
		}
	}

	for _, name := range []string{"own", "own.asc", two.String() + ".evidence.json"} {
		dir := "with-" + name
		output{"other", own.size}.writeTo(t, filepath.Join(d.work, dir, name))
		harness.Expect(t, d.get(t, failure.Failed, two, dir), name+" exists, is not the file of this release")
		d.wantFiles(t, dir, name)
	}
	outdated, err := os.ReadFile(filepath.Join(d.work, "dist/empty.asc"))
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(filepath.Join(d.work, "dist/own.asc"), outdated, 0o644))
	harness.Expect(t, d.get(t, 0, two, "dist"), "own.asc was from an earlier download")
	d.run(t, 0, "verify", "--dir", "dist")

	content, err := io.ReadAll(own.content())
	testkit.Check(t, err)
	withdrawAndSettle(t, d.Installation, fileWithdrawal(t, attest.SHA256(content), d.Admins[0]))
	d.get(t, failure.Refused, two, "withdrawn")
	withdrawAndSettle(t, d.Installation, withdrawal(t, one, attest.RoleAdmin, d.Admins[0]))
	d.get(t, failure.Refused, one, "withdrawn")
	if left, _ := filepath.Glob(filepath.Join(d.work, "withdrawn/*")); left != nil {
		t.Errorf("withdrawn releases left %v", left)
	}
}

// tampering is a store whose answers about artifacts a test can hold back or change.
type tampering struct {
	coordinator.Store

	piece atomic.Pointer[func(bus.ArtifactPiece, []byte) (available bool)]
	state atomic.Pointer[func(*coordinator.DeliveryState)]
}

func (s *tampering) wrap(writer coordinator.Store) coordinator.Store {
	s.Store = writer
	return s
}

func (s *tampering) ArtifactPiece(ctx context.Context, p bus.ArtifactPiece) ([]byte, error) {
	data, err := s.Store.ArtifactPiece(ctx, p)
	if change := s.piece.Load(); change != nil && err == nil && !(*change)(p, data) {
		err = coordinator.ErrUnavailable
	}
	return data, err
}

func (s *tampering) RequestArtifacts(ctx context.Context, q bus.DeliveryRequest, limit int64) (coordinator.DeliveryState, error) {
	d, err := s.Store.RequestArtifacts(ctx, q, limit)
	if change := s.state.Load(); change != nil && q.Names != nil {
		(*change)(&d)
	}
	return d, err
}

// startFetch starts a download into dist, and returns when it has said something.
func (d *fixture) startFetch(t *testing.T, release attest.Digest, until string) *exec.Cmd {
	t.Helper()
	c := d.command(t, "fetch", release.String(), "--out", "dist", "--timeout=2m")
	stderr, err := c.StderrPipe()
	testkit.Check(t, err)
	testkit.Check(t, c.Start())
	var said strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(stderr, &said)); !strings.Contains(said.String(), until); {
		if !lines.Scan() {
			t.Fatalf("the command did not say %q:\n%s", until, said.String())
		}
	}
	return c
}

// askRebuilder has a rebuilder without a process asked for a file, and returns what uploads it.
func (d *fixture) askRebuilder(t *testing.T, release attest.Digest, o output) (upload func()) {
	t.Helper()
	_, err := d.PublisherConn.RequestArtifacts(t.Context(), d.Publisher.Name(), bus.DeliveryRequest{Release: release, Names: []string{o.name}})
	testkit.Check(t, err)
	name := d.Rebuilders[1].Name()
	client := bus.ExplainClient{Conn: d.Agents[name], Rebuilder: name}
	next, err := client.OfferArtifacts(t.Context(), bus.Offer{Release: release})
	if next == nil {
		t.Fatalf("%s is not asked: %v", name, err)
	}
	return func() {
		if err := client.UploadBuildFile(t.Context(), next.BuildFile(), o.content()); err != nil {
			t.Error(err)
		}
	}
}

func TestE2EASlowUploadIsNotCutOff(t *testing.T) {
	t.Parallel()
	var tamper tampering
	d := newFixture(t, harness.Options{Store: tamper.wrap})
	file := output{"file", 10}
	release := d.release(t, "1.0", file)
	upload := d.askRebuilder(t, release, file)

	// The piece is under way for as long as on a link of 1 Mbit/s.
	first := sync.OnceValue(time.Now)
	tamper.state.Store(new(func(*coordinator.DeliveryState) {
		if time.Since(first()) > 7*time.Second {
			tamper.state.Store(nil)
			upload()
		}
	}))
	out := d.get(t, 0, release, "dist", "--timeout=0")
	if strings.Contains(out, "waiting:") {
		t.Errorf("the command blames the rebuilders:\n%s", out)
	}
}

func TestE2EFilesThatNobodyHasEndTheDownload(t *testing.T) {
	t.Parallel()
	d := newFixture(t, harness.Options{})
	gone := output{"gone", 10}
	release := d.release(t, "1.0", gone)
	testkit.Check(t, os.RemoveAll(d.outputs.Outputs(release)))
	q := bus.DeliveryRequest{Release: release, Names: []string{gone.name}}
	for _, key := range d.Rebuilders[1:] {
		_, err := d.PublisherConn.RequestArtifacts(t.Context(), d.Publisher.Name(), q)
		agent := bus.ExplainClient{Conn: d.Agents[key.Name()], Rebuilder: key.Name()}
		_, offered := agent.OfferArtifacts(t.Context(), bus.Offer{Release: release})
		_, missed := agent.OfferArtifacts(t.Context(), bus.Offer{Release: release, Missing: gone.name})
		testkit.Check(t, errors.Join(err, offered, missed))
	}
	waiting := d.startFetch(t, release, "if no rebuilder has them any more, get them from")
	d.serveOutputs(t)
	if waiting.Wait() == nil {
		t.Error("the command that waited has succeeded")
	}
	harness.Expect(t, d.get(t, failure.Failed, release, "dist"), "no rebuilder has gone any more", "put them into dist")
	gone.writeTo(t, filepath.Join(d.work, "dist", gone.name))
	d.get(t, 0, release, "dist")
	d.run(t, 0, "verify", "--dir", "dist")
}

// invalidDeliveries refuses every request for artifacts as invalid.
type invalidDeliveries struct{ coordinator.Store }

func (invalidDeliveries) RequestArtifacts(context.Context, bus.DeliveryRequest, int64) (coordinator.DeliveryState, error) {
	return coordinator.DeliveryState{}, bus.Errorf(bus.KindInvalid, "unknown member")
}

func TestE2EFetchWritesNoSignatureIfItsCheckForWithdrawalsIsRefused(t *testing.T) {
	t.Parallel()
	d := newFixture(t, harness.Options{Store: func(s coordinator.Store) coordinator.Store { return invalidDeliveries{s} }})
	file := output{"file", 10}
	release := d.release(t, "1.0", file)
	file.writeTo(t, filepath.Join(d.work, "dist", file.name))
	harness.Expect(t, d.get(t, failure.Failed, release, "dist"), "unknown member")
	if written, err := filepath.Glob(filepath.Join(d.work, "dist", "[^.]*")); err != nil || len(written) != 1 {
		t.Errorf("the directory has %q, %v; want only the file that was there", written, err)
	}
}

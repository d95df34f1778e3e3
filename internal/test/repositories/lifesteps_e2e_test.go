//go:build e2e

package repositories_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// repoFixture is an installation, a repository in the directory www that a tool manages,
// and a client of that repository.
type repoFixture struct {
	*harness.Repository
	*harness.Workspace
	model

	t      *testing.T
	tool   repoTool
	random *rand.Rand
	key    *heldKey
	hooks  string // directory of the scripts
	server string // URL of the repository
	files  []*packageFile

	relations bool // whether rebuilders also vote on relations
}

// heldKey is a signing device that a test can block in the middle of a signature.
type heldKey struct {
	*harness.Device

	hold atomic.Pointer[hold]
}

type hold struct{ entered, released chan struct{} }

func (k *heldKey) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	if h := k.hold.Swap(nil); h != nil {
		close(h.entered)
		<-h.released
	}
	return k.Device.Sign(ctx, digest)
}

func newRepoFixture(t *testing.T, tool repoTool, programs string, changes ...func(*policy.Policy)) *repoFixture {
	t.Helper()
	certificate, device := harness.AnotherCertificate(t)
	l := &repoFixture{t: t, tool: tool, key: &heldKey{Device: device}, model: model{attest.IndexAll, listing{}, listing{}, map[string]bool{}}}
	certificate.Key = l.key
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{certificate}, Change: func(p *policy.Policy) {
		harness.AddIndex(p, l.rule, certificate.Certificate)
		p.Suites[0].Indexes[0].Format = tool.format
		p.Suites[0].Kinds = []string{packaging.Deb, packaging.Pacman}
		p.Publishers[0].Quota = 10_000
		for _, change := range changes {
			change(p)
		}
	}})
	l.Repository = &harness.Repository{Installation: h, IndexDevice: device, IndexCertificate: certificate.Certificate}
	l.Workspace = l.PrepareWorkspace(t)
	l.Environ = append(l.Environ, "HOME="+l.in(""), "REPROSIGN_KEY="+l.in("publisher.pem"))
	l.must(os.Symlink(filepath.Join(programs, "reprosign"), l.in("reprosign")))
	l.hooks = testkit.Path("deploy/hooks")
	l.must(os.Mkdir(l.in("www"), 0o755))
	server := httptest.NewServer(http.FileServer(http.Dir(l.in("www"))))
	t.Cleanup(server.Close)
	l.server = server.URL
	l.startClient()
	tool.start(l)
	return l
}

func (l *repoFixture) in(name string) string { return filepath.Join(l.Workspace.Dir, name) }

func (l *repoFixture) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *repoFixture) read(name string) []byte {
	l.t.Helper()
	data, err := os.ReadFile(l.in(name))
	l.must(err)
	return data
}

// rebuild submits a release of f, casts a quorum of votes, and waits until it is signed.
func (l *repoFixture) rebuild(f *packageFile) {
	request, b := l.build(f)
	sealed, err := request.Seal(l.Publisher)
	l.must(err)
	f.release = l.Submit(l.t, bus.SubmitRequest{Request: sealed})
	for _, key := range l.quorum() {
		l.Publish(l.t, key.Name(), l.Statement(l.t, f.release, key, b))
	}
	l.AwaitState(l.t, f.release, bus.StateSigned)
}

// quorum returns as many rebuilders as must agree.
func (l *repoFixture) quorum() []attest.SigningKey { return l.Rebuilders[:l.Options.Threshold] }

// build returns the request for a file, and what rebuilders vote on.
func (l *repoFixture) build(f *packageFile) (attest.Request, harness.Built) {
	kind := map[policy.IndexFormat]string{policy.IndexApt: packaging.Deb, policy.IndexPacman: packaging.Pacman}[l.tool.format]
	artifact, state, err := attest.HashArtifact(bytes.NewReader(l.read(f.path)), f.path, kind)
	l.must(err)
	request, err := attest.ParseRequest(l.Request(l.t, f.version(), nil).Request.Payload)
	l.must(err)
	request.Source = f.name
	b := harness.Built{Artifacts: attest.Artifacts{artifact}, States: []attest.State{state}}
	if l.relations {
		request.Recipe = request.Recipe.WithDerivations(attest.DeriveRelations)
		text, err := packaging.Relations(bytes.NewReader(l.read(f.path)), artifact.Size, kind)
		l.must(err)
		value, state, err := attest.DeriveRelations.Hash(bytes.NewReader(text), f.path)
		l.must(err)
		b.Artifacts, b.States = append(b.Artifacts, value), append(b.States, state)
	}
	return request, b
}

// awaitSigner waits until the signer has read the current log. It does so by getting a new
// release signed.
func (l *repoFixture) awaitSigner() { l.newRebuilt() }

func (l *repoFixture) exemptFor(f *packageFile, d time.Duration) time.Time {
	now := attest.At(time.Now())
	l.approve(attest.Approval{
		Kind: attest.ApprovalListing, Digests: []attest.Digest{attest.SHA256(l.read(f.path))}, Reason: "firmware", At: now, Until: now.Add(d),
	})
	return now.Add(d).Time()
}

// approve logs an approval by both admins.
func (l *repoFixture) approve(a attest.Approval) {
	approval, err := a.Seal(l.Admins[0])
	l.must(err)
	l.must(approval.AddSignature(l.Admins[1]))
	l.submitAndAwait(bus.WithdrawRequest{Approval: approval})
}

// withdrawFile withdraws the release of a file, or the file itself.
func (l *repoFixture) withdrawFile(f *packageFile) {
	w := attest.Withdrawal{Role: attest.RoleAdmin, By: l.Admins[0].Name(), Reason: "malware", At: attest.At(time.Now())}
	w.Release = pick(l, f.release, attest.Digest{})
	if w.Release.IsZero() {
		w.File = attest.SHA256(l.read(f.path))
	}
	sealed, err := w.Seal(l.Admins[0])
	l.must(err)
	l.submitAndAwait(bus.WithdrawRequest{Withdrawal: sealed})
}

// submitAndAwait sends a withdrawal or approval to the coordinator, and waits until the
// signer has read it from the log.
func (l *repoFixture) submitAndAwait(q bus.WithdrawRequest) {
	_, err := l.PublisherConn.Withdraw(l.t.Context(), q)
	l.must(err)
	l.awaitSigner()
}

func (l *repoFixture) nextPolicy(change func(*policy.Index)) {
	l.enactPolicy(func(p *policy.Policy) { change(&p.Suites[0].Indexes[0]) })
}

// enactPolicy submits the next policy with change applied, and waits until it is in force.
func (l *repoFixture) enactPolicy(change func(*policy.Policy)) {
	l.Envelope = l.Successor(l.t, change)
	l.SubmitPolicy(l.t, l.Envelope)
	<-l.Admitted
	l.awaitSigner()
}

// noSignal makes runInterrupted wait for the command's own timeout instead of sending a
// signal.
const noSignal = syscall.Signal(0)

// runInterrupted runs the command for e, ends it with signal while the device is blocked,
// and then lets the device sign. It reports whether the request reached the device.
func (l *repoFixture) runInterrupted(e edit, signal syscall.Signal) bool {
	h := &hold{make(chan struct{}), make(chan struct{})}
	defer close(h.released)
	l.key.hold.Store(h)
	words := l.tool.command(l, e)
	cmd := exec.CommandContext(l.t.Context(), "env", words...)
	var out bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = l.in(""), l.Environ, &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if signal == noSignal {
		cmd.Env = append(cmd.Environ(), "OPTIONS=--timeout=3s")
	}
	l.must(cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	var err error
	select {
	case <-h.entered:
		if signal != noSignal {
			l.must(syscall.Kill(-cmd.Process.Pid, signal))
		}
		err = <-ended
	case err = <-ended:
	}
	requested := l.key.hold.Swap(nil) == nil
	if err == nil || !requested && signal != noSignal {
		l.t.Fatalf("%q ended with %v:\n%s", words, err, &out)
	}
	l.must(os.RemoveAll(l.in("db/lockfile"))) // reprepro requires this after it was killed
	return requested
}

// requestDated requests a signature for the served Release file with its Date changed to
// date, and checks that it is refused.
func (l *repoFixture) requestDated(date time.Time) {
	dist := "dists/" + evidencetest.Suite
	l.must(os.RemoveAll(l.in("dated")))
	l.Run(l.t, 0, "cp", "-rL", "www/"+dist, "dated")
	text := regexp.MustCompile(`(?m)^Date: .*$`).ReplaceAllString(string(l.read("dated/Release")), "Date: "+date.UTC().Format("Mon, 2 Jan 2006 15:04:05 MST"))
	l.Write(l.t, "dated/Release", text)
	l.Run(l.t, 3, "reprosign", "index", "sign", "dated/Release")
}

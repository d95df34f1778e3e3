//go:build e2e

package cycle_test

import (
	"context"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// output is a file that a build produces. Its content is derived from its name and size.
type output struct {
	name string
	size int64
}

func (o output) content() io.Reader {
	return io.LimitReader(rand.NewChaCha8(attest.SHA256([]byte(o.name))), o.size)
}

func (o output) writeTo(t *testing.T, path string) {
	t.Helper()
	testkit.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	f, err := os.Create(path)
	testkit.Check(t, err)
	_, err = io.Copy(f, o.content())
	testkit.Check(t, err)
	testkit.Check(t, f.Close())
}

// fixture is an installation whose first rebuilder keeps build outputs in a spool, together
// with a publisher's working directory.
type fixture struct {
	*harness.Installation

	outputs *rebuilder.Spool
	work    string // has the command and the trust file
}

func newFixture(t *testing.T, o harness.Options) *fixture {
	t.Helper()
	d := &fixture{Installation: harness.Start(t, o), work: t.TempDir()}
	var err error
	d.outputs, err = rebuilder.OpenSpool(filepath.Join(t.TempDir(), "spool"))
	testkit.Check(t, err)
	t.Cleanup(func() { _ = d.outputs.Close() })
	trust, err := d.Pinned.Encode()
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(filepath.Join(d.work, "trust.json"), trust, 0o644))
	harness.BuildCommand(t, d.work)
	return d
}

// release submits a release, stores outputs in the spool, publishes a vote for them from
// every rebuilder, and waits until the release is signed. outputs must be sorted by name.
func (d *fixture) release(t *testing.T, version string, outputs ...output) attest.Digest {
	t.Helper()
	release := d.Submit(t, d.Request(t, version, nil))
	var b harness.Built
	for _, o := range outputs {
		a, state, err := attest.HashArtifact(o.content(), o.name, "deb")
		testkit.Check(t, err)
		b.Artifacts, b.States = append(b.Artifacts, a), append(b.States, state)
	}
	first := spoolVote(t, d.Installation, d.outputs, release, d.Rebuilders[0], b)
	for _, o := range outputs {
		o.writeTo(t, filepath.Join(d.outputs.Outputs(release), o.name))
	}
	d.Publish(t, d.Rebuilders[0].Name(), first.vote)
	for _, key := range d.Rebuilders[1:] {
		v := d.Statement(t, release, key, b)
		d.Publish(t, key.Name(), v)
		testkit.Eventually(t, "vote stored", func() bool {
			_, counted, late := d.Answers(t, key.Name(), v.Envelope.Digest())
			return len(counted)+len(late) == 1
		})
	}
	d.AwaitState(t, release, bus.StateSigned)
	return release
}

// withoutTasks is a bus connection that delivers no tasks, so that its rebuilder builds
// nothing.
type withoutTasks struct{ *bus.Conn }

func (withoutTasks) Tasks(ctx context.Context, _ string, _ int, _ func(context.Context, bus.TaskMessage)) error {
	<-ctx.Done()
	return nil
}

// serveOutputs starts the first rebuilder, which serves the outputs in its spool.
func (d *fixture) serveOutputs(t *testing.T) {
	t.Helper()
	key := d.Rebuilders[0]
	agent, err := rebuilder.New(rebuilder.Config{
		Name: key.Name(), Key: key, Trust: d.Trust(t), Bus: withoutTasks{d.Agents[key.Name()]}, Spool: d.outputs, Slots: 1,
		Backends: []backend.Backend{backend.Command(backend.Fetcher{}, nil)}, Log: harness.Logger(t),
	})
	testkit.Check(t, err)
	testkit.Background(t, agent.Run)
}

// command returns a command that runs reprosign with the publisher's settings.
func (d *fixture) command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	c := exec.CommandContext(t.Context(), filepath.Join(d.work, "reprosign"), args...)
	c.Dir = d.work
	c.Env = append(d.PublisherEnv(), "HOME="+d.work, "REPROSIGN_TRUST=trust.json")
	return c
}

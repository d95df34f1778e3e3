//go:build long || bench

package e2e_test

import (
	"context"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func orFail(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// output is a file that a build gives. Its name and size decide its content.
type output struct {
	name string
	size int64
}

func (o output) content() io.Reader {
	return io.LimitReader(rand.NewChaCha8(attest.SHA256([]byte(o.name))), o.size)
}

func (o output) writeTo(t *testing.T, path string) {
	t.Helper()
	orFail(t, os.MkdirAll(filepath.Dir(path), 0o755))
	f, err := os.Create(path)
	orFail(t, err)
	_, err = io.Copy(f, o.content())
	orFail(t, err)
	orFail(t, f.Close())
}

// depot is a house whose first rebuilder has a spool with outputs, and a publisher's directory.
type depot struct {
	*house

	outputs *rebuilder.Spool
	work    string // has the command and the trust file
}

func newDepot(t *testing.T, o houseOptions) *depot {
	t.Helper()
	d := &depot{house: newHouse(t, o), work: t.TempDir()}
	var err error
	d.outputs, err = rebuilder.OpenSpool(filepath.Join(t.TempDir(), "spool"))
	orFail(t, err)
	t.Cleanup(func() { _ = d.outputs.Close() })
	trust, err := d.pinned.Encode()
	orFail(t, err)
	orFail(t, os.WriteFile(filepath.Join(d.work, "trust.json"), trust, 0o644))
	buildCommand(t, d.work)
	return d
}

// release has all rebuilders vote for outputs, sorted by name, and returns when they are signed.
func (d *depot) release(t *testing.T, version string, outputs ...output) attest.Digest {
	t.Helper()
	release := d.submit(t, d.request(t, version, nil))
	var b built
	for _, o := range outputs {
		a, state, err := attest.HashArtifact(o.content(), o.name, "deb")
		orFail(t, err)
		b.artifacts, b.states = append(b.artifacts, a), append(b.states, state)
	}
	first := d.spool(t, d.outputs, release, d.Rebuilders[0], b)
	for _, o := range outputs {
		o.writeTo(t, filepath.Join(d.outputs.Outputs(release), o.name))
	}
	d.publish(t, d.Rebuilders[0].Name(), first.vote)
	for _, key := range d.Rebuilders[1:] {
		v := d.statement(t, release, key, b)
		d.publish(t, key.Name(), v)
		d.eventually(t, "vote stored", func() bool {
			_, counted, late := d.answers(t, key.Name(), v.Envelope.Digest())
			return len(counted)+len(late) == 1
		})
	}
	d.awaitState(t, release, coordinator.Signed)
	return release
}

// withoutTasks is the bus of an agent that builds nothing.
type withoutTasks struct{ *bus.Conn }

func (withoutTasks) Tasks(ctx context.Context, _ string, _ int, _ func(context.Context, bus.TaskMessage)) error {
	<-ctx.Done()
	return nil
}

// serveOutputs starts the agent that has the spool.
func (d *depot) serveOutputs(t *testing.T) {
	t.Helper()
	key := d.Rebuilders[0]
	agent, err := rebuilder.New(rebuilder.Config{
		Name: key.Name(), Key: key, Trust: d.trust(t), Bus: withoutTasks{d.agents[key.Name()]}, Spool: d.outputs, Slots: 1,
		Backends: []backend.Backend{backend.Command(backend.Fetcher{}, nil)}, Log: logger(t),
	})
	orFail(t, err)
	background(t, agent.Run)
}

// command prepares reprosign with the publisher's settings.
func (d *depot) command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	name := d.Publisher.Name()
	c := exec.CommandContext(t.Context(), filepath.Join(d.work, "reprosign"), args...)
	c.Dir, c.Env = d.work, []string{
		"HOME=" + d.work, "REPROSIGN_NAME=" + name, "REPROSIGN_TRUST=trust.json",
		"REPROSIGN_NATS_URL=" + d.url, "REPROSIGN_NATS_SEED=" + d.seeds[bus.Identity{Role: bus.RolePublisher, Name: name}],
	}
	return c
}

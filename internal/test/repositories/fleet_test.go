//go:build long || bench

package repositories_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/zstd"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const (
	// kernel is the package of which no two builds are equal.
	kernel = "linux"

	// Each of the three operators has two slots. The first operator has them on two machines.
	fleetMachines    = 4
	slotsPerOperator = 2
	fleetSlots       = 3 * slotsPerOperator
)

// fleet runs the real rebuilders of three operators. Their builds start no program, and
// only write a pacman package.
type fleet struct {
	*harness.Installation

	t  *testing.T
	db *pgx.Conn

	relations bool // whether rebuilders also vote on relations

	// during is called as the body of each build. taken, if not nil, is called for each
	// task that the bus delivers to a machine.
	during func(context.Context, backend.Job) error
	taken  func(rebuilder string, m bus.TaskMessage)

	mu     sync.Mutex
	builds []finishedBuild
}

// finishedBuild is a build that has ended, even if it was cut off.
type finishedBuild struct {
	machine         int
	rebuilder       string
	source, version string
	begun, ended    time.Time
}

// start starts all machines, and waits until the coordinator knows their slots, from which
// it derives how many releases to open.
func (f *fleet) start() {
	f.db = testkit.Must(pgx.Connect(f.t.Context(), f.DSN))
	f.t.Cleanup(func() { testkit.Check(f.t, f.db.Close(context.WithoutCancel(f.t.Context()))) })
	box := sandboxtest.Open(f.t, sandboxtest.Config(sandboxtest.Dir(f.t)))
	f.startMachine(0, f.Rebuilders[0], 1, box)
	f.startMachine(1, f.Rebuilders[0], 1, box)
	f.startMachine(2, f.Rebuilders[1], slotsPerOperator, box)
	f.startMachine(3, f.Rebuilders[2], slotsPerOperator, box)
	testkit.Eventually(f.t, "the heartbeats", func() bool { return f.count(`reprosign.agents`) == fleetMachines })
}

func (f *fleet) startMachine(number int, key attest.SigningKey, slots int, box *sandbox.Sandbox) {
	m := &fleetMachine{fleet: f, number: number, rebuilder: key.Name()}
	m.Conn = f.Connect(f.t, bus.Identity{Role: bus.RoleRebuilder, Name: key.Name()})
	spool := testkit.Must(rebuilder.OpenSpool(f.t.TempDir()))
	f.t.Cleanup(func() { testkit.Check(f.t, spool.Close()) })
	agent, err := rebuilder.New(rebuilder.Config{
		Name: key.Name(), Key: key, Trust: f.Trust(f.t), Bus: m, Spool: spool, Sandbox: box, Slots: slots,
		Backends: []backend.Backend{fakeBackend{m}}, Log: harness.Logger(f.t).With(slog.Int("machine", number)),
	})
	testkit.Check(f.t, err)
	testkit.Background(f.t, agent.Run)
}

// count returns the result of "SELECT count(*) FROM " followed by from.
func (f *fleet) count(from string) (n int) {
	f.t.Helper()
	testkit.Check(f.t, f.db.QueryRow(f.t.Context(), `SELECT count(*) FROM `+from).Scan(&n))
	return n
}

func (f *fleet) queued() int { return f.count(`reprosign.queue`) }

func (f *fleet) finished() []finishedBuild {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clip(f.builds)
}

// awaitWhileBuilding is like [testkit.Eventually], but restarts the timeout after every
// hundred builds.
func (f *fleet) awaitWhileBuilding(what string, holds func() bool) {
	f.t.Helper()
	for !holds() {
		next := len(f.finished()) + 100
		testkit.Eventually(f.t, what, func() bool { return holds() || len(f.finished()) >= next })
	}
}

// request submits a release request for p, and returns the id that submit would print.
func (f *fleet) request(p *packageFile, urgent bool) attest.Digest {
	f.t.Helper()
	r := testkit.Must(attest.ParseRequest(f.Request(f.t, p.version(), nil).Request.Payload))
	r.Source = p.name
	if f.relations {
		r.Recipe = r.Recipe.WithDerivations(attest.DeriveRelations)
	}
	return f.Submit(f.t, bus.SubmitRequest{Request: testkit.Must(r.Seal(f.Publisher)), Urgent: urgent})
}

// fleetMachine is the bus connection of one rebuilder process. It reports each task to
// fleet.taken.
type fleetMachine struct {
	*bus.Conn

	fleet     *fleet
	number    int
	rebuilder string
}

func (m *fleetMachine) Tasks(ctx context.Context, name string, slots int, handle func(context.Context, bus.TaskMessage)) error {
	return m.Conn.Tasks(ctx, name, slots, func(ctx context.Context, task bus.TaskMessage) {
		if m.fleet.taken != nil {
			m.fleet.taken(name, task)
		}
		handle(ctx, task)
	})
}

// fakeBackend is the build back-end of a fleetMachine.
type fakeBackend struct{ *fleetMachine }

func (fakeBackend) Name() string { return "command" }

func (fakeBackend) Check(backend.Job) error { return nil }

func (fakeBackend) Fetch(_ context.Context, job backend.Job, _ *backend.Site) (backend.Inputs, error) {
	source := job.Recipe.Sources[0]
	return backend.Inputs{{Name: source.Name, SHA256: source.SHA256, Size: source.Size}}, nil
}

func (fakeBackend) Toolchain(context.Context, backend.Job) (map[string]string, error) {
	return map[string]string{}, nil
}

func (s fakeBackend) Build(ctx context.Context, job backend.Job, site *backend.Site, _ io.Writer) (sandbox.Result, error) {
	f, begun := s.fleet, time.Now()
	err := f.during(ctx, job)
	f.mu.Lock()
	f.builds = append(f.builds, finishedBuild{s.number, s.rebuilder, job.Source, job.Version, begun, time.Now()})
	f.mu.Unlock()
	if err != nil {
		return sandbox.Result{}, err
	}
	name, data := pacmanPackage(f.t, job.Source, job.Version)
	return sandbox.Result{}, os.WriteFile(filepath.Join(site.Out, name), data, 0o644)
}

var packageCompressor = testkit.Must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest)))

// pacmanPackage returns a package with the content that [repoFixture.pack] gives it,
// without running a program.
func pacmanPackage(t *testing.T, name, version string) (file string, data []byte) {
	t.Helper()
	info := fmt.Sprintf("pkgname = %s\npkgbase = %[1]s\npkgver = %s\narch = x86_64\nsize = 1\n", name, version)
	if name == kernel {
		info += "pkgdesc = with the module key " + rand.Text() + "\n"
	}
	packed := tarOf(t, []field{{".PKGINFO", info}, {"life/" + name, version}})
	return fmt.Sprintf("%s-%s-x86_64.pkg.tar.zst", name, version), packageCompressor.EncodeAll([]byte(packed), nil)
}

// massRebuild returns n packages. [placeInMassRebuild] recovers the index of each from its
// name.
func massRebuild(n int) (packages []*packageFile) {
	for place := range n {
		packages = append(packages, &packageFile{name: fmt.Sprintf("mass%d", place), number: 1})
	}
	return packages
}

func placeInMassRebuild(source string) (place int, ok bool) {
	_, err := fmt.Sscanf(source, "mass%d", &place)
	return place, err == nil
}

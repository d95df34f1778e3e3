package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// demo holds the state of one run of the demo.
type demo struct {
	screen     *screen
	workspace  *workspace
	supervisor *supervisor

	all          bool // --all
	architecture string
	goCommand    string
	shared       string // sources and programs that all rebuilders may read
	releases     []*release
	signed       *release         // the first signed release, which the attacks use
	archives     []policy.Archive // Debian's archives
	mirrorErr    error            // why a download from Debian's archives failed

	installation setup.Installation // of coordinator, signer and dashboard
	hsm          hsm
	certificates map[string]*openpgp.Certificate // by key id in the HSM
	keys         keyMaker
	policy       *policy.Version
	witnesses    []settings.WitnessAddress
	publisher    *bus.Conn
	user         *aptClient // client with reprosign-verify enabled; nil if that part is skipped

	summary summary
}

// errNotVerified is returned if the demo ran, but some of its checks failed.
var errNotVerified = errors.New("some checks failed; see above")

// run runs the whole demo, and writes its results to dir. With o.once it returns when the
// demo is finished. Otherwise it keeps the dashboard open until ctx is done.
func run(ctx context.Context, s *screen, dir string, o options) error {
	defer s.startRefresh(ctx)()
	dirs, err := newWorkspace(dir, o.cache)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return errors.Join(fmt.Errorf("finding the programs: %w", err), dirs.remove(ctx))
	}
	// A signal cancels parent. The death of one of the demo's processes cancels only ctx.
	parent := ctx
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	d := &demo{screen: s, workspace: dirs, all: o.all, supervisor: &supervisor{bin: filepath.Dir(self), logs: dirs.resultPath(logsDir), fail: fail}}

	if err := d.plan(ctx); err != nil {
		return errors.Join(err, dirs.remove(ctx))
	}
	err = d.runSteps(ctx)
	if err == nil && !o.once {
		d.stayOpen(ctx)
	}
	d.close(ctx)
	switch cause := context.Cause(ctx); {
	case parent.Err() != nil:
		// A signal is the normal way to end a finished demo whose dashboard stays open.
		if !o.once && d.summary.complete {
			return d.result()
		}
		return errors.New("interrupted; nothing is left running")
	case cause != nil: // a process died, which explains every other error
		return cause
	case err != nil:
		return fmt.Errorf("%w\nThe logs of all processes are in %s", err, dirs.resultPath(logsDir))
	}
	return d.result()
}

// runSteps runs the demo, from an empty machine to the summary.
func (d *demo) runSteps(ctx context.Context) error {
	if err := d.workspace.makeResults(); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{
		d.setUp, d.releaseAll, d.publish, d.attack, d.auditSignatures, d.useStolenKey, d.conclude,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// setUp creates the keys and the policy and starts all parties, and compiles Go's standard
// library in parallel.
func (d *demo) setUp(ctx context.Context) error {
	d.screen.section("Keys, policy, processes")
	d.screen.live("starting the parties")
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return d.compileGoLibrary(ctx) })
	group.Go(func() error {
		for _, step := range []func(context.Context) error{
			d.layOut, d.startHSM, d.holdCeremony, d.signPolicy, d.startWitnesses, d.startCoordinator, d.startRest, d.connect,
		} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		d.screen.live("compiling Go's standard library for the first release")
		return nil
	})
	return group.Wait()
}

// startRest starts the signer, the rebuilders and the dashboard, which need the
// coordinator's bus and database.
func (d *demo) startRest(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, start := range []func(context.Context) error{d.startSigner, d.startRebuilders, d.startDashboard} {
		group.Go(func() error { return start(ctx) })
	}
	return group.Wait()
}

// connect writes the publisher's settings, and connects to the bus as the publisher in
// order to watch releases.
func (d *demo) connect(ctx context.Context) error {
	s := settings.CLI{Name: publisherName, Key: d.workspace.partyPath(publisherName, keyFile), Trust: d.policyPath()}
	s.NATS.URL = d.installation.BusURL()
	s.NATS.Seed = d.keys.seeds[publisherName]
	if err := d.configure(publisherName, s); err != nil {
		return err
	}
	var err error
	d.publisher, err = d.dial(ctx, bus.RolePublisher, publisherName)
	return err
}

// dial connects to the bus with a party's own credentials.
func (d *demo) dial(ctx context.Context, role bus.Role, name string) (*bus.Conn, error) {
	return bus.Connect(ctx, bus.Config{
		URL: d.installation.BusURL(), SeedFile: d.keys.seeds[name], Identity: bus.Identity{Role: role, Name: name},
		Logger: slog.New(slog.DiscardHandler),
	})
}

// close stops the processes, and deletes the keys and the database.
func (d *demo) close(ctx context.Context) {
	d.screen.live("stopping %d processes", len(d.supervisor.running))
	if d.publisher != nil {
		d.publisher.Close()
	}
	d.supervisor.stopAll()
	d.screen.clearLive()
	if err := d.workspace.remove(ctx); err != nil {
		d.screen.notable("demo", "could not remove %s: %v", d.workspace.work, err)
	}
}

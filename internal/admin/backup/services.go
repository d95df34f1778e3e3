package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// locate returns the place of the machine's main installation, even if dir belongs to an
// additional rebuilder that the machine runs for another installation.
func locate(dir string) (setup.Place, error) {
	place, err := setup.Locate(dir)
	return setup.Place{Dir: place.Dir}, err
}

// checkBlocked returns an error if the installation is blocked from starting, as it is
// during a restore and after a move to another machine. It also checks the coordinator's
// state directory, which the settings may have put elsewhere.
func checkBlocked(in setup.Existing) error {
	if err := in.CheckBlocked(); err != nil {
		return err
	}
	return config.CheckBlocked(in.Data.Coordinator)
}

// movedReason returns the reason why a machine that has moved is blocked. ticket is the
// one-time public key that identifies the move. Programs of other versions parse the
// sentence up to the ticket, as [reason.MoveTicket] does, so those words must not change.
func movedReason(ticket string, place setup.Place) string {
	return fmt.Sprintf("this installation has moved (ticket %s) and does not start again; if the move failed, run %s", ticket, inPlaceCommand(place))
}

func hasMoved(in setup.Existing) bool { return reason.MoveTicket(checkBlocked(in)) != "" }

// checkStopped returns an error if this machine runs a coordinator, a signer, a rebuilder,
// or one of otherServices. To detect processes that were started by hand, it also tests
// the locks on the data of the signer, the rebuilder and, if listed, the witness. If db is
// a private database, it also tests whether another process runs that. db may be zero.
func checkStopped(ctx context.Context, in setup.Existing, db database, otherServices ...string) error {
	locks := []string{filepath.Join(in.Data.Signer, promisesName), filepath.Join(in.Data.Spool, "lock")}
	if slices.Contains(otherServices, "witness") {
		locks = append(locks, filepath.Join(in.Data.Witness, "lock"))
	}
	// The installation is stopped if no other process runs its database, no lock is held,
	// and none of the services runs.
	if (db.cluster == nil || !db.cluster.Shared) && !slices.ContainsFunc(locks, isLocked) && !in.Runs(ctx, append(otherServices, "coordinator", "signer", "rebuilder")...) {
		return nil
	}
	return failure.Advise(fmt.Errorf("the installation in %s is running", in.Public("")), "stop it first: %s; nothing was changed", stopAdvice(in.Place))
}

// stopAdvice returns the instruction for stopping all processes at p.
func stopAdvice(p setup.Place) string {
	if p.System() {
		return "systemctl stop 'reprosign-*.service'"
	}
	return "press Ctrl-C in reprosign run"
}

// checkAlone returns an error if any coordinator is connected to the database. Such a
// coordinator has the key of the log that is about to end.
func checkAlone(ctx context.Context, db database) error {
	addresses, err := db.coordinators(ctx)
	if err != nil || len(addresses) == 0 {
		// Advise returns nil if err is nil, which means that no coordinator is connected.
		return failure.Advise(err, lostDatabaseAdvice)
	}
	return failure.Advise(fmt.Errorf("a coordinator is connected to the database (address: %s)", strings.Join(addresses, ", ")),
		"stop all coordinators first, and end the sessions of a dead machine with pg_terminate_backend; "+
			"if that coordinator has already begun the next log, join with a new invitation from it instead")
}

func isLocked(path string) bool { return errors.Is(durable.CheckUnlocked(path), durable.ErrInUse) }

// inPlaceCommand returns the command for [RestoreInPlace], for a shell.
func inPlaceCommand(p setup.Place) string { return "reprosign restore --in-place" + dirFlag(p) }

// unitsToStart returns the systemd units to start after a restore whose progress is state.
// It returns nil for an installation that does not run under systemd.
func unitsToStart(in setup.Existing, state progress) []string {
	if !in.System() {
		return nil
	}
	list := append(setup.EnabledUnits(), state.Units...)
	// A backup lists no units if it is of an installation that ran without systemd, or was
	// made by an earlier version. Then use the units that reprosign init creates.
	if in.FromInit() && len(state.Units) == 0 && !slices.Contains(list, "reprosign-coordinator.service") {
		list = append(list, in.Units()...)
	}
	if osfile.Exists(in.Public(RecipientsFile)) {
		list = append(list, "reprosign-backup.timer")
	}
	slices.Sort(list)
	return slices.Compact(list)
}

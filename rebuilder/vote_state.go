package rebuilder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// depositTimeout bounds the wait of a permanent agent for the answer to a deposit.
const depositTimeout = 10 * time.Second

// depositBus is a [Bus] with which the agents of a rebuilder agree on one final statement.
type depositBus interface {
	Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, error)
}

var _ depositBus = (*bus.Conn)(nil)

// depositFunc makes a deposit, or only asks for the first one if d has no statement.
type depositFunc func(d bus.Deposit) (bus.Deposited, error)

// errAnswered is why an agent publishes nothing about a release.
var errAnswered = errors.New("another process of this rebuilder has answered")

// faultError is a fault of the machine that kept a release from its final statement.
type faultError struct{ report backend.Report }

func (e *faultError) Error() string { return e.report.Err.Error() }

// depositing returns how a permanent agent deposits. Where no deposit can be stored, the agent's own
// statement counts as the first: an older coordinator must get the vote, and a coordinator that
// does not know the release answers the vote with a signed rejection.
func (a *Agent) depositing(ctx context.Context, timeout time.Duration) depositFunc {
	return func(d bus.Deposit) (bus.Deposited, error) {
		conn, ok := a.Bus.(depositBus)
		if !ok {
			return bus.Deposited{Sealed: d.Sealed}, nil
		}
		// An agent that is told to stop still says what it knows.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		stored, err := conn.Deposit(ctx, a.Name, d)
		if kind := bus.KindOf(err); kind == bus.KindInvalid || kind == bus.KindNotFound {
			a.Log.DebugContext(ctx, "the coordinator stores no deposit for this release", slog.Any("release", d.Release), slog.Any("reason", err))
			return bus.Deposited{Sealed: d.Sealed}, nil
		}
		return stored, err
	}
}

// state gives a release its final statement in the spool, to be published. That is the signed
// result, unless another process of the rebuilder has deposited its statement first. It waits for a
// key in ssh-agent until a time.
func (a *Agent) state(ctx context.Context, j *job, res result, until time.Time, deposit depositFunc) (own bool, err error) {
	var v bus.EncodedVote
	var sealed []byte
	err = a.withKey(ctx, j, until, func() (err error) {
		v, err = a.signResult(j, res)
		if err == nil {
			sealed, err = sealDeposit(a.Key, j.id, v)
		}
		return err
	})
	if err != nil {
		return false, a.unstated(ctx, j, err)
	}
	// Until this succeeds the statement exists only in memory, so nobody can publish it by mistake.
	stored, err := deposit(bus.Deposit{Release: j.id, Sealed: sealed})
	if err != nil {
		return false, fmt.Errorf("depositing the statement: %w", err)
	}
	if !bytes.Equal(stored.Sealed, sealed) {
		return false, a.adopt(j, stored)
	}
	if err := a.Spool.Put(j.id, v); err != nil {
		return false, a.unstated(ctx, j, err)
	}
	a.Spool.noteStated(j)
	return true, nil
}

// unstated logs why an outcome got no statement, and returns that as a fault of the machine.
func (a *Agent) unstated(ctx context.Context, j *job, err error) error {
	a.Log.ErrorContext(ctx, "outcome cannot be signed or stored", slog.Any("release", j.id), slog.Any("reason", err))
	return &faultError{a.fault(err)}
}

// isTaken reports whether the rebuilder has made its final statement already.
func isTaken(stored bus.Deposited) bool { return stored.Answered || stored.Sealed != nil }

// adopt puts the statement that was deposited first into the spool. It returns errAnswered if the
// coordinator has that statement already.
func (a *Agent) adopt(j *job, stored bus.Deposited) error {
	if stored.Answered {
		if err := a.Spool.dropResult(keptResult{release: j.id, opening: j.opening}); err != nil {
			return err
		}
		return errAnswered
	}
	v, err := openDeposit(a.Key, j.id, stored.Sealed)
	if err != nil {
		return err
	}
	// The deposit is this spool's own if the answer to it was lost. Its outputs must stay then.
	if a.isSignedResult(j, v) {
		err = a.Spool.Put(j.id, v)
	} else {
		err = a.Spool.adopt(j.id, j.task, v)
	}
	if err == nil {
		a.Spool.noteStated(j)
	}
	return err
}

// isSignedResult reports whether a statement is about the build that the spool has for a job.
func (a *Agent) isSignedResult(j *job, v bus.EncodedVote) bool {
	res, err := a.Spool.result(j.id)
	if err != nil {
		return false
	}
	own, err := a.signResult(j, res)
	return err == nil && own.Statement() == v.Statement()
}

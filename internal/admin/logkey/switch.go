package logkey

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/monitor"
)

// ErrSameKey is returned by [Switch] if the next policy does not change the log's key.
var ErrSameKey = errors.New("does not change the log's key")

// Change holds the parameters of [Switch].
type Change struct {
	// Policies begins with the policy in force and ends with the policy that changes the
	// log's key.
	Policies *policy.Chain
	// Connect connects to the bus as a publisher. Switch closes the connection.
	Connect func(context.Context) (*bus.Conn, error)
	// Dir is the directory for the record, the files that prove that the log continues
	// under the new key. It is created if it does not exist.
	Dir string
	// LastSeen lists files that contain the last checkpoint under the old key, and
	// addresses of witnesses to fetch it from. It is needed if the log's database was lost.
	// If it is empty, the checkpoint is fetched from the log itself.
	LastSeen []string
	// Wait makes Switch wait until all decided releases are signed. Without it, an unsigned
	// release is an error. AtOnce skips the check, and abandons these releases.
	Wait, AtOnce bool
	// DryRun stops before the policy is submitted, and writes nothing.
	DryRun bool
	// Timeout is the time after which Switch stops polling. If it is 0, Switch checks each
	// condition once.
	Timeout time.Duration
	// Report receives progress messages. It may be nil.
	Report func(Kind, string)
}

// ReadPolicies reads the signed policies in the files inForce and next, and returns them as
// a chain for [Change].Policies. The second policy must follow the first.
func ReadPolicies(inForce, next string) (*policy.Chain, error) {
	first, err := policyedit.ReadSigned(inForce, "--policy")
	if err != nil {
		return nil, err
	}
	second, err := policyedit.ReadSigned(next, "--next")
	if err != nil {
		return nil, err
	}
	chain, err := policy.Pin(first.Envelope)
	if err == nil {
		err = chain.Add(second.Envelope)
	}
	return chain, failure.Advise(err, "reprosign policy check %s --previous %s shows why", next, inForce)
}

// Kind is the kind of a message to [Change].Report.
type Kind int

// Kinds of messages.
const (
	Done    Kind = iota // a step is done
	Lost                // a release or a checkpoint is lost, or may be
	Todo                // an operator has to act
	Waiting             // the current wait; each such message replaces the previous one
)

// Files of the record. README is written last: without it, the change is not complete.
const (
	fileLast         = "last-checkpoint"
	fileRival        = "rival-checkpoint" // a checkpoint that contradicts fileLast; no record is written then
	fileFirst        = "first-checkpoint"
	fileContinuation = "continuation"
	fileReadme       = "README"
)

// Switch submits a policy that gives the log another key, waits for the first checkpoint
// under that key, and writes the record of the change to c.Dir. If it is interrupted, or
// ends with [failure.Timeout], the same call continues where it stopped.
func Switch(ctx context.Context, log monitor.Source, c Change) error {
	s, err := newChange(log, c)
	if err != nil {
		return err
	}
	s.report(Done, "policy %d follows policy %d, and %s", s.next.Serial, s.before.Serial, s.describe())
	deadline, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if err := s.submit(ctx, deadline); err != nil || c.DryRun {
		return err
	}
	return s.finish(ctx, deadline)
}

// change is the state of a running [Switch].
type change struct {
	Change
	site

	before, next *policy.Version
	last         []byte           // the newest checkpoint under before
	seen         []seenCheckpoint // all checkpoints read by readLastSeen
	progress     string           // how far the change has come, for the timeout message
}

// newChange returns the state for c, after the checks that need neither the log nor the
// bus.
func newChange(log monitor.Source, c Change) (*change, error) {
	s := &change{Change: c, site: newSite(log), before: c.Policies.Oldest(), next: c.Policies.Newest(), progress: "nothing was submitted"}
	if s.next.Log.Key.Fingerprint() == s.before.Log.Key.Fingerprint() {
		return nil, failure.Usagef("policy %d %w", s.next.Serial, ErrSameKey)
	}
	if attest.At(time.Now()) >= s.next.Expires {
		return nil, fmt.Errorf("policy %d expired at %v", s.next.Serial, s.next.Expires)
	}
	if _, err := os.Stat(filepath.Join(c.Dir, fileReadme)); !errors.Is(err, fs.ErrNotExist) {
		return nil, failure.Usagef("--dir: %s already contains the record of a change", c.Dir)
	}
	return s, nil
}

// ends reports whether the change ends the log, which means that the next policy gives it
// another origin (name).
func (s *change) ends() bool { return s.next.Log.Origin != s.before.Log.Origin }

func (s *change) describe() string {
	if s.ends() {
		return fmt.Sprintf("ends the log %s and opens %s", s.before.Log.Origin, s.next.Log.Key)
	}
	return fmt.Sprintf("gives %s the key %s", s.before.Log.Origin, s.next.Log.Key)
}

func (s *change) report(kind Kind, format string, args ...any) {
	if s.Report != nil {
		s.Report(kind, fmt.Sprintf(format, args...))
	}
}

// pause sleeps between two polls. If deadline ends first, it returns an error that wraps
// waitErr, which describes the condition being waited for. The deadline interrupts only
// these pauses, never a request in flight.
func (s *change) pause(deadline context.Context, waitErr error) error {
	const between = 3 * time.Second
	if retry.Sleep(deadline, between) == nil {
		return nil
	}
	if !errors.Is(deadline.Err(), context.DeadlineExceeded) {
		return waitErr
	}
	status := failure.Timeout
	if errors.Is(waitErr, monitor.ErrUnreachable) {
		status = failure.Unavailable
	}
	return failure.Advise(failure.Newf(status, "timeout after %v: %w", s.Timeout, waitErr),
		"%s; run the command again to continue", s.progress)
}

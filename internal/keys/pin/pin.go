// Package pin keeps a program from trying a wrong PIN twice. Most cards and tokens lock
// after three wrong PINs, and a service that retries or restarts would use them up in
// seconds.
//
// Call [Guard.Begin] before sending a PIN to a device, and [Try.End] with the outcome.
//
// A marker file, the mark, is written before each try and removed once the try is known to
// be harmless, so a crash leaves it in place. While it exists, no PIN is sent. A person
// must correct the PIN and remove the file. The mark contains nothing that is derived from
// the PIN, because a hash of six digits would reveal them.
package pin

import (
	"bytes"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// MarkFile is the name of the mark in the directory of a [Guard].
const MarkFile = "pin-withheld"

// The contents of the mark.
const (
	unanswered = "unanswered"
	refused    = "refused"
)

// ErrWithheld means that no PIN is sent until a person intervenes. Errors that wrap it give
// the reason and the remedy.
var ErrWithheld = errors.New("reprosign does not retry by itself")

// Outcome is the result of sending a PIN to a device.
type Outcome int

// The outcomes of a try.
const (
	Unknown   Outcome = iota // no clear answer: the device may have counted a wrong PIN
	Accepted                 // the PIN is right
	Refused                  // the PIN is wrong
	Unchecked                // the device certainly did not check the PIN
)

// Guard permits one try at a time, among all processes that use its directory. It is safe for
// concurrent use.
type Guard struct {
	directory      string
	turn           chan struct{} // semaphore, held during a try; guards the fields below
	mark           string        // the content of the mark, if there is no directory for its file
	accepted       []byte        // the last accepted PIN; nil after a refusal or a try without an answer
	wrong          []byte        // the last PIN that was refused
	lastUnanswered *Try          // the last try, if it got no answer and left no mark
}

// NewGuard returns a guard that keeps its mark in directory, which it creates when needed.
// If directory is empty, the mark is kept in memory and lasts only as long as the guard.
// That suits a command that a person runs.
func NewGuard(directory string) *Guard {
	return &Guard{directory: directory, turn: make(chan struct{}, 1)}
}

// Try is the permission to send one PIN once.
type Try struct {
	guard     *Guard
	pin       []byte
	triesLeft int
	release   func()
}

// Begin waits until no other try is running, and stores the mark. After an error the PIN
// must not be sent. The error wraps [ErrWithheld] in the same cases as in [Guard.Check],
// and in one more: this guard's last try had the same PIN and got no answer, and the device
// has counted a wrong PIN since that try began.
//
// triesLeft is a counter that decreases when the device counts a wrong PIN. For a device
// that reports no such counter, pass a constant.
func (g *Guard) Begin(ctx context.Context, pin []byte, triesLeft int) (*Try, error) {
	release, err := g.lock(ctx)
	if err != nil {
		return nil, err
	}
	err = g.check(pin)
	switch {
	case err != nil:
	// The last try of this PIN got no answer, and the device's counter has dropped since, so
	// the PIN counts as refused.
	case g.lastUnanswered != nil && triesLeft < g.lastUnanswered.triesLeft && samePIN(g.lastUnanswered.pin, pin):
		err = g.refuse(pin)
	default:
		err = g.store(unanswered)
	}
	if err != nil {
		release()
		return nil, err
	}
	return &Try{guard: g, pin: bytes.Clone(pin), triesLeft: triesLeft, release: release}, nil
}

// End records the outcome, and must be called exactly once. It returns nil if a PIN may be
// sent again.
//
// The error wraps [ErrWithheld] if the outcome is [Refused] or [Unknown]. The exception is
// Unknown for a PIN that the device accepted at this guard's previous try, not counting
// [Unchecked] tries. So pulling out a card while it checks a known PIN needs no manual
// step. If the PIN was changed meanwhile, [Guard.Begin] detects that from the device's
// counter.
func (t *Try) End(outcome Outcome) error {
	defer t.release()
	g := t.guard
	wasAccepted := samePIN(g.accepted, t.pin)
	g.lastUnanswered = nil
	switch outcome {
	case Accepted:
		g.accepted = t.pin
	case Unchecked:
	case Refused:
		return g.refuse(t.pin)
	case Unknown:
		g.accepted = nil
		if !wasAccepted {
			// Leave the mark that Begin stored, and return the error that describes it.
			return g.checkNoMark()
		}
		g.lastUnanswered = t
	}
	return g.clear()
}

// Check returns an error that wraps [ErrWithheld] if an earlier try has left its mark, or
// if pin is the last PIN that the device has refused during this guard's lifetime. The
// second case matters under systemd, where a corrected PIN file takes effect only at a
// restart: removing the mark would otherwise send the wrong PIN again. pin is nil if it is
// not known.
func (g *Guard) Check(ctx context.Context, pin []byte) error {
	release, err := g.lock(ctx)
	if err != nil {
		return err
	}
	defer release()
	return g.check(pin)
}

func (g *Guard) check(pin []byte) error {
	err := g.checkNoMark()
	if err == nil && samePIN(g.wrong, pin) {
		return fmt.Errorf("the device refused the PIN, and it has not changed; %w: correct the PIN, or restart the program if the file is right now", ErrWithheld)
	}
	return err
}

// refuse records a wrong PIN. Its result is never nil.
func (g *Guard) refuse(pin []byte) error {
	g.accepted = nil
	g.lastUnanswered = nil
	g.wrong = bytes.Clone(pin)
	return errors.Join(g.store(refused), g.check(pin))
}

func samePIN(known, pin []byte) bool {
	return known != nil && subtle.ConstantTimeCompare(known, pin) == 1
}

func (g *Guard) path() string { return filepath.Join(g.directory, MarkFile) }

func (g *Guard) checkNoMark() error {
	mark := g.mark
	step := "run the command again"
	if g.directory != "" {
		data, err := os.ReadFile(g.path())
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		// A mark still counts if this process cannot read it, for example because another user owns it.
		mark = strings.TrimSpace(string(data))
		step = "remove " + g.path()
	} else if mark == "" {
		return nil
	}
	switch mark {
	case refused:
		return fmt.Errorf("the device refused the PIN; %w: correct the PIN, then %s", ErrWithheld, step)
	case unanswered:
		return fmt.Errorf("the device did not say whether the PIN is right; %w: check the PIN, then %s", ErrWithheld, step)
	default:
		return fmt.Errorf("an earlier PIN may have been wrong; %w: check the PIN, then %s", ErrWithheld, step)
	}
}

func (g *Guard) store(mark string) error {
	if g.directory == "" {
		g.mark = mark
		return nil
	}
	if err := durable.Replace(g.path(), []byte(mark+"\n"), 0o600); err != nil {
		return fmt.Errorf("recording the try of a PIN: %w", err)
	}
	return nil
}

func (g *Guard) clear() error {
	if g.directory == "" {
		g.mark = ""
		return nil
	}
	err := os.Remove(g.path())
	if err == nil || errors.Is(err, os.ErrNotExist) {
		err = durable.SyncDirectory(g.directory)
	}
	if err != nil {
		return fmt.Errorf("recording the answer to a PIN: %w", err)
	}
	return nil
}

// lock waits for the turn among the goroutines of this process, and then among processes.
func (g *Guard) lock(ctx context.Context) (release func(), err error) {
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if g.directory == "" {
		return func() { <-g.turn }, nil
	}
	lock, err := lockDirectory(ctx, g.directory)
	if err != nil {
		<-g.turn
		return nil, fmt.Errorf("waiting for the turn to try a PIN: %w", err)
	}
	return func() {
		_ = lock.Close()
		<-g.turn
	}, nil
}

// lockDirectory locks the directory itself, because the service could not open a lock file
// that root had created.
func lockDirectory(ctx context.Context, directory string) (*durable.Locked, error) {
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return nil, err
	}
	return durable.Lock(ctx, directory, durable.Directory, nil)
}

package keyprogram

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/reprosign/reprosign/signer/key"
)

// The signer checks its health every second. But each request to a service starts a program, adds a
// line to an audit log, and may cost money. So the device reuses the answers to public-key.
const (
	// healthyPause is how long the device reuses a public key.
	healthyPause = 30 * time.Second
	// faultyPause is how long it reuses a fault. It is short, because releases wait for the fault's end.
	faultyPause = 5 * time.Second

	// failureLife is how long a failed signature counts as a fault. It is longer than the coordinator's
	// longest pause between two attempts, so the reason stays while a release waits.
	failureLife = time.Minute
)

// answer is what the device knows about a key, and until when it need not ask again.
type answer struct {
	public crypto.PublicKey
	err    error
	until  time.Time
}

func (a answer) isFresh() bool { return time.Now().Before(a.until) }

// wholeService stands in the place of an id for a fault that concerns all keys.
const wholeService = ""

// scopeOf returns the id if a fault concerns only that key, and otherwise [wholeService].
func scopeOf(id string, fault error) string {
	if errors.Is(fault, key.ErrMisconfigured) || errors.Is(fault, key.ErrWrongSignature) {
		return id
	}
	return wholeService
}

// Signatures implements [key.Device]. For a key that can sign, it returns [key.ErrNoCount].
//
// It relies on the public key, because a health check must not sign. That does not reveal a token that
// may read but not sign, so it also reports a signature that has failed recently.
func (d *Device) Signatures(ctx context.Context, id string) (uint64, error) {
	if err := d.checkUsable(ctx); err != nil {
		return 0, err
	}
	last, found := d.lastAnswer(id)
	if !found {
		last = d.awaitAnswer(ctx, id)
	} else if !last.isFresh() {
		// Probes give up sooner than a slow program answers, so they get the last answer meanwhile.
		d.startAsking(id)
	}
	if last.err != nil {
		return 0, last.err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	opened, isOpen := d.opened[id]
	if isOpen && !key.SamePublic(opened, last.public) {
		delete(d.failures, id) // This check will also see when the old key is back.
		return 0, replacedError(id)
	}
	for _, scope := range []string{id, wholeService} {
		if d.failures[scope].isFresh() {
			return 0, d.failures[scope].err
		}
	}
	return 0, key.ErrNoCount
}

func replacedError(id string) error {
	return fmt.Errorf("%w: the service now has another key with the name %q; give the name back to the old key, and add a new key under a new name", key.ErrMisconfigured, id)
}

// recentPublicKey returns a public key, and runs the program only if the last answer is too old.
func (d *Device) recentPublicKey(ctx context.Context, id string) (crypto.PublicKey, error) {
	if err := d.checkUsable(ctx); err != nil {
		return nil, err
	}
	last, _ := d.lastAnswer(id)
	if !last.isFresh() {
		last = d.awaitAnswer(ctx, id)
	}
	return last.public, last.err
}

// checkUsable fails where a run of the program would, even though an old answer is at hand.
func (d *Device) checkUsable(ctx context.Context) error {
	if d.program.life.Err() != nil {
		return key.ErrClosed
	}
	return ctx.Err()
}

func (d *Device) lastAnswer(id string) (last answer, found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, found = d.answers[id]
	return last, found
}

// awaitAnswer asks the program for a public key. If ctx ends first, the run goes on without the caller.
func (d *Device) awaitAnswer(ctx context.Context, id string) answer {
	select {
	case result := <-d.startAsking(id):
		next, _ := result.Val.(answer)
		return next
	case <-ctx.Done():
		return answer{err: ctx.Err()}
	}
}

// startAsking runs public-key in the background, unless it is running for this key already.
func (d *Device) startAsking(id string) <-chan singleflight.Result {
	return d.asking.DoChan(id, func() (any, error) {
		public, err := d.publicKey(context.Background(), id) // The run ends at its time limit, or with Close.
		return d.recordAnswer(id, public, err), nil
	})
}

func (d *Device) recordAnswer(id string, public crypto.PublicKey, err error) answer {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := answer{public: public, until: time.Now().Add(healthyPause)}
	if err != nil {
		next = answer{err: err, until: time.Now().Add(faultyPause)}
		delete(d.failures, scopeOf(id, err)) // The health check sees the fault, so it will also see the fault's end.
	}
	d.answers[id] = next
	return next
}

// recordSignature lets the health check know how an attempt to sign has ended.
func (d *Device) recordSignature(k *serviceKey, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		delete(d.failures, k.id)
		delete(d.failures, wholeService)
		// The signature proves that the key works. The next check stays due, because the program may renew its token then.
		d.answers[k.id] = answer{public: k.public, until: d.answers[k.id].until}
		return
	}
	d.failures[scopeOf(k.id, err)] = answer{err: err, until: time.Now().Add(failureLife)}
	d.expireAnswers()
}

// expireAnswers makes the next health check ask the program. The caller holds the mutex.
func (d *Device) expireAnswers() {
	for id, last := range d.answers {
		last.until = time.Time{}
		d.answers[id] = last
	}
}

// forget drops the answer about a key that the device is about to create or import.
func (d *Device) forget(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.answers, id)
}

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
	// publicKeyTTL is how long the device reuses a public key.
	publicKeyTTL = 30 * time.Second
	// fetchErrorTTL is how long it reuses a fault. It is short, because releases wait for the fault's end.
	fetchErrorTTL = 5 * time.Second

	// signFailureTTL is how long a failed signature counts as a fault. It is longer than the coordinator's
	// longest pause between two attempts, so the reason stays while a release waits.
	signFailureTTL = time.Minute
)

// cacheEntry is what the device knows about a key, and until when it need not ask again.
type cacheEntry struct {
	public crypto.PublicKey
	err    error
	until  time.Time
}

func (a cacheEntry) isFresh() bool { return time.Now().Before(a.until) }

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
	last, found := d.cachedPublicKey(id)
	if !found {
		last = d.awaitFetch(ctx, id)
	} else if !last.isFresh() {
		// Probes give up sooner than a slow program answers, so they get the last answer meanwhile.
		d.startFetch(id)
	}
	if last.err != nil {
		return 0, last.err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	opened, isOpen := d.opened[id]
	if isOpen && !key.SamePublic(opened, last.public) {
		delete(d.signFailures, id) // This check will also see when the old key is back.
		return 0, replacedError(id)
	}
	for _, scope := range []string{id, wholeService} {
		if d.signFailures[scope].isFresh() {
			return 0, d.signFailures[scope].err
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
	last, _ := d.cachedPublicKey(id)
	if !last.isFresh() {
		last = d.awaitFetch(ctx, id)
	}
	return last.public, last.err
}

// checkUsable fails where a run of the program would, even though an old answer is at hand.
func (d *Device) checkUsable(ctx context.Context) error {
	if d.program.lifetime.Err() != nil {
		return key.ErrClosed
	}
	return ctx.Err()
}

func (d *Device) cachedPublicKey(id string) (last cacheEntry, found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, found = d.publicKeys[id]
	return last, found
}

// awaitFetch asks the program for a public key. If ctx ends first, the run goes on without the caller.
func (d *Device) awaitFetch(ctx context.Context, id string) cacheEntry {
	select {
	case result := <-d.startFetch(id):
		next, _ := result.Val.(cacheEntry)
		return next
	case <-ctx.Done():
		return cacheEntry{err: ctx.Err()}
	}
}

// startFetch runs public-key in the background, unless it is running for this key already.
func (d *Device) startFetch(id string) <-chan singleflight.Result {
	return d.fetches.DoChan(id, func() (any, error) {
		public, err := d.fetchPublicKey(context.Background(), id) // The run ends at its time limit, or with Close.
		return d.recordFetch(id, public, err), nil
	})
}

func (d *Device) recordFetch(id string, public crypto.PublicKey, err error) cacheEntry {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := cacheEntry{public: public, until: time.Now().Add(publicKeyTTL)}
	if err != nil {
		next = cacheEntry{err: err, until: time.Now().Add(fetchErrorTTL)}
		delete(d.signFailures, scopeOf(id, err)) // The health check sees the fault, so it will also see the fault's end.
	}
	d.publicKeys[id] = next
	return next
}

// recordSignature lets the health check know how an attempt to sign has ended.
func (d *Device) recordSignature(k *serviceKey, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		delete(d.signFailures, k.id)
		delete(d.signFailures, wholeService)
		// The signature proves that the key works. The next check stays due, because the program may renew its token then.
		d.publicKeys[k.id] = cacheEntry{public: k.public, until: d.publicKeys[k.id].until}
		return
	}
	d.signFailures[scopeOf(k.id, err)] = cacheEntry{err: err, until: time.Now().Add(signFailureTTL)}
	d.expirePublicKeys()
}

// expirePublicKeys makes the next health check ask the program. The caller holds the mutex.
func (d *Device) expirePublicKeys() {
	for id, last := range d.publicKeys {
		last.until = time.Time{}
		d.publicKeys[id] = last
	}
}

// dropPublicKey drops the answer about a key that the device is about to create or import.
func (d *Device) dropPublicKey(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.publicKeys, id)
}

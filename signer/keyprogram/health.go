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

// The signer checks the health of its keys frequently. But each request to a key service
// starts the external key program, adds a line to an audit log, and may cost money. So the
// device caches the results of the program's operation public-key, which fetches a public
// key.
const (
	// publicKeyTTL is how long a public key is cached.
	publicKeyTTL = 30 * time.Second
	// fetchErrorTTL is how long a failure of public-key is cached. It is short, because
	// releases wait until the failure is over.
	fetchErrorTTL = 5 * time.Second

	// signFailureTTL is how long the health check reports a failed signature. It is meant
	// to outlast the pause before the next attempt to sign, so that the reason stays
	// visible while a release waits.
	signFailureTTL = time.Minute
)

// cacheEntry is a cached public key or error, with the time at which it expires.
type cacheEntry struct {
	public crypto.PublicKey
	err    error
	until  time.Time
}

func (a cacheEntry) isFresh() bool { return time.Now().Before(a.until) }

// wholeService is used in place of a key ID for a failure that affects all keys.
const wholeService = ""

// scopeOf returns id if fault is a misconfiguration or a wrong signature, which are blamed
// on that key. Otherwise it returns [wholeService].
func scopeOf(id string, fault error) string {
	if errors.Is(fault, key.ErrMisconfigured) || errors.Is(fault, key.ErrWrongSignature) {
		return id
	}
	return wholeService
}

// Signatures implements [key.Device]. Key programs have no signature counter, so it serves
// only as a health check, and returns [key.ErrNoCount] if the key seems usable.
//
// A health check must not sign, so it checks the cached public key instead. That cannot
// detect a token that may read but not sign, so it also reports a recent signing failure.
func (d *Device) Signatures(ctx context.Context, id string) (uint64, error) {
	if err := d.checkUsable(ctx); err != nil {
		return 0, err
	}
	cached, found := d.cachedPublicKey(id)
	if !found {
		cached = d.awaitFetch(ctx, id)
	} else if !cached.isFresh() {
		// A health probe may time out before a slow program finishes, so refresh in the
		// background and use the stale result.
		d.startFetch(id)
	}
	if cached.err != nil {
		return 0, cached.err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	opened, isOpen := d.opened[id]
	if isOpen && !key.SamePublic(opened, cached.public) {
		// The replaced key explains the signing failure. Drop that failure, so that the key
		// is healthy as soon as the old key is back.
		delete(d.signFailures, id)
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

// recentPublicKey returns the public key for id. It runs the program unless a fresh result,
// which may be an error, is cached.
func (d *Device) recentPublicKey(ctx context.Context, id string) (crypto.PublicKey, error) {
	if err := d.checkUsable(ctx); err != nil {
		return nil, err
	}
	cached, _ := d.cachedPublicKey(id)
	if !cached.isFresh() {
		cached = d.awaitFetch(ctx, id)
	}
	return cached.public, cached.err
}

// checkUsable returns an error if the device is closed or ctx is done, so that a cached
// result does not hide either.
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

// awaitFetch fetches the public key for id and waits for the result. If ctx ends first, the
// fetch continues in the background.
func (d *Device) awaitFetch(ctx context.Context, id string) cacheEntry {
	select {
	case result := <-d.startFetch(id):
		next, _ := result.Val.(cacheEntry)
		return next
	case <-ctx.Done():
		return cacheEntry{err: ctx.Err()}
	}
}

// startFetch runs public-key in the background and caches the result. If a fetch for id is
// already running, it joins that fetch.
func (d *Device) startFetch(id string) <-chan singleflight.Result {
	return d.fetches.DoChan(id, func() (any, error) {
		public, err := d.fetchPublicKey(context.Background(), id) // The run ends at its time limit, or with Close.
		return d.recordFetch(id, public, err), nil
	})
}

func (d *Device) recordFetch(id string, public crypto.PublicKey, err error) cacheEntry {
	d.mu.Lock()
	defer d.mu.Unlock()
	entry := cacheEntry{public: public, until: time.Now().Add(publicKeyTTL)}
	if err != nil {
		entry = cacheEntry{err: err, until: time.Now().Add(fetchErrorTTL)}
		// The fetch now reports the failure and will detect its end, so an earlier signing
		// failure must not prolong it.
		delete(d.signFailures, scopeOf(id, err))
	}
	d.publicKeys[id] = entry
	return entry
}

// recordSignature records the result of an attempt to sign with k, for the health check.
func (d *Device) recordSignature(k *serviceKey, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		delete(d.signFailures, k.id)
		delete(d.signFailures, wholeService)
		// The signature proves that the key works, so replace any cached error. Do not
		// extend the entry's lifetime: a program may rely on regular public-key runs to
		// renew its token.
		d.publicKeys[k.id] = cacheEntry{public: k.public, until: d.publicKeys[k.id].until}
		return
	}
	d.signFailures[scopeOf(k.id, err)] = cacheEntry{err: err, until: time.Now().Add(signFailureTTL)}
	d.expirePublicKeys()
}

// expirePublicKeys marks all cached results as stale, so that the next health check of each
// key runs the program. The caller must hold d.mu.
func (d *Device) expirePublicKeys() {
	for id, last := range d.publicKeys {
		last.until = time.Time{}
		d.publicKeys[id] = last
	}
}

// dropPublicKey removes the cached result for a key that is about to be created or
// imported.
func (d *Device) dropPublicKey(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.publicKeys, id)
}

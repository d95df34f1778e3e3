package signer

import (
	"context"
	"errors"
	"sync"

	"github.com/reprosign/reprosign/internal/bus"
)

// maxCachedSignatures limits the [signatureCache]. With RSA-4096, that many take about 3 MiB.
const maxCachedSignatures = 1 << 12

// signatureCache holds the most recent signatures. A coordinator repeats a request if the
// reply was lost or late, or after a restart. The signing device counts every signature
// that it makes, but the log reports each only once, so signing again would look like a
// secret signature to monitors.
//
// A cached signature grants no permission. [Signer.execute] checks the request against the
// log before and after it uses the cache.
type signatureCache struct {
	mu         sync.Mutex
	signatures map[string]*cachedSignature // by [order.cacheKey]
	ring       []string                    // the keys of recently finished signatures, for eviction
	oldest     int                         // the index in ring that the next key overwrites
}

// cachedSignature is a signature that is finished, or that the device is making.
type cachedSignature struct {
	done      chan struct{} // closed once signature and err are final
	signature []byte
	err       error
}

// errUnfinished is returned to waiting requests if the request that was signing panics.
var errUnfinished = refusal(bus.KindInternal, "making a signature was interrupted")

func newSignatureCache() *signatureCache {
	return &signatureCache{signatures: map[string]*cachedSignature{}, ring: make([]string, maxCachedSignatures)}
}

// signature returns the cached signature for cacheKey, or calls sign and caches its result.
// If another request is making the same signature, it waits for that result. Errors are not
// cached.
func (c *signatureCache) signature(ctx context.Context, cacheKey string, sign func() ([]byte, error)) ([]byte, error) {
	for {
		s, isNew := c.findOrAdd(cacheKey)
		// This request makes the signature. The deferred call also runs if sign panics,
		// and then leaves errUnfinished for the waiting requests.
		if isNew {
			defer c.finish(cacheKey, s)
			s.signature, s.err = sign()
			return s.signature, s.err
		}
		select {
		case <-s.done:
		case <-ctx.Done():
			return nil, refusal(bus.KindUnavailable, "waiting for the same signature, which another request has started: %w", ctx.Err())
		}
		if !isContextError(s.err) {
			return s.signature, s.err
		}
		// The other request was canceled or timed out. This request still has time, so it
		// tries again.
	}
}

// isContextError reports whether err comes from a context that was canceled or timed out.
func isContextError(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// has reports whether the cache holds a finished signature for cacheKey.
func (c *signatureCache) has(cacheKey string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isFinished(cacheKey)
}

// remove drops the finished signature for cacheKey, and reports whether there was one.
func (c *signatureCache) remove(cacheKey string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isFinished(cacheKey) {
		return false
	}
	delete(c.signatures, cacheKey)
	return true
}

// isFinished is [signatureCache.has] for a caller that holds the lock.
func (c *signatureCache) isFinished(cacheKey string) bool {
	s, known := c.signatures[cacheKey]
	if !known {
		return false
	}
	select {
	case <-s.done:
		return true // finish removes failures, so this is a signature
	default:
		return false
	}
}

// findOrAdd returns the entry for cacheKey. If the entry is new, the caller must make the
// signature and call finish.
func (c *signatureCache) findOrAdd(cacheKey string) (s *cachedSignature, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, known := c.signatures[cacheKey]; known {
		return s, false
	}
	s = &cachedSignature{done: make(chan struct{}), err: errUnfinished}
	c.signatures[cacheKey] = s
	return s, true
}

// finish wakes the requests that wait for s. If s succeeded, it takes the oldest place in
// the ring, and evicts the signature that was recorded there. If s failed, it is removed,
// so that the next request calls the device again.
func (c *signatureCache) finish(cacheKey string, s *cachedSignature) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(s.done)
	if s.err != nil {
		delete(c.signatures, cacheKey)
		return
	}
	delete(c.signatures, c.ring[c.oldest])
	c.ring[c.oldest] = cacheKey
	c.oldest = (c.oldest + 1) % maxCachedSignatures
}

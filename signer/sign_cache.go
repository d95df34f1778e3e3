package signer

import (
	"context"
	"errors"
	"sync"

	"github.com/reprosign/reprosign/internal/bus"
)

// mostMade bounds the signatures that are remembered; with RSA-4096 they take
// some 3 MiB.
const mostMade = 1 << 12

// signatureCache remembers the newest signatures. Who asks again, because the answer got
// lost or came too late, or because a coordinator was restarted, is told the same
// without the device: it counts what it makes, and the log explains each once.
type signatureCache struct {
	mu         sync.Mutex
	signatures map[string]*cachedSignature // by subject
	oldest     []string                    // subjects of what was made, in a ring
	next       int
}

// cachedSignature is a signature that is made, or was.
type cachedSignature struct {
	done      chan struct{} // closed when the others are settled
	signature []byte
	err       error
}

// errUnfinished is what the others get of a making that panicked.
var errUnfinished = refusal(bus.KindInternal, "making a signature was interrupted")

func newSignatureCache() *signatureCache {
	return &signatureCache{signatures: map[string]*cachedSignature{}, oldest: make([]string, mostMade)}
}

// signature returns the signature about a subject, and has it made unless it is
// known. Who asks while it is being made waits for the same one.
func (c *signatureCache) signature(ctx context.Context, subject string, sign func() ([]byte, error)) ([]byte, error) {
	for {
		s, own := c.join(subject)
		if own {
			defer c.settle(subject, s)
			s.signature, s.err = sign()
			return s.signature, s.err
		}
		select {
		case <-s.done:
		case <-ctx.Done():
			return nil, refusal(bus.KindUnavailable, "waiting for the same signature, which another request has started: %w", ctx.Err())
		}
		if !errors.Is(s.err, context.Canceled) && !errors.Is(s.err, context.DeadlineExceeded) {
			return s.signature, s.err
		}
		// The patience of another ended, not ours.
	}
}

// has reports whether the signature about a subject is made and still remembered.
func (c *signatureCache) has(subject string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.settled(subject)
}

// forget drops the signature about a subject, and reports whether there was one.
func (c *signatureCache) forget(subject string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.settled(subject) {
		return false
	}
	delete(c.signatures, subject)
	return true
}

func (c *signatureCache) settled(subject string) bool {
	s, known := c.signatures[subject]
	if !known {
		return false
	}
	select {
	case <-s.done:
		return true // a failure is forgotten when it is settled
	default:
		return false
	}
}

// join returns the making of a subject, and whether it is the caller's to do.
func (c *signatureCache) join(subject string) (s *cachedSignature, own bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, known := c.signatures[subject]; known {
		return s, false
	}
	s = &cachedSignature{done: make(chan struct{}), err: errUnfinished}
	c.signatures[subject] = s
	return s, true
}

// settle keeps what was made, in the place of the oldest, and forgets a failure.
func (c *signatureCache) settle(subject string, s *cachedSignature) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(s.done)
	if s.err != nil {
		delete(c.signatures, subject)
		return
	}
	delete(c.signatures, c.oldest[c.next])
	c.oldest[c.next] = subject
	c.next = (c.next + 1) % mostMade
}

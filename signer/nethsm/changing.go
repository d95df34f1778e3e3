package nethsm

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/signer/key"
)

// nextMark precedes the second of two passphrases.
const nextMark = "\nnext passphrase: "

// Changing returns what [Config].Passphrase gives while an administrator replaces the passphrase
// current by next. The client uses one until the device refuses it, and then the other. So it does
// not matter when the device is changed, or whether that happens at all.
func Changing(current, next string) string { return current + nextMark + next }

// SplitChanging is the reverse of [Changing]. For a single passphrase, next is empty.
func SplitChanging(text string) (current, next string) {
	current, next, _ = strings.Cut(text, nextMark)
	return current, next
}

// choose returns the passphrase to send. Of two, it is one that was not refused last. If both were
// refused, they take turns, at the pace that [client.mayLogIn] sets for the last one.
func (c *client) choose(text string) (string, error) {
	current, next := SplitChanging(text)
	if next == "" {
		return current, c.mayLogIn(current)
	}
	c.mu.Lock()
	refused, before := c.refused, c.refusedBefore
	c.mu.Unlock()
	other := next
	if refused == sha256.Sum256([]byte(current)) {
		current, other = next, current
	}
	if before == sha256.Sum256([]byte(current)) {
		return current, c.mayLogIn(other)
	}
	return current, nil
}

// withEither sends a request. If the device refuses one of two passphrases, it has done nothing, so
// the request is sent again with the other.
func (c *client) withEither(ctx context.Context, r request) (*answer, error) {
	a, err := c.once(ctx, r)
	if !errors.Is(err, key.ErrUnauthorized) || r.public || r.stream != nil || !c.hasUntried() {
		return a, err
	}
	if err := retry.Sleep(ctx, time.Second); err != nil { // so long, the device refuses all logins of the user
		return nil, err
	}
	return c.once(ctx, r)
}

// hasUntried reports whether there are two passphrases, of which the device has refused exactly one.
func (c *client) hasUntried() bool {
	text, err := c.config.Passphrase()
	current, next := SplitChanging(text)
	c.mu.Lock()
	defer c.mu.Unlock()
	refused := func(passphrase string) bool {
		sum := sha256.Sum256([]byte(passphrase))
		return sum == c.refused || sum == c.refusedBefore
	}
	return err == nil && next != "" && refused(current) != refused(next)
}

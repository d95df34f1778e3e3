package nethsm

import (
	"crypto/sha256"
	"strings"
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

// Package accepted records that the log has already accepted a pinned policy.
//
// A coordinator logs a pinned policy that its database lacks, because that is how an admin brings a policy
// into force offline. A pin that has advanced by itself must not be logged again: a database without its
// policy is an old copy, and a new entry would fork the log. So a file beside such a pin names its policy.
package accepted

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

const (
	suffix  = ".accepted"
	maxSize = 1 << 10
)

// Mark records that the log has accepted policy, which pinFile is about to pin.
func Mark(pinFile string, policy attest.Digest) error {
	return durable.Replace(pinFile+suffix, []byte(policy.String()+"\n"), 0o644)
}

// IsMarked reports whether the last call of [Mark] for pinFile named policy.
func IsMarked(pinFile string, policy attest.Digest) bool {
	text, err := userfile.ReadText(pinFile+suffix, maxSize)
	return err == nil && strings.TrimSpace(string(text)) == policy.String()
}

// Package accepted records that the log has already accepted a pinned policy, which is the
// policy in the file that a coordinator trusts at startup.
//
// If the database lacks the pinned policy, a coordinator normally logs it, because that is
// how an admin brings a policy into force offline. But the file is also updated
// automatically after the log has accepted a newer policy. Such a policy must not be logged
// again: a database without it is an old copy, and a new entry would fork the log. So a
// marker file beside the pin file holds the digest of that policy.
package accepted

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	suffix  = ".accepted"
	maxSize = 1 << 10
)

// Mark records that the log has accepted the policy with this digest, which pinFile is about to pin.
func Mark(pinFile string, digest attest.Digest) error {
	return durable.Replace(pinFile+suffix, []byte(digest.String()+"\n"), 0o644)
}

// Database provides the policies that the log has accepted.
type Database interface {
	// Policies returns the policies with a serial above after.
	Policies(ctx context.Context, after uint64) ([]*attest.Envelope, error)
}

// CheckDatabase returns an error if pinned, the policy in pinFile, is marked as accepted
// (see [Mark]), but db has no policy with its serial or a higher one. A damaged or
// unreadable marker file is an error too, because it may have named pinned.
func CheckDatabase(ctx context.Context, db Database, pinFile string, pinned *policy.Version) error {
	marked, err := readMark(pinFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		mark := words.ShellQuote(pinFile + suffix)
		return fmt.Errorf("cannot tell whether the database is an old copy: reading %s: %w; "+
			"if policy %d has been in force, run `echo %v | install -m 644 /dev/stdin %s`; "+
			"if you have just pinned it by hand, run `rm %s`", mark, err, pinned.Serial, pinned.Digest, mark, mark)
	}
	if marked != pinned.Digest {
		return nil
	}
	stored, err := db.Policies(ctx, pinned.Serial-1)
	if err != nil || len(stored) > 0 {
		return err
	}
	return fmt.Errorf("the database is an old copy: it lacks policy %d, which the log has accepted; put the newest copy back, "+
		"or else run reprosign restore --in-place (docs/operate/backup.md#after-going-back-to-a-snapshot)", pinned.Serial)
}

// readMark returns the policy that the last call of [Mark] for pinFile named.
func readMark(pinFile string) (attest.Digest, error) {
	text, err := userfile.ReadText(pinFile+suffix, maxSize)
	if err != nil {
		return attest.Digest{}, err
	}
	return attest.ParseDigest(strings.TrimSpace(string(text)))
}

package signingkey

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Never takes the place of a date for a key that does not expire, here and in gpg.
const Never = "never"

// Extend makes the certificate in file valid until newExpiry, with a signature from the
// device. If newExpiry is zero, the certificate no longer expires. It may already have
// expired. Extend writes the result to the new file out, or replaces file if out is empty.
func (y Ceremony) Extend(ctx context.Context, file string, newExpiry time.Time, out string) error {
	if !newExpiry.IsZero() && !newExpiry.After(y.Now) {
		return fmt.Errorf("--until %s is in the past; choose a date after today", date(newExpiry))
	}
	if newExpiry.Unix() > math.MaxUint32 {
		return fmt.Errorf("--until %s is too late: OpenPGP has only dates between 1970 and 2106", date(newExpiry))
	}
	c, err := y.readMerged(file)
	if err != nil {
		return err
	}
	if err := c.CheckNotRevoked(); err != nil {
		return err
	}
	if _, expires := c.Certificate().Expires(); !expires && newExpiry.IsZero() && out == "" {
		y.notef("%s: certificate %s does not expire, so there is nothing to do.", file, c.displayName())
		return nil
	}
	switch err := c.Certificate().CheckExtend(newExpiry); {
	case errors.Is(err, openpgp.ErrSubkey):
		return y.errExtendOffline(c, newExpiry)
	case err != nil:
		return fmt.Errorf("certificate %s: %w", file, err)
	}
	out, err = outputFile(c, out)
	if err != nil {
		return err
	}
	k, err := y.openKey(ctx, c)
	if err != nil {
		return err
	}
	extended := Certificate{File: out}
	extended.Published, err = c.Extend(y.recordingKey(k, "extension"), y.Now, newExpiry)
	if err != nil {
		return err
	}
	if err := write(extended.asFile(public)); err != nil {
		return err
	}
	y.notef("%s: certificate %s is %s. Earlier signatures stay valid.", out, c.displayName(), extended.Validity())
	y.advisePublishing(extended)
	return nil
}

// errExtendOffline returns an error that explains how to extend c with gpg, for a
// certificate whose primary key is not in the device. The commands omit keys that are
// already valid until newExpiry or longer, because gpg would shorten their validity.
func (y Ceremony) errExtendOffline(c Certificate, newExpiry time.Time) error {
	gpg := "gpg"
	// Backdate the extension, or the verifier sqv would reject signatures dated between the
	// old expiry and now.
	if end, expired := c.expired(y.Now); expired {
		gpg += fmt.Sprintf(" --faked-system-time '%d!'", end.Unix()-1)
	}
	until := Never
	if !newExpiry.IsZero() {
		until = date(newExpiry)
	}
	var commands []string
	for _, k := range openpgp.ListKeys(c.Certificate().Binary()) {
		if k.Expires.IsZero() || !newExpiry.IsZero() && !k.Expires.Before(newExpiry) {
			continue
		}
		command := fmt.Sprintf("%s --quick-set-expire %s %s", gpg, c.primaryFingerprint(), until)
		if k.Fingerprint != c.primaryFingerprint() {
			command += " " + k.Fingerprint
		}
		commands = append(commands, command)
	}
	return fmt.Errorf(`certificate %[1]s can be extended only by its primary key, which is not in the HSM. Where that key is, run:
  %[2]s
  gpg --armor --export %[3]s >extended.asc
Then, here:
  reprosign-signer key merge %[1]s extended.asc`, words.Shell(c.File), strings.Join(commands, "\n  "), c.primaryFingerprint())
}

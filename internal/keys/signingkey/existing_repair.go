package signingkey

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// extensionYears is the number of years for which a repair extends an expired key.
const extensionYears = 2

// RepairError is the error for a key that is rejected, but that the user can repair with
// gpg.
type RepairError struct {
	refusal error
	// Commands are the shell commands that repair the key. They contain no data from the
	// key other than fingerprints and dates.
	Commands []string
}

// IsCommand reports whether line, a line of the error's text without its indentation, is
// one of the commands.
func (e *RepairError) IsCommand(line string) bool { return slices.Contains(e.Commands, line) }

// Error implements error. Each command is an indented line.
func (e *RepairError) Error() string {
	return fmt.Sprintf("%v\nTo repair it, run this where the primary key's secret is:\n  %s\n"+
		"Then export and import the key again, and give users the repaired certificate: reprosign trust export writes it",
		e.refusal, strings.Join(e.Commands, "\n  "))
}

// Unwrap returns why the key was refused.
func (e *RepairError) Unwrap() error { return e.refusal }

// withRepair adds advice to refusal, the error with which certificate was rejected, if
// there is any advice to give. If gpg can repair the certificate, the result is a
// [*RepairError]. wanted is the fingerprint of the key that is to sign. If it is empty, the
// commands repair the last supported, unrevoked signing key.
func withRepair(refusal error, certificate []byte, wanted string) error {
	keys := openpgp.ListKeys(certificate)
	if keys == nil {
		return refusal
	}
	// keys[0] is the primary key.
	if keys[0].Revoked || !keys[0].Supported {
		return fmt.Errorf("%w\nThe primary key cannot be repaired. Run the command without this key, so that it creates one, and give users the new certificate", refusal)
	}
	commands := repair{keys[0], time.Now()}.commands(keys, wanted)
	if commands == nil {
		return refusal
	}
	return &RepairError{refusal, commands}
}

// repair generates the gpg commands that repair a certificate. They work with gpg 2.2 and
// 2.4.
type repair struct {
	primary openpgp.ListedKey
	now     time.Time
}

// commands returns the shell commands that make the key wanted usable, or nil if none would
// help. If the certificate has no supported, unrevoked signing key, they add a new subkey.
func (r repair) commands(keys []openpgp.ListedKey, wanted string) []string {
	usable := slices.DeleteFunc(slices.Clone(keys), func(k openpgp.ListedKey) bool { return !k.Signs || !k.Supported || k.Revoked })
	i := len(usable) - 1
	if wanted != "" && len(usable) > 0 {
		i = slices.IndexFunc(usable, func(k openpgp.ListedKey) bool { return k.Fingerprint == wanted })
		if i < 0 {
			return nil
		}
	}
	lines := r.renew(r.primary)
	switch {
	case len(usable) == 0:
		lines = append(lines, "gpg --cert-digest-algo SHA512 --quick-add-key "+r.primary.Fingerprint+" ed25519 sign never")
	case usable[i] != r.primary:
		lines = append(lines, r.renew(usable[i])...)
	}
	if lines == nil {
		return nil
	}
	saved := r.primary.Fingerprint + ".before.pgp"
	if r.hasExpired(r.primary) && !r.primary.SHA1 {
		lines = append(lines, "gpg --import "+saved) // restore the old self-signatures, which gpg has removed and sqv may need
	}
	// First save a copy of the certificate. Append to the file, so that a second attempt
	// does not overwrite the first copy.
	return slices.Insert(lines, 0, "gpg --export "+r.primary.Fingerprint+" >>"+saved)
}

// renew returns the commands that replace the self-signatures of k, if they use SHA-1 or k
// has expired. The new signatures are dated one second after the old ones, because
// Sequoia's verifier sqv rejects signatures that predate a key's self-signature.
func (r repair) renew(k openpgp.ListedKey) []string {
	if !k.SHA1 && !k.SHA1Back && !r.hasExpired(k) {
		return nil
	}
	command := fmt.Sprintf("%s --quick-set-expire %s %s", gpgAt(k.Renewed.Add(time.Second)), r.primary.Fingerprint, r.expiry(k))
	if k != r.primary {
		command += " " + k.Fingerprint
	}
	if k.SHA1Back {
		return append(r.bindAgain(k), command)
	}
	return []string{command}
}

// bindAgain returns the commands that remove a subkey and add it again. Only then does gpg
// make a new back-signature, by which the subkey confirms that it belongs to the primary
// key. The commands run at the time of the subkey's creation, so that it keeps its
// fingerprint.
func (r repair) bindAgain(k openpgp.ListedKey) []string {
	answers := k.Fingerprint + ".answers"
	return []string{
		fmt.Sprintf("grip=$(gpg --with-colons --with-keygrip --list-keys %[1]s | grep -A1 %[1]s | grep ^grp | cut -d: -f10)", k.Fingerprint),
		// Answer gpg's prompts: delete the subkey, add it back by its keygrip, for signing
		// only and without expiry.
		fmt.Sprintf(`printf '%%s\n' 'key %s' delkey y addkey keygrip "$grip" '=s' 0 save >%s`, k.Fingerprint, answers),
		fmt.Sprintf("%s --expert --command-file %s --edit-key %s", gpgAt(k.Created), answers, r.primary.Fingerprint),
	}
}

// expiry returns the expiry that k is to have after the repair, in gpg's syntax.
func (r repair) expiry(k openpgp.ListedKey) string {
	switch {
	case k.Expires.IsZero():
		return "never"
	case r.hasExpired(k):
		return r.now.AddDate(extensionYears, 0, 0).Format(time.DateOnly)
	}
	return k.Expires.Format(gpgTime)
}

func (r repair) hasExpired(k openpgp.ListedKey) bool {
	return !k.Expires.IsZero() && !r.now.Before(k.Expires)
}

// gpgTime is the layout of a time in UTC for gpg.
const gpgTime = "20060102T150405"

// gpgAt returns the start of a gpg command that signs with SHA-512, with the clock frozen
// at t.
func gpgAt(t time.Time) string {
	return "gpg --cert-digest-algo SHA512 --faked-system-time '" + t.Format(gpgTime) + "!'"
}

package signingkey

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Key pairs a certificate file with its private key in the signing device. It is one
// [[certificate]] or [[secure_boot]] table of the signer's settings.
type Key struct {
	File string // of the certificate
	ID   string // in the device
}

// Ceremony carries out the commands with which a person creates, extends, revokes or
// replaces the certificates of one signer. The private keys stay in the signer's device,
// such as an HSM.
type Ceremony struct {
	// Settings is the file with the signer's settings, and Keys and State are from it. All are
	// empty if the signer is not on this machine.
	Settings string
	Keys     []Key
	State    State
	// KeyID, if not empty, names the key in the device, and overrides the settings. It is
	// needed for a certificate that they do not list.
	KeyID string
	// Open opens a key in the signer's device.
	Open func(ctx context.Context, id string) (crypto.Signer, error)
	// OpenSecureBoot is Open for a key that signs over SHA-256.
	OpenSecureBoot func(ctx context.Context, id string) (crypto.Signer, error)
	// Policy returns the newest policy that the signer knows, or an empty policy. It is
	// used only for advice.
	Policy func() *policy.Policy
	// Facts calls take for each [translog.Fact] in the signer's copy of the log, oldest
	// first.
	Facts func(take func(translog.Fact) error) error

	Now   time.Time // whole seconds
	Out   io.Writer // receives listings
	Notes io.Writer // receives results, warnings and next steps
}

func (y Ceremony) notef(format string, args ...any) { fmt.Fprintf(y.Notes, format+"\n", args...) }

// Find returns the element of keys whose certificate has fingerprint, and the certificate
// as read from its file. It skips unreadable files.
func Find(keys []Key, fingerprint string) (Key, Certificate, bool) {
	for _, k := range keys {
		if c, err := Read(k.File); err == nil && c.Fingerprint() == fingerprint {
			return k, c, true
		}
	}
	return Key{}, Certificate{}, false
}

// versions returns the signer's versions of the certificate c, as far as they exist: the
// one in its configured file, and the one that it used last.
func (y Ceremony) versions(c Certificate) ([]Certificate, error) {
	var list []Certificate
	if _, listed, ok := Find(y.Keys, c.Fingerprint()); ok {
		list = append(list, listed)
	}
	used, ok, err := y.State.Used(c.Fingerprint())
	if ok {
		list = append(list, used)
	}
	return list, err
}

// readMerged reads the certificate in file, and merges in the signer's versions and
// revocations, because file may be an old copy from before an extension or a revocation.
func (y Ceremony) readMerged(file string) (Certificate, error) {
	c, err := Read(file)
	if err != nil {
		return Certificate{}, err
	}
	versions, err := y.versions(c)
	if err != nil {
		return Certificate{}, err
	}
	for _, v := range versions {
		c, err = c.merge(v.File, v.Binary())
		if err != nil {
			return Certificate{}, err
		}
	}
	return c.With(Revocations(y.Keys, y.State)), nil
}

// deviceKey is a key in the device.
type deviceKey struct {
	crypto.Signer

	id string
}

// openKey opens the signing key of a certificate.
func (y Ceremony) openKey(ctx context.Context, c Certificate) (deviceKey, error) {
	k, _, found := Find(y.Keys, c.Fingerprint())
	if y.KeyID != "" {
		k.ID = y.KeyID
		found = true
	}
	switch {
	case y.Settings == "":
		return deviceKey{}, errors.New("the signer's settings were not found; run this on the signer's machine, or name them with --config")
	case !found:
		return deviceKey{}, fmt.Errorf("certificate %s (%s) is not in %s; name the settings of its signer with --config, or its key in the HSM with --key",
			c.File, c.Fingerprint(), y.Settings)
	}
	signer, err := y.Open(ctx, k.ID)
	if err != nil {
		return deviceKey{}, err
	}
	if !samePublic(signer.Public(), c.Certificate().SigningKey()) {
		return deviceKey{}, fmt.Errorf("key %q in the device is %w %s; check its id", k.ID, openpgp.ErrOtherKey, c.File)
	}
	return deviceKey{signer, k.ID}, nil
}

// Record records that the key id is about to make a signature that will not be in the log,
// so that monitors, which count the device's signatures, can account for it. Unlike
// [State.Record], it prints a warning instead of returning [ErrNoState], which means that
// the signer has never run, or runs elsewhere.
func (y Ceremony) Record(id, purpose string) error {
	err := y.State.Record(id, purpose, y.Now)
	if errors.Is(err, ErrNoState) {
		y.notef("warning: the %s is not recorded, because %v; a monitor that watches key %s already will report one unexplained signature", purpose, err, id)
		return nil
	}
	return err
}

// recordingKey returns a key that records each signature before it makes it.
func (y Ceremony) recordingKey(k deviceKey, purpose string) crypto.Signer {
	return Recording(k, func() error { return y.Record(k.id, purpose) })
}

// Recording returns a key that calls record before each signature, and makes none if that fails.
func Recording(k crypto.Signer, record func() error) crypto.Signer { return recordingSigner{k, record} }

type recordingSigner struct {
	crypto.Signer

	record func() error
}

// Sign implements [crypto.Signer].
func (r recordingSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if err := r.record(); err != nil {
		return nil, err
	}
	return r.Signer.Sign(random, digest, opts)
}

// installCommand returns the shell command that installs c as the signer's certificate, or
// "" if c.File already is the signer's file.
func (y Ceremony) installCommand(c Certificate) string {
	k, _, found := Find(y.Keys, c.Fingerprint())
	if !found {
		return fmt.Sprintf("cp %s FILE    # on the signer's machine; FILE is the certificate in its settings", words.Shell(c.File))
	}
	own, ownErr := os.Stat(k.File)
	given, givenErr := os.Stat(c.File)
	if ownErr == nil && givenErr == nil && os.SameFile(own, given) {
		return ""
	}
	return fmt.Sprintf("cp %s %s", words.Shell(c.File), words.Shell(k.File))
}

// exportCommand writes the certificates for users.
const exportCommand = "reprosign trust export --dir trust"

// advisePublishing prints how a new version of a certificate reaches the signer and its users.
func (y Ceremony) advisePublishing(c Certificate) {
	if command := y.installCommand(c); command != "" {
		y.notef("Give it to the signer, which loads it within seconds:\n  %s", command)
	} else {
		y.notef("The signer loads it within seconds.")
	}
	y.notef("Then publish it to your users (docs/operate/trust-files.md):\n  %s", exportCommand)
	// A tag key is a key that may sign Git tags for release. The policy has its own copy of
	// each.
	if copies := TagKeys(y.Policy(), c.Fingerprint()); len(copies) > 0 {
		y.notef("The policy has a copy of it as a tag key, which is all that rebuilders see. Have the admins replace it:\n  %s --key KEY", copies[0].RenewCommand(c.File))
	}
}

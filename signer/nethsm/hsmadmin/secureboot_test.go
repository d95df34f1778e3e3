package hsmadmin

import (
	"crypto"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func (s *backedUpSigner) certifyX509(t *testing.T, id string) (c signingkey.X509, err error) {
	t.Helper()
	err = s.command(t, func(d *Device) error {
		_, c, err = d.CertifyX509(t.Context(), id, func(k crypto.Signer) (signingkey.X509, error) { return signingkey.SelfSign(k, "Example", time.Now()) })
		return errors.Join(err, d.Finish(t.Context()))
	}, "first", "second")
	return c, err
}

func TestAKeyForSecureBootIsCertifiedOnceAndRestored(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	without := s.newest(t)
	c, err := s.certifyX509(t, "boot")
	again, errAgain := s.certifyX509(t, "boot")
	recorded, errRecorded := signingkey.State(s.path("state/signer")).Recorded()
	succeed(t, err, errAgain, errRecorded)
	if again.Fingerprint() != c.Fingerprint() || c.PublicKey().N.BitLen() != 2048 || recorded["boot"] != 1 || s.first.Signatures()["releases~boot"] != 1 {
		t.Errorf("got %s, then %s; recorded %v, made %v", c.Fingerprint(), again.Fingerprint(), recorded, s.first.Signatures())
	}
	if _, err := s.certifyX509(t, "stable"); !strings.Contains(fmt.Sprint(err), "has an OpenPGP certificate in the HSM") {
		t.Errorf("for a key with another use: got %v", err)
	}
	text := fmt.Appendf(nil, "%s[[secure_boot]]\nfile = %q\nkey = 'boot'\n", s.text(t), s.path("boot.crt"))
	succeed(t, os.WriteFile(s.path("boot.crt"), c.PEM(), 0o600), os.WriteFile(s.path(setup.SignerFile), text, 0o600))
	succeed(t, s.command(t, func(d *Device) error { return d.Rotate(t.Context()) }, "first", "second"))

	r, err := s.restore(t, listen(t, nethsmtest.New()).RestoreOptions)
	if err != nil || !slices.Equal(r.Keys, []string{"boot", "stable"}) {
		t.Errorf("got %+v, %v", r, err)
	}
	spare := listen(t, nethsmtest.New())
	spare.File = without
	if _, err := s.restore(t, spare.RestoreOptions); !strings.Contains(fmt.Sprint(err), "does not have key boot") {
		t.Errorf("from a backup without the key: got %v", err)
	}
}

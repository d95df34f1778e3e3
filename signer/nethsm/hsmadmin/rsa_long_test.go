//go:build long

package hsmadmin_test

import (
	"crypto/rsa"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
)

func TestLongSetupCreatesAnRSAKeyAndSaysWhyItWaits(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.edit("user_id =", "type = 'rsa4096'\nuser_id =")
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withHolders))
	s.expectOutput("can take minutes")
	c, err := signingkey.Read(s.path("certificates/stable.asc"))
	s.must(err)
	if public, ok := c.Certificate().SigningKey().(*rsa.PublicKey); !ok || public.N.BitLen() != 4096 {
		t.Errorf("the certificate has a %T, expected RSA with 4096 bits", c.Certificate().SigningKey())
	}
	s.expectComplete()
	s.expectError(s.command(func(d *hsmadmin.Device) error {
		_, err := d.Certify(t.Context(), setup.SigningKey{ID: "stable", Type: setup.Ed25519}, time.Hour)
		return err
	}), "of the type rsa4096 and not ed25519")
}

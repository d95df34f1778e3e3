package openpgp_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
)

func TestAnIntactFileThatCannotBeUsedIsNotCalledMalformed(t *testing.T) {
	home := gpgHome(t)
	ecdsa, certifying := gpgKey(t, home, "", "nistp256", "sign")[0], gpgKey(t, home, "", "ed25519", "cert")[0]
	_, good := otherKey(t)
	for _, c := range []struct {
		data   []byte
		reason string
	}{
		{nil, "it is empty"},
		{export(t, home, "--export", ecdsa), "ECDSA"},
		{export(t, home, "--export", certifying), "no key that can sign"},
		{export(t, home, "--export-secret-keys", certifying), "this is a secret key"},
		{export(t, home, "--armor", "--export-secret-keys", certifying), "this is a secret key"},
		{export(t, home, "--export"), "several certificates"},
		{slices.Concat(good.Armor(), good.Armor()), "several certificates"},
	} {
		_, err := openpgp.ParsePublished(c.data)
		if !errors.Is(err, openpgp.ErrUnsuitable) || !errors.Is(err, openpgp.ErrMalformed) ||
			!strings.Contains(err.Error(), c.reason) || strings.Contains(err.Error(), "malformed") {
			t.Errorf("error %v, expected only %q", err, c.reason)
		}
	}
	if _, err := openpgp.ParsePublished(good.Binary()[:70]); err == nil || errors.Is(err, openpgp.ErrUnsuitable) {
		t.Errorf("a truncated certificate: error %v, expected damage", err)
	}
}

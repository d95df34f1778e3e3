package main

import (
	"crypto"
	"crypto/rsa"
	"math/big"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
)

func TestEveryKindOfDeviceWithASchemeCanBeSetUp(t *testing.T) {
	drivers := new(app).deviceDrivers("")
	for _, d := range settings.Devices() {
		if d.Scheme != "" && drivers[d.Kind] == nil {
			t.Errorf("%s is missing in deviceDrivers", d.Kind)
		}
	}
}

// rsaKey is a key in a device of which only the length matters.
type rsaKey struct {
	key.Key

	bits uint
}

func (k rsaKey) Public() crypto.PublicKey {
	return &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), k.bits-1)}
}

func TestAShortKeyInTheDeviceGetsNoNewCertificate(t *testing.T) {
	err := new(app).useExistingKey("the service", "stable.v2", rsaKey{bits: 3072}, "")
	if err == nil || !strings.Contains(err.Error(), "choose another name") {
		t.Errorf("got %v, expected the advice to choose another name", err)
	}
}

package harness

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

// Device is a fake HSM that signs with an Ed25519 key in memory. It counts its signatures
// in Made, and can be set to fail.
type Device struct {
	Private ed25519.PrivateKey
	Made    atomic.Int64
	fault   atomic.Pointer[error]
}

// Public returns the public key.
func (k *Device) Public() crypto.PublicKey { return k.Private.Public() }

// Sign signs a digest and counts it, unless the device is set to fail.
func (k *Device) Sign(_ context.Context, digest []byte) ([]byte, error) {
	if fault := k.fault.Load(); fault != nil {
		return nil, *fault
	}
	k.Made.Add(1)
	return ed25519.Sign(k.Private, digest), nil
}

// Fail makes [Device.Sign] return err until [Device.Recover] is called.
func (k *Device) Fail(err error) { k.fault.Store(&err) }

// Recover undoes [Device.Fail].
func (k *Device) Recover() { k.fault.Store(nil) }

// AnotherCertificate returns a second certificate for the signer, and the device that holds
// its key.
func AnotherCertificate(t *testing.T) (signer.Certificate, *Device) {
	t.Helper()
	device := &Device{Private: evidencetest.Ed25519("openpgp another")}
	c, err := openpgp.Certify(openpgp.NewCertificate{
		UserID: "another <another@example.org>", Created: (attest.At(time.Now()) - 3600).Time(), Lifetime: 1000 * time.Hour,
	}, device.Private)
	testkit.Check(t, err)
	return signer.Certificate{Certificate: c, Key: device}, device
}

// ErrDeviceUnavailable is the error of an unreachable device, for use with [Device.Fail].
var ErrDeviceUnavailable = fmt.Errorf("device switched off: %w", key.ErrUnavailable)

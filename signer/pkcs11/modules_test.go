package pkcs11_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/pkcs11"
	"github.com/reprosign/reprosign/signer/pkcs11/pkcs11test"
)

func TestAModuleNeedsNeitherReadOnlySessionsNorSignRecover(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	f.order(t, "writable", 1)
	f.order(t, "unknown", 0x109) // CKA_SIGN_RECOVER
	d := open(t, f.config)
	testkit.Must(d.Generate(t.Context(), "new", pkcs11.Ed25519))
	testkit.Check(t, sign(t, d, "new"))
}

func TestARefusedDigestIsNoPassingFault(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	f.order(t, "C_Sign", 0x20) // CKR_DATA_INVALID
	expect(t, sign(t, open(t, f.config), "release"), key.ErrMisconfigured, "Secure Boot one for SHA-256")
}

func TestFailuresOfTheNetHSMsModuleNameTheWayWithoutIt(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	f.order(t, "nethsm", 1)
	d := open(t, f.config)
	testkit.Check(t, sign(t, d, "release"))
	f.order(t, "C_GenerateKeyPair", 0x13) // CKR_ATTRIBUTE_VALUE_INVALID
	_, err := d.Generate(t.Context(), "new", pkcs11.Ed25519)
	expect(t, err, key.ErrMisconfigured, "--hsm https://")
	f.order(t, "C_Sign", 0x150) // CKR_BUFFER_TOO_SMALL
	expect(t, sign(t, d, "release"), key.ErrUnavailable, "--hsm https://")
}

func TestTokensWithOneSerialAreToldApartByWhatDiffers(t *testing.T) {
	t.Parallel()
	f := &faulty{SoftHSM: pkcs11test.New(t, "twin", "twin", "other"), orders: t.TempDir()}
	expect(t, health(t, open(t, f.selecting(t, "")), "a"), key.ErrLocked, "add serial=")
	f.order(t, "serial", 1)
	expect(t, health(t, open(t, f.selecting(t, "")), "a"), key.ErrLocked, "add token=")
	expect(t, health(t, open(t, f.selecting(t, "token=twin")), "a"), key.ErrLocked, "add slot-id=")
}

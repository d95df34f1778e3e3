package pkcs11

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/signer/key"
)

// moduleError is an error code that the module returned for a call. It unwraps to the
// matching error of package key.
type moduleError struct {
	// doing describes the call, such as "logging in".
	doing string
	code  uint
	name  string // the code's name, such as CKR_PIN_LOCKED
}

func (e *moduleError) Error() string {
	meaning, kind := e.meaning()
	return fmt.Sprintf("%v: %s: %s (%s)", kind, e.doing, meaning, e.name)
}

func (e *moduleError) Unwrap() error {
	_, kind := e.meaning()
	return kind
}

// meaning returns an explanation of the code for the operator, and the matching error of
// package key.
func (e *moduleError) meaning() (string, error) {
	switch e.code {
	case ckrDeviceRemoved, ckrTokenNotPresent:
		return "the token is unplugged or unreachable; connect it", key.ErrUnavailable
	case ckrSessionCount:
		return "the token is busy: other programs use all its sessions", key.ErrUnavailable
	case ckrSessionClosed, ckrSessionHandleInvalid:
		return "the token ended the session", key.ErrUnavailable
	case ckrDeviceMemory:
		return "the token is full; delete unused objects, or read out its audit log if it has one", key.ErrLocked
	case ckrUserNotLoggedIn:
		return "the token requires a PIN; specify the file that contains it", key.ErrLocked
	case ckrUserPINNotInitialized:
		return "the token has no user PIN yet; set one with the vendor's tool", key.ErrLocked
	case ckrPINLocked:
		return "the PIN is locked; unlock it with the vendor's tool", key.ErrLocked
	case ckrPINExpired:
		return "the PIN has expired; change it with the vendor's tool", key.ErrLocked
	case ckrMechanismInvalid, ckrKeySizeRange, ckrKeyTypeInconsistent, ckrCurveNotSupported, ckrFunctionNotSupported:
		return "the token does not support this for this type of key", key.ErrMisconfigured
	case ckrDataInvalid, ckrDataLenRange:
		return "the key does not sign this digest; OpenPGP requires a key for SHA-512, and Secure Boot one for SHA-256", key.ErrMisconfigured
	case ckrKeyFunctionNotPermitted, ckrFunctionRejected, ckrTokenWriteProtected, ckrSessionReadOnly:
		return "the token does not permit it; check the rights of the user and of the key", key.ErrMisconfigured
	case ckrAttributeTypeInvalid, ckrAttributeValueInvalid, ckrTemplateIncomplete, ckrTemplateInconsistent, ckrDomainParamsInvalid:
		return "the token does not accept the attributes", key.ErrMisconfigured
	default:
		return "the module reports a failure; see its log", key.ErrUnavailable
	}
}

// hasCode reports whether err is a [moduleError] with one of codes.
func hasCode(err error, codes ...uint) bool {
	e, ok := errors.AsType[*moduleError](err)
	return ok && slices.Contains(codes, e.code)
}

// adviseOnModule adds advice to err if the token is a NetHSM, which the signer can use
// without a PKCS #11 module. That avoids two faults of version 2 of the NetHSM's module: it
// names a new key after its CKA_ID, and reports too short a length for an Ed25519
// signature.
func (s *session) adviseOnModule(err error) error {
	if err == nil || s.token.Model != "NetHSM" {
		return err
	}
	return fmt.Errorf("%w; use a NetHSM without its PKCS #11 module: --hsm https://ADDRESS, or nethsm.url in the signer's configuration", err)
}

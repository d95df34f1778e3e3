package pkcs11

import (
	"encoding/binary"
	"math/bits"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
)

// Constants of PKCS #11 3.0, named as in the standard. They are defined here because the Go
// library that has most of them requires cgo.
const (
	ckaClass              = 0x000
	ckaToken              = 0x001
	ckaPrivate            = 0x002
	ckaLabel              = 0x003
	ckaValue              = 0x011
	ckaKeyType            = 0x100
	ckaID                 = 0x102
	ckaSensitive          = 0x103
	ckaEncrypt            = 0x104
	ckaDecrypt            = 0x105
	ckaWrap               = 0x106
	ckaUnwrap             = 0x107
	ckaSign               = 0x108
	ckaSignRecover        = 0x109
	ckaVerify             = 0x10a
	ckaDerive             = 0x10c
	ckaModulus            = 0x120
	ckaModulusBits        = 0x121
	ckaPublicExponent     = 0x122
	ckaPrivateExponent    = 0x123
	ckaPrime1             = 0x124
	ckaPrime2             = 0x125
	ckaExponent1          = 0x126
	ckaExponent2          = 0x127
	ckaCoefficient        = 0x128
	ckaPublicKeyInfo      = 0x129
	ckaExtractable        = 0x162
	ckaECParams           = 0x180
	ckaECPoint            = 0x181
	ckaAlwaysAuthenticate = 0x202

	ckfLoginRequired    = 0x00004
	ckfTokenInitialized = 0x00400
	ckfUserPINCountLow  = 0x10000
	ckfUserPINFinalTry  = 0x20000
	ckfUserPINLocked    = 0x40000

	ckkRSA       = 0x00
	ckkECEdwards = 0x40

	ckmRSAKeyPairGen       = 0x0000
	ckmRSAPKCS             = 0x0001
	ckmECEdwardsKeyPairGen = 0x1055
	ckmEdDSA               = 0x1057

	ckoPublicKey  = 2
	ckoPrivateKey = 3

	cksROUserFunctions = 1
	cksRWUserFunctions = 3

	ckuUser            = 1
	ckuContextSpecific = 2

	ckrFunctionFailed          = 0x006
	ckrArgumentsBad            = 0x007
	ckrAttributeSensitive      = 0x011
	ckrAttributeTypeInvalid    = 0x012
	ckrAttributeValueInvalid   = 0x013
	ckrDataInvalid             = 0x020
	ckrDataLenRange            = 0x021
	ckrDeviceMemory            = 0x031
	ckrDeviceRemoved           = 0x032
	ckrFunctionNotSupported    = 0x054
	ckrKeySizeRange            = 0x062
	ckrKeyTypeInconsistent     = 0x063
	ckrKeyFunctionNotPermitted = 0x068
	ckrMechanismInvalid        = 0x070
	ckrPINIncorrect            = 0x0a0
	ckrPINInvalid              = 0x0a1
	ckrPINLenRange             = 0x0a2
	ckrPINExpired              = 0x0a3
	ckrPINLocked               = 0x0a4
	ckrSessionClosed           = 0x0b0
	ckrSessionCount            = 0x0b1
	ckrSessionHandleInvalid    = 0x0b3
	ckrSessionReadOnly         = 0x0b5
	ckrTemplateIncomplete      = 0x0d0
	ckrTemplateInconsistent    = 0x0d1
	ckrTokenNotPresent         = 0x0e0
	ckrTokenWriteProtected     = 0x0e2
	ckrUserAlreadyLoggedIn     = 0x100
	ckrUserNotLoggedIn         = 0x101
	ckrUserPINNotInitialized   = 0x102
	ckrDomainParamsInvalid     = 0x130
	ckrCurveNotSupported       = 0x140
	ckrFunctionRejected        = 0x200
)

// template is a list of attributes that describes an object. The functions data, yes, no
// and number make attributes with a byte string, true, false and a CK_ULONG as their value.
type template = []cryptoki.Attribute

func data(attribute uint, value []byte) cryptoki.Attribute {
	return cryptoki.Attribute{Type: attribute, Value: value}
}

func yes(attribute uint) cryptoki.Attribute { return data(attribute, []byte{1}) }

func no(attribute uint) cryptoki.Attribute { return data(attribute, []byte{0}) }

func number(attribute, value uint) cryptoki.Attribute { return data(attribute, ulong(value)) }

// ulong returns a CK_ULONG as it is in memory. On Linux it has the size of a uint.
func ulong(value uint) []byte {
	if bits.UintSize == 32 {
		return binary.NativeEndian.AppendUint32(nil, uint32(value))
	}
	return binary.NativeEndian.AppendUint64(nil, uint64(value))
}

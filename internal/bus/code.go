package bus

import (
	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest/policy"
)

// Code tells programs what the sentence beside it tells people. It is empty if none was sent.
// Codes are stored, so their values must not change.
type Code string

// The codes of a signer's refusals.
const (
	CodeOther     Code = "other"
	CodeLaterDate Code = "later-date" // the same packages in a later index can be signed
	CodeNoPolicy  Code = "no-policy"  // nothing is signed until the admins sign a policy
	CodeExpired   Code = "expired"    // the release has expired by the signer's clock
)

// codesHeader asks for the codes in a reply. Released programs refuse members that they do not
// know, both in requests and in replies, but they ignore headers.
const codesHeader = "Reprosign-Codes"

// withoutCodes encodes every code as null, so that omitempty leaves its member out.
var withoutCodes = json.WithMarshalers(json.JoinMarshalers(
	json.MarshalFunc(func(Code) ([]byte, error) { return []byte("null"), nil }),
	json.MarshalFunc(func(policy.ReasonCode) ([]byte, error) { return []byte("null"), nil }),
))

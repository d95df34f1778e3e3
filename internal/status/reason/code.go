package reason

import (
	"errors"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// OfError returns the machine-readable code of err, which may be another party's refusal or
// a local error. It returns [bus.CodeOther] if it does not recognize err.
func OfError(err error) bus.Code {
	answer, isAnswer := errors.AsType[*bus.Error](err)
	switch {
	case isAnswer && answer.Code != "":
		return answer.Code
	case errors.Is(err, indexformat.ErrLaterDate): // first, because it can wrap policy.ErrNotInForce
		return bus.CodeLaterDate
	case errors.Is(err, policy.ErrNotInForce):
		return bus.CodeNoPolicy
	case errors.Is(err, policy.ErrUnknownSuite):
		return bus.CodeUnknownSuite
	case errors.Is(err, policy.ErrTooFewOperators):
		return bus.CodeTooFewOperators
	case isAnswer:
		// Older programs send refusals without a code.
		return parseRefusal(err.Error())
	}
	return bus.CodeOther
}

// OfRelease returns the complete code for text, the sentence that explains a release's
// state. Older versions of reprosign sent no code or an incomplete one, so the missing
// parts are parsed from text.
func OfRelease(text string, code policy.ReasonCode) policy.ReasonCode {
	if code.Kind == "" {
		code = parseReason(text, code)
	}
	// The first versions that had codes did not have these two members.
	if code.Kind == policy.ReasonFileBlocked && code.WithdrawnFile == "" {
		code.WithdrawnFile = parseWithdrawnFile(text)
	}
	if code.Kind == policy.ReasonSuiteRefuses && !code.Unclaimed {
		code.Unclaimed = saysUnclaimed(text)
	}
	return code
}

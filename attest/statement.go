package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

const inTotoStatement = "https://in-toto.io/Statement/v1"

// specBase is where the predicates of this project are specified: docs/spec of its repository.
const specBase = "https://github.com/reprosign/reprosign/docs/spec/"

// Predicate types, one per role of a statement.
const (
	RequestType        = specBase + "release-request/v1"
	OpeningType        = specBase + "opening/v1"
	RebuildType        = "https://slsa.dev/provenance/v1"
	ReceiptType        = specBase + "receipt/v1"
	RejectionType      = specBase + "rejection/v1"
	DecisionType       = "https://slsa.dev/verification_summary/v1"
	SignaturesMadeType = specBase + "signatures-made/v1"
	RecordType         = specBase + "record/v1"
	WithdrawalType     = specBase + "withdrawal/v1"
	ComplaintType      = specBase + "complaint/v1"
	ApprovalType       = specBase + "approval/v1"
	RevocationType     = specBase + "revocation/v1"
	IndexRequestType   = specBase + "index-request/v1"
	IndexDecisionType  = specBase + "index-decision/v1"
	IndexSignedType    = specBase + "index-signed/v1"

	SigningApprovalType  = specBase + "signing-approval/v1"
	ApprovedDecisionType = specBase + "approved-decision/v1"
	ApprovedSignedType   = specBase + "approved-signed/v1"
)

// Keys returns the verifier key of the party with this name, in one role. For an
// unknown name it returns an error. The methods of a policy, such as
// policy.Policy.RebuilderKey, have this type.
type Keys func(name string) (VerifierKey, error)

// Every statement is an in-toto Statement v1 that contains a predicate. beginStatement is the text
// before the predicate. oneSubject follows the predicate type in a statement that has one subject.
const (
	beginStatement = `{"_type":"` + inTotoStatement + `","predicate":`
	oneSubject     = `","subject":[{"digest":{"sha256":`
)

// writeStatement returns the canonical JSON that steps writes.
func writeStatement(steps func(*canonical.Walk)) ([]byte, error) {
	const usualSize = 1024 // bytes
	return canonical.Append(make([]byte, 0, usualSize), steps)
}

// parseStatement reads a whole payload with the walk method of S, and checks that the statement is
// well-formed. It verifies no signature.
func parseStatement[S any, P interface {
	*S
	walk(w *canonical.Walk)
	Check() error
}](what string, payload []byte) (S, error) {
	var s, none S
	if err := canonical.Read(payload, MaxPayload, P(&s).walk); err != nil {
		return none, fmt.Errorf("parsing %s: %w", what, err)
	}
	if err := P(&s).Check(); err != nil {
		return none, fmt.Errorf("parsing %w", err)
	}
	return s, nil
}

// openStatement parses a statement, finds its author's key, and verifies the envelope with that key.
// A caller may believe a statement with one author only if this function has returned it.
func openStatement[S any](what string, e *Envelope, parse func([]byte) (S, error), author func(S) string, keys Keys) (S, error) {
	var none S
	if e == nil || e.PayloadType != StatementType {
		return none, fmt.Errorf("opening %s: %w", what, malformed("the envelope does not contain a statement"))
	}
	if err := e.Check(); err != nil {
		return none, fmt.Errorf("opening %s: %w", what, err)
	}
	s, err := parse(e.Payload)
	if err != nil {
		return none, err
	}
	name := author(s)
	key, err := keys(name)
	if err != nil {
		return none, fmt.Errorf("opening %s: %w", what, err)
	}
	if key.Name() != name {
		return none, fmt.Errorf("opening %s: its author is %q, but the key belongs to %q", what, name, key.Name())
	}
	if err := e.Verify(key); err != nil {
		return none, fmt.Errorf("opening %s: %w", what, err)
	}
	return s, nil
}

// sealStatement encodes and signs a statement. It refuses a key of anyone but the named author,
// because no reader would accept the envelope.
func sealStatement(what, author string, key SigningKey, encode func() ([]byte, error)) (*Envelope, error) {
	if author != key.Name() {
		return nil, fmt.Errorf("sealing %s: its author is %q, but the key belongs to %q", what, author, key.Name())
	}
	payload, err := encode()
	if err != nil {
		return nil, fmt.Errorf("sealing %s: %w", what, err)
	}
	e, err := Seal(StatementType, payload, key)
	if err != nil {
		return nil, fmt.Errorf("sealing %s: %w", what, err)
	}
	return e, nil
}

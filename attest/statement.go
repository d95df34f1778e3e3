package attest

import (
	"bytes"
	"fmt"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest/canonical"
	"github.com/reprosign/reprosign/internal/format/savedtext"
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

// ErrMalformed is wrapped by every error about bytes that are not a well-formed
// message. Do not try the same bytes again.
var ErrMalformed = canonical.ErrMalformed

var (
	deterministic = json.Deterministic(true)
	noUnknown     = json.RejectUnknownMembers(true)
)

// MarshalCanonical encodes v as canonical JSON (RFC 8785).
func MarshalCanonical(v any) ([]byte, error) {
	data, err := json.Marshal(v, deterministic)
	if err != nil {
		return nil, fmt.Errorf("encoding %T: %w", v, err)
	}
	value := jsontext.Value(data)
	if err := value.Canonicalize(); err != nil {
		return nil, fmt.Errorf("canonicalizing %T: %w", v, err)
	}
	return value, nil
}

// UnmarshalStrict decodes canonical JSON of at most limit bytes into v, a
// pointer. It accepts exactly the bytes that [MarshalCanonical] would write for
// the decoded value; every other input is an error that wraps [ErrMalformed].
func UnmarshalStrict(data []byte, limit int, v any) error {
	if len(data) > limit {
		return fmt.Errorf("%w: %d bytes, at most %d allowed", ErrMalformed, len(data), limit)
	}
	if err := json.Unmarshal(data, v, noUnknown); err != nil {
		return clippedError(savedtext.PlainJSONError(err))
	}
	again, err := MarshalCanonical(v)
	if err != nil {
		return clippedError(err)
	}
	if !bytes.Equal(data, again) {
		return fmt.Errorf("%w: %w", ErrMalformed, canonical.ErrNotCanonical)
	}
	return nil
}

// clippedError shortens an error of the JSON package, which may quote any amount of the input, such
// as the name of an unknown member. An attacker must not be able to fill logs and rejections that way.
func clippedError(err error) error { return malformed("%s", clip(err.Error())) }

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrMalformed, fmt.Errorf(format, args...))
}

// walkTime reads or writes the fixed text before, followed by t as a quoted string. Like
// every function that takes a [canonical.Walk], it serves both directions: w is either
// parsing or encoding a message.
func walkTime(w *canonical.Walk, before string, t *Time) {
	w.Text(before)
	w.Text(`"`)
	if w.Reading() {
		// Decode the time, encode it again below, and let Spelling compare the result with
		// the input. That comparison also rejects an invalid time, so the error can be
		// ignored here.
		var guess time.Time
		_ = guess.UnmarshalText(w.Ahead(len(timeLayout)))
		*t = At(guess)
	}
	var spelling [len(timeLayout) + 1]byte
	text, err := t.AppendText(spelling[:0])
	if err != nil {
		w.Fail(malformed("%w", err))
	}
	w.Spelling(append(text, '"'))
}

// walkTimeUnlessZero reads or writes an optional time, which is omitted together with
// before if t is zero. The zero [Time] is the Unix epoch.
func walkTimeUnlessZero(w *canonical.Walk, before string, t *Time) {
	if w.Has(before, `"1970-01-01T00:00:00Z"`, !t.IsZero()) {
		walkTime(w, "", t)
	}
}

func walkDigests(w *canonical.Walk, before string, all *[]Digest) {
	canonical.List(w, before, all, func(d *Digest) { w.Hex("", d[:]) })
}

// walkReference reads or writes an array that holds one in-toto resource descriptor with
// the digest d and the given name. The array is empty if d is zero.
func walkReference(w *canonical.Walk, before string, d *Digest, name string) {
	w.Text(before)
	if !w.HexUnlessZero(`[{"digest":{"sha256":"`, d[:]) {
		w.Text(`[]`)
		return
	}
	w.Text(`},"name":"`)
	w.Text(name)
	w.Text(`"}]`)
}

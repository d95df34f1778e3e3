package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// MaxAttempts is how often one request can be opened.
const MaxAttempts = 100

// Opening starts a release. A coordinator signs it. Its digest is the release id. A
// statement that names the release id therefore belongs to exactly this request, this
// policy and this attempt.
type Opening struct {
	Coordinator  string // name of the opening key
	Request      Digest
	Policy       Digest
	PolicySerial uint64
	Attempt      int    // counts from 1
	Nonce        Digest // 32 random bytes
	Opened       Time
	Deadline     Time // votes committed later are rejected
}

// maxSerial keeps policy serials exact in JSON.
const maxSerial = 1<<53 - 1

// isPolicySerial reports whether a policy can have this serial.
func isPolicySerial(serial uint64) bool { return serial >= 1 && serial <= maxSerial }

// Check returns nil if the opening is well-formed, else an error that wraps [ErrMalformed].
func (o Opening) Check() error {
	if err := CheckName(o.Coordinator); err != nil {
		return fmt.Errorf("opening: coordinator: %w", err)
	}
	if o.Request.IsZero() || o.Policy.IsZero() || o.Nonce.IsZero() {
		return fmt.Errorf("opening: %w", malformed("request, policy or nonce missing"))
	}
	attemptInRange := o.Attempt >= 1 && o.Attempt <= MaxAttempts
	if !attemptInRange || !isPolicySerial(o.PolicySerial) {
		return fmt.Errorf("opening: %w", malformed("attempt %d or policy serial %d out of range", o.Attempt, o.PolicySerial))
	}
	if o.Opened.IsZero() || o.Deadline <= o.Opened {
		return fmt.Errorf("opening: %w", malformed("deadline %v is not after %v", o.Deadline, o.Opened))
	}
	return nil
}

// Encode returns the opening in canonical JSON: the payload of its envelope. It fails if [Opening.Check] does.
func (o Opening) Encode() ([]byte, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	return writeStatement(o.walk)
}

func (o *Opening) walk(w *canonical.Walk) {
	canonical.Number(w, beginStatement+`{"attempt":`, &o.Attempt)
	canonical.Word(w, `,"coordinator":`, &o.Coordinator)
	walkTime(w, `,"deadline":`, &o.Deadline)
	w.Hex(`,"nonce":`, o.Nonce[:])
	walkTime(w, `,"opened":`, &o.Opened)
	w.Hex(`,"policy":`, o.Policy[:])
	canonical.Number(w, `,"policySerial":`, &o.PolicySerial)
	w.Hex(`,"request":`, o.Request[:])
	w.HexAgain(`},"predicateType":"`+OpeningType+oneSubject+`"`, o.Request[:])
	w.Text(`},"name":"release-request"}]}`)
}

// Seal signs the opening with an opening key.
func (o Opening) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("opening", o.Coordinator, key, o.Encode)
}

// ParseOpening reads a payload and verifies no signature; [OpenOpening] does both.
func ParseOpening(payload []byte) (Opening, error) {
	return parseStatement[Opening]("opening", payload)
}

// OpenOpening verifies the signature with the opening key of the coordinator that the
// opening names, and returns the opening.
func OpenOpening(e *Envelope, coordinators Keys) (Opening, error) {
	return openStatement("opening", e, ParseOpening, func(o Opening) string { return o.Coordinator }, coordinators)
}

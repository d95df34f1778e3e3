package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// RecordKind says what kind of envelopes a record adds to the log.
type RecordKind string

// The kinds of records.
const (
	RecordPolicy       RecordKind = "policy"
	RecordWithdrawal   RecordKind = "withdrawal"
	RecordEquivocation RecordKind = "equivocation" // two votes of one operator for different artifact sets
	RecordComplaint    RecordKind = "complaint"    // complaint, receipt, and the statement that the decision omits
	RecordApproval     RecordKind = "approval"
)

const (
	maxRecordBodies = 8
	// anyBodies stands for 1 to maxRecordBodies.
	anyBodies = 0
)

// Record adds envelopes to the log that are not signed with ECDSA P-256, which log entries
// require. A coordinator signs the record, which lists the digests of the envelopes. The
// envelopes themselves, called bodies, are published next to the log.
type Record struct {
	Coordinator string
	Kind        RecordKind
	Bodies      []Digest // digests of the statements (or policies), 1 to 8
	// Envelopes are the digests of the same envelopes with their signatures, as
	// [Envelope.Encode] writes them. They ensure that all readers of the log see the same
	// signatures.
	Envelopes []Digest
}

// NewRecord returns the record that adds these envelopes to the log.
func NewRecord(coordinator string, kind RecordKind, envelopes ...*Envelope) (Record, error) {
	r := Record{Coordinator: coordinator, Kind: kind}
	for _, e := range envelopes {
		encoded, err := e.Encode()
		if err != nil {
			return Record{}, fmt.Errorf("record: %w", err)
		}
		r.Bodies = append(r.Bodies, e.Digest())
		r.Envelopes = append(r.Envelopes, SHA256(encoded))
	}
	return r, r.Check()
}

// Brings reports whether e, with its signatures, is the i-th envelope of the record. i
// counts from 0 and must be less than len(r.Bodies).
func (r Record) Brings(i int, e *Envelope) bool {
	if e == nil || e.Digest() != r.Bodies[i] {
		return false
	}
	encoded, err := e.Encode()
	return err == nil && SHA256(encoded) == r.Envelopes[i]
}

// Check returns nil if the record is well-formed, else an error that wraps [ErrMalformed].
func (r Record) Check() error {
	if err := CheckName(r.Coordinator); err != nil {
		return fmt.Errorf("record: coordinator: %w", err)
	}
	bodies, known := map[RecordKind]int{
		RecordPolicy: anyBodies, RecordWithdrawal: anyBodies, RecordEquivocation: 2, RecordComplaint: 3, RecordApproval: 1,
	}[r.Kind]
	if !known {
		return fmt.Errorf("record: %w", malformed("kind %q", clip(string(r.Kind))))
	}
	countInRange := len(r.Bodies) >= 1 && len(r.Bodies) <= maxRecordBodies
	countFitsKind := bodies == anyBodies || len(r.Bodies) == bodies
	if !countInRange || !countFitsKind {
		return fmt.Errorf("record: %w", malformed("%d bodies of kind %s, 1 to %d allowed, one for an approval, two for an equivocation, three for a complaint",
			len(r.Bodies), r.Kind, maxRecordBodies))
	}
	if len(r.Envelopes) != len(r.Bodies) {
		return fmt.Errorf("record: %w", malformed("%d bodies, %d envelopes", len(r.Bodies), len(r.Envelopes)))
	}
	for _, list := range [][]Digest{r.Bodies, r.Envelopes} {
		if err := checkDistinct(list); err != nil {
			return fmt.Errorf("record: %w", err)
		}
	}
	return nil
}

// Encode returns the record in canonical JSON: the payload of its envelope. It fails if [Record.Check] does.
func (r Record) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

func (r *Record) walk(w *canonical.Walk) {
	walkDigests(w, beginStatement+`{"bodies":`, &r.Bodies)
	canonical.Word(w, `,"coordinator":`, &r.Coordinator)
	walkDigests(w, `,"envelopes":`, &r.Envelopes)
	canonical.Word(w, `,"kind":`, &r.Kind)
	subject := digestOfList(r.Bodies)
	w.HexAgain(`},"predicateType":"`+RecordType+oneSubject+`"`, subject[:])
	w.Text(`},"name":"bodies"}]}`)
}

// Seal signs the record with an opening key.
func (r Record) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("record", r.Coordinator, key, r.Encode)
}

// ParseRecord reads a payload and verifies no signature; [OpenRecord] does both.
func ParseRecord(payload []byte) (Record, error) { return parseStatement[Record]("record", payload) }

// OpenRecord verifies the signature with the opening key of the coordinator that the
// record names, and returns the record.
func OpenRecord(e *Envelope, coordinators Keys) (Record, error) {
	return openStatement("record", e, ParseRecord, func(r Record) string { return r.Coordinator }, coordinators)
}

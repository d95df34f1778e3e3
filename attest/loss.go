package attest

import (
	"fmt"
	"slices"
)

// LossType is the predicate type of a [Loss].
const LossType = specBase + "loss/v1"

// Limits of [Lost].
const (
	// MaxLostItems is the largest number of names and withdrawals together.
	MaxLostItems = 1024
	// MaxLostFiles is the largest number of files of one [LostWithdrawal].
	MaxLostFiles = 2048
	// maxLostText bounds a source, a version or a name, in bytes.
	maxLostText = 1024
)

// Lost lists restrictions from log entries that were lost when the database was restored
// from a backup. A [LostName] keeps a name from being signed with other content, and a
// [LostWithdrawal] keeps a withdrawn release or file from being signed.
//
// The items can only forbid signatures, so they need no proof. If an item is wrong, the
// admins lift (cancel) it by naming its ID in an [ApprovalLift].
type Lost struct {
	Names       []LostName       `json:"names,omitempty"`
	Withdrawals []LostWithdrawal `json:"withdrawals,omitempty"`
}

// LostName binds the name of a file or Git tag to the content that it had in the lost part
// of the log.
type LostName struct {
	Suite   string `json:"suite"`
	Source  string `json:"source,omitzero"`  // empty if the file is known only from an index
	Version string `json:"version,omitzero"` // the source's version; empty if it is not known
	Name    string `json:"name"`
	Tag     bool   `json:"tag,omitzero"`
	SHA256  Digest `json:"sha256"` // digest of the file, or of the tag's text
}

// LostWithdrawal describes a lost [Withdrawal] and the release or files that it stopped.
type LostWithdrawal struct {
	Statement Digest `json:"statement"` // digest of the withdrawal
	Role      Role   `json:"role"`
	By        string `json:"by"`
	// Request identifies the request of the withdrawn release. It is zero if the withdrawal names a file.
	Request Digest `json:"request,omitzero"`
	// OnlyRelease is true if the withdrawal stops only its release and no files, as it does
	// after the admins have lifted it.
	OnlyRelease bool     `json:"onlyRelease,omitzero"`
	Files       []Digest `json:"files,omitempty"` // SHA-256 of the files that it covers
	// Signed is the withdrawal's envelope, or nil if no copy survived. It does not affect
	// the ID.
	Signed *Envelope `json:"signed,omitzero"`
}

// ID returns the digest that identifies n in an [ApprovalLift].
func (n LostName) ID() Digest { return digestOfJSON(n) }

// ID returns the digest that identifies w in an [ApprovalLift].
func (w LostWithdrawal) ID() Digest {
	w.Signed = nil
	return digestOfJSON(w)
}

func digestOfJSON(v any) Digest {
	// Encoding fails only for text that the item's Check method refuses.
	data, _ := MarshalCanonical(v)
	return SHA256(data)
}

// IDs returns the IDs of the names, followed by the IDs of the withdrawals.
func (l Lost) IDs() (ids []Digest) {
	for _, n := range l.Names {
		ids = append(ids, n.ID())
	}
	for _, w := range l.Withdrawals {
		ids = append(ids, w.ID())
	}
	return ids
}

// Len returns the number of names and withdrawals.
func (l Lost) Len() int { return len(l.Names) + len(l.Withdrawals) }

// Check returns nil if there are 1 to [MaxLostItems] well-formed items, else an error that wraps
// [ErrMalformed].
func (l Lost) Check() error {
	if l.Len() == 0 || l.Len() > MaxLostItems {
		return malformed("%d lost names and withdrawals, 1 to %d allowed", l.Len(), MaxLostItems)
	}
	for _, n := range l.Names {
		if err := n.Check(); err != nil {
			return err
		}
	}
	for _, w := range l.Withdrawals {
		if err := w.Check(); err != nil {
			return err
		}
	}
	return nil
}

// Check returns nil if the name is well-formed, else an error that wraps [ErrMalformed].
func (n LostName) Check() error {
	if err := CheckName(n.Suite); err != nil {
		return fmt.Errorf("suite of a lost name: %w", err)
	}
	if n.Name == "" || n.SHA256.IsZero() {
		return malformed("lost name without a name or a digest")
	}
	for _, text := range []string{n.Source, n.Version, n.Name} {
		if len(text) > maxLostText || !isPrintable(text) {
			return malformed("lost name: %q is not printable, or has more than %d bytes", clip(text), maxLostText)
		}
	}
	return nil
}

// Check returns nil if the withdrawal is well-formed, else an error that wraps [ErrMalformed].
func (w LostWithdrawal) Check() error {
	if err := CheckName(w.By); err != nil {
		return fmt.Errorf("author of a lost withdrawal: %w", err)
	}
	switch {
	case w.Role != RoleAdmin && w.Role != RolePublisher:
		return malformed("lost withdrawal in role %q", clip(string(w.Role)))
	case w.Statement.IsZero():
		return malformed("lost withdrawal without a digest")
	case w.Request.IsZero() && len(w.Files) == 0:
		return malformed("lost withdrawal of neither a request nor a file")
	case w.OnlyRelease && len(w.Files) > 0:
		return malformed("lost withdrawal of only a release, with files")
	case len(w.Files) > MaxLostFiles || slices.Contains(w.Files, Digest{}):
		return malformed("lost withdrawal with an empty digest, or with more than %d files", MaxLostFiles)
	case w.Signed != nil && w.Signed.Digest() != w.Statement:
		return malformed("lost withdrawal with the envelope of another statement")
	}
	return nil
}

// Loss is the statement with which a coordinator adds the items of a [Lost] to the log
// after a restore.
type Loss struct {
	Coordinator string `json:"coordinator"`
	Lost        Lost   `json:"lost"`
}

// lossStatement is the in-toto statement around a [Loss].
type lossStatement struct {
	Type          string        `json:"_type"`
	Predicate     Loss          `json:"predicate"`
	PredicateType string        `json:"predicateType"`
	Subject       []lossSubject `json:"subject"`
}

type lossSubject struct {
	Digest map[string]Digest `json:"digest"`
	Name   string            `json:"name"`
}

// Encode returns the statement in canonical JSON: the payload of its envelope. It fails if
// the coordinator's name is invalid, if [Lost.Check] fails, or if the payload exceeds
// [MaxPayload].
func (l Loss) Encode() ([]byte, error) {
	if err := CheckName(l.Coordinator); err != nil {
		return nil, fmt.Errorf("loss: coordinator: %w", err)
	}
	if err := l.Lost.Check(); err != nil {
		return nil, fmt.Errorf("loss: %w", err)
	}
	subject := lossSubject{Digest: map[string]Digest{"sha256": digestOfList(l.Lost.IDs())}, Name: "lost"}
	payload, err := MarshalCanonical(lossStatement{inTotoStatement, l, LossType, []lossSubject{subject}})
	if err == nil && len(payload) > MaxPayload {
		return nil, malformed("loss of %d bytes, at most %d allowed", len(payload), MaxPayload)
	}
	return payload, err
}

// Seal signs the statement with the coordinator's opening key, the key that also opens
// releases.
func (l Loss) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("loss", l.Coordinator, key, l.Encode)
}

// ParseLoss reads a payload and verifies no signature.
func ParseLoss(payload []byte) (Loss, error) {
	var s lossStatement
	if err := UnmarshalStrict(payload, MaxPayload, &s); err != nil {
		return Loss{}, fmt.Errorf("parsing loss: %w", err)
	}
	// Encode validates the predicate and derives the type and subject from it, so comparing
	// its output with payload checks the whole statement.
	reencoded, err := s.Predicate.Encode()
	if err != nil {
		return Loss{}, fmt.Errorf("parsing %w", err)
	}
	if !slices.Equal(reencoded, payload) {
		return Loss{}, fmt.Errorf("parsing loss: %w", malformed("its type or subject does not fit its predicate"))
	}
	return s.Predicate, nil
}

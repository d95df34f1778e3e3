package attest

import (
	"crypto/sha512"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest/canonical"
)

// ApprovedKind is the type of object that a [SigningApproval] names.
type ApprovedKind string

// The kinds of things that can be signed by approval.
const (
	ApprovedFile ApprovedKind = "file"
	ApprovedTag  ApprovedKind = "tag" // a Git tag
)

// ApprovedKinds returns all kinds.
func ApprovedKinds() []ApprovedKind { return []ApprovedKind{ApprovedFile, ApprovedTag} }

// MaxApprovalAge is the longest time from [SigningApproval].At to [SigningApproval].Until.
const MaxApprovalAge = 30 * 24 * time.Hour

// maxOrigin is the maximum length of a log's origin, which is a host name.
const maxOrigin = 253

// isOrigin reports whether s has the length and the characters that the origin of a log may have.
func isOrigin(s string) bool { return s != "" && len(s) <= maxOrigin && isPrintableASCII(s) }

// SigningApproval permits the signing of one file or Git tag that nobody has rebuilt. Each
// approver adds a signature to the same envelope. The approval names no policy, so it stays
// valid if the policy changes while the signatures are collected. policy.Policy.Approve
// checks that enough eligible people signed it.
type SigningApproval struct {
	Kind  ApprovedKind
	Log   string // origin of the log, so that no other installation accepts it
	Suite string
	Name  string // file name (see [CheckArtifactName]) or tag name
	// Size, SHA256 and SHA512 describe the file, or Text if the approval is for a tag.
	Size   int64
	SHA256 Digest
	SHA512 Digest512
	Reason string // public explanation for human readers
	At     Time   // creation time, by the first approver's clock
	Until  Time   // the first second in which it is no longer valid, at most [MaxApprovalAge] after At

	Source string // for a tag: the project's name, as in [Request]
	Text   string // for a tag: the tag object without a signature, see [Tag]
}

// SetTag turns a into an approval of a Git tag in the project named source. It parses text
// as a tag object and derives the name, size and digests from it.
func (a *SigningApproval) SetTag(source, text string) error {
	tag, err := ParseTag(text)
	if err != nil {
		return err
	}
	a.Kind = ApprovedTag
	a.Name = tag.Name
	a.Source = source
	a.Text = text
	a.Size = int64(len(text))
	a.SHA256 = SHA256([]byte(text))
	a.SHA512 = sha512.Sum512([]byte(text))
	return nil
}

// Artifact returns the approved bytes as an artifact of the kind "file" or "tag".
func (a SigningApproval) Artifact() Artifact {
	return Artifact{Kind: string(a.Kind), Name: a.Name, SHA256: a.SHA256, SHA512: a.SHA512, Size: a.Size}
}

// Subject describes the approved object for human readers, such as "file image.iso" or "tag
// v1.2 of hello".
func (a SigningApproval) Subject() string {
	if a.Kind == ApprovedTag {
		return "tag " + a.Name + " of " + a.Source
	}
	return "file " + a.Name
}

// State returns the [State] of the approved bytes: the unfinished SHA-512 hash from which
// the signer computes a signature without having the file. delivered is the state that came
// with the request.
//
// For a file, State checks delivered against the approval and returns it. For a tag, it
// computes the state from a.Text, and delivered must be empty. If delivered is
// unacceptable, the error wraps [ErrBadState].
func (a SigningApproval) State(delivered State) (State, error) {
	if a.Kind != ApprovedTag {
		if err := delivered.Check(a.Artifact()); err != nil {
			return nil, err
		}
		return delivered, nil
	}
	if len(delivered) > 0 {
		return nil, fmt.Errorf("%w %q: a tag is delivered without a state", ErrBadState, a.Name)
	}
	h := sha512.New()
	h.Write([]byte(a.Text))
	return stateOf(h)
}

// Check returns nil if the approval is well-formed, else an error that wraps [ErrMalformed].
func (a SigningApproval) Check() error {
	if err := a.check(); err != nil {
		return fmt.Errorf("signing approval: %w", err)
	}
	return nil
}

func (a SigningApproval) check() error {
	if err := CheckName(a.Suite); err != nil {
		return fmt.Errorf("suite: %w", err)
	}
	switch {
	case !isOrigin(a.Log):
		return malformed("log %q is not a host name", clip(a.Log))
	case a.At.IsZero() || a.Reason == "":
		return malformed("time or reason missing")
	case !endsWithin(a.At, a.Until, MaxApprovalAge):
		return malformed("from %v until %v: it must end later, by at most %d days", a.At, a.Until, MaxApprovalAge/(24*time.Hour))
	}
	if err := checkReason(a.Reason); err != nil {
		return err
	}
	switch a.Kind {
	case ApprovedFile:
		if a.Source != "" || a.Text != "" {
			return malformed("only a tag has a source and a text")
		}
		return a.Artifact().check()
	case ApprovedTag:
		return a.checkTag()
	}
	return malformed("kind %q", clip(string(a.Kind)))
}

// checkTag checks that a has a source, and that its name, size and digests match a.Text.
func (a SigningApproval) checkTag() error {
	if err := checkText("source name", a.Source); err != nil {
		return err
	}
	fromText := a
	if err := fromText.SetTag(a.Source, a.Text); err != nil {
		return err
	}
	if fromText != a {
		return malformed("name, size or digests do not match the tag's text")
	}
	return nil
}

// Encode returns the approval in canonical JSON: the payload of its envelope. It fails if [SigningApproval.Check] does.
func (a SigningApproval) Encode() ([]byte, error) {
	if err := a.Check(); err != nil {
		return nil, err
	}
	return writeStatement(a.walk)
}

// walk reads or writes a as an in-toto statement in canonical JSON.
func (a *SigningApproval) walk(w *canonical.Walk) {
	walkTime(w, beginStatement+`{"at":`, &a.At)
	canonical.Word(w, `,"kind":`, &a.Kind)
	canonical.Word(w, `,"log":`, &a.Log)
	canonical.Word(w, `,"reason":`, &a.Reason)
	canonical.Number(w, `,"size":`, &a.Size)
	if a.Kind == ApprovedTag {
		canonical.Word(w, `,"source":`, &a.Source)
	}
	canonical.Word(w, `,"suite":`, &a.Suite)
	if a.Kind == ApprovedTag {
		canonical.Word(w, `,"text":`, &a.Text)
	}
	walkTime(w, `,"until":`, &a.Until)
	w.Hex(`},"predicateType":"`+SigningApprovalType+oneSubject, a.SHA256[:])
	w.Hex(`,"sha512":`, a.SHA512[:])
	canonical.Word(w, `},"name":`, &a.Name)
	w.Text(`}]}`)
}

// Seal signs the approval as the first approver. Others add their signatures with
// [Envelope.AddSignature]. Each signature has a key id, since the payload names no author.
func (a SigningApproval) Seal(key SigningKey) (*Envelope, error) {
	e, err := sealStatement("signing approval", key.Name(), key, a.Encode)
	if err != nil {
		return nil, err
	}
	e.Signatures[0].KeyID = key.String()
	return e, nil
}

// ParseSigningApproval reads a payload and verifies no signature; policy.Policy.Approve does both.
func ParseSigningApproval(payload []byte) (SigningApproval, error) {
	return parseStatement[SigningApproval]("signing approval", payload)
}

package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Request asks the rebuilders to build a package, and the signer to sign it. A publisher
// signs the request. It holds no time and no counter, so a publisher who submits it again
// gets the same release, not a new one.
type Request struct {
	Publisher    string
	Suite        string
	Source       string // source name
	Version      string
	Architecture string
	Recipe       Recipe
	// Inputs is the digest of a description of the build inputs, such as a .buildinfo file.
	// It is zero if the recipe is enough.
	Inputs Digest
	// Claim is the digest of the publisher's [Claim] about files that it built itself, zero
	// if there are none.
	Claim Digest
	// ClaimPublic says that the publisher's files are public already, so that a rebuilder
	// could copy their digests. [Decision].Blind is then false.
	ClaimPublic bool
}

const sourceSubject = "source"

// Check returns nil if the request is well-formed, else an error that wraps [ErrMalformed].
func (r Request) Check() error {
	for what, name := range map[string]string{"publisher": r.Publisher, "suite": r.Suite} {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("release request: %s: %w", what, err)
		}
	}
	for _, t := range []struct{ what, s string }{
		{"source name", r.Source}, {"version", r.Version}, {"architecture", r.Architecture},
	} {
		if err := checkText(t.what, t.s); err != nil {
			return fmt.Errorf("release request: %w", err)
		}
	}
	if r.ClaimPublic && r.Claim.IsZero() {
		return fmt.Errorf("release request: %w", malformed("claim is public, but there is none"))
	}
	if err := r.Recipe.Check(); err != nil {
		return fmt.Errorf("release request: %w", err)
	}
	return nil
}

// Encode returns the request in canonical JSON: the payload of its envelope. It fails if [Request.Check] does.
func (r Request) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

func (r *Request) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"architecture":`, &r.Architecture)
	w.HexUnlessZero(`,"claim":"`, r.Claim[:])
	w.Mark(`,"claimPublic":true`, &r.ClaimPublic)
	w.HexUnlessZero(`,"inputs":"`, r.Inputs[:])
	canonical.Word(w, `,"publisher":`, &r.Publisher)
	w.Text(`,"recipe":`)
	r.Recipe.walk(w)
	canonical.Word(w, `,"source":`, &r.Source)
	canonical.Word(w, `,"suite":`, &r.Suite)
	canonical.Word(w, `,"version":`, &r.Version)
	source, err := r.Recipe.SourceDigest()
	if err != nil {
		w.Fail(err)
	}
	w.HexAgain(`},"predicateType":"`+RequestType+oneSubject+`"`, source[:])
	w.Text(`},"name":"` + sourceSubject + `"}]}`)
}

// Seal signs the request with the publisher's key.
func (r Request) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("release request", r.Publisher, key, r.Encode)
}

// ParseRequest reads a payload and verifies no signature; [OpenRequest] does both.
func ParseRequest(payload []byte) (Request, error) {
	return parseStatement[Request]("release request", payload)
}

// OpenRequest verifies the signature with the key of the publisher that the
// request names, and returns the request.
func OpenRequest(e *Envelope, publishers Keys) (Request, error) {
	return openStatement("release request", e, ParseRequest, func(r Request) string { return r.Publisher }, publishers)
}

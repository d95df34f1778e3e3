package verify

import (
	"errors"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/words"
)

const nothingVerified = "nothing was verified"

// Contents summarizes the statements in the evidence of a release, for display. Unless
// Verified is true, its values are only what the file asserts.
type Contents struct {
	Verified bool `json:"verified"` // the evidence was verified; no file was checked
	// the evidence contains signatures
	Signed bool `json:"signed"`
	// warnings for the reader
	Caveats []string      `json:"caveats"`
	Release attest.Digest `json:"release"`
	// which attempt at the request this release is
	Attempt      int           `json:"attempt"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Git          *evidence.Git `json:"git,omitzero"`
	Publisher    string        `json:"publisher"`
	Coordinator  string        `json:"coordinator"`
	Opened       attest.Time   `json:"opened"`
	// the serial of the release's policy
	Policy  uint64      `json:"policy"`
	Signer  string      `json:"signer"`
	Decided attest.Time `json:"decided"`
	// why the decision permits signing, such as "quorum"
	Ground string `json:"ground"`
	// how many operators had to agree
	N int `json:"n"`
	// how many operators could vote
	M          int               `json:"m"`
	Witnesses  []Witness         `json:"witnesses"` // only if verified
	Votes      []Rebuild         `json:"votes"`
	Artifacts  []attest.Artifact `json:"artifacts"`
	Signatures []SignedArtifact  `json:"signatures"`
}

// Rebuild is a rebuilder's statement in a bundle.
type Rebuild struct {
	Rebuilder string      `json:"rebuilder"`
	Outcome   string      `json:"outcome"`
	Isolation string      `json:"isolation"`
	Finished  attest.Time `json:"finished"`
	Differs   bool        `json:"differs,omitzero"` // its files differ from the files in the decision
}

// SignedArtifact names an artifact and the certificate of a signature over it.
type SignedArtifact struct {
	Artifact    string `json:"artifact"`
	Fingerprint string `json:"fpr"`
	// Attachable is set if the signature is meant to be embedded in the file. It names the
	// part of the file that is signed, such as the rpm header or the Authenticode digest.
	Attachable string `json:"attachable,omitzero"`
}

// ContentsOf summarizes the statements in b. report is the result of verifying b, or nil if
// b was not verified.
func ContentsOf(b *evidence.Bundle, report *evidence.Report) (Contents, error) {
	c, err := parseContents(b)
	if err != nil {
		return Contents{}, invalid("evidence bundle", err)
	}
	if report != nil {
		c.Verified = true
		_, c.Caveats = stepsAndCaveats(report)
		c.Witnesses = WitnessesOf(report.Witnesses)
		c.Git = report.Git()
	}
	return c, nil
}

func parseContents(b *evidence.Bundle) (Contents, error) {
	q, err := attest.ParseRequest(b.Request.Payload)
	if err != nil {
		return Contents{}, err
	}
	o, err := attest.ParseOpening(b.Opening.Payload)
	if err != nil {
		return Contents{}, err
	}
	if b.Decision.Envelope == nil {
		return Contents{}, errors.New("the decision is missing")
	}
	d, err := attest.ParseDecision(b.Decision.Envelope.Payload)
	if err != nil {
		return Contents{}, err
	}
	// The evidence may be forged, so remove control characters from its text.
	plain := words.Plain
	c := Contents{
		Signed: len(b.Signatures) > 0, Caveats: []string{nothingVerified}, Release: b.Opening.Digest(), Artifacts: b.Artifacts.Files(),
		Suite: plain(q.Suite), Source: plain(q.Source), Version: plain(q.Version), Architecture: plain(q.Architecture), Publisher: plain(q.Publisher),
		Attempt: o.Attempt, Coordinator: plain(o.Coordinator), Opened: o.Opened, Policy: o.PolicySerial,
		Signer: plain(d.Signer), Decided: d.Decided, Ground: string(d.Ground), N: d.Threshold, M: d.Operators, Git: evidence.GitOf(nil, q),
	}
	for _, e := range b.Votes {
		r, err := attest.ParseRebuild(e.Payload)
		if err != nil {
			return Contents{}, err
		}
		c.Votes = append(c.Votes, Rebuild{plain(r.Rebuilder), string(r.Outcome), string(r.Isolation), r.Finished, r.Outcome == attest.Built && r.Set != d.Set})
	}
	for _, s := range b.Signatures {
		file, derivation := attest.SplitDerived(s.Artifact)
		c.Signatures = append(c.Signatures, SignedArtifact{plain(file), plain(s.Certificate), plain(string(derivation))})
	}
	return c, nil
}

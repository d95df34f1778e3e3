package verify

import (
	"errors"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/words"
)

const nothingVerified = "nothing was verified"

// Contents summarizes the statements in the evidence of a release.
type Contents struct {
	Verified     bool              `json:"verified"` // the evidence was verified; no file was checked
	Signed       bool              `json:"signed"`
	Caveats      []string          `json:"caveats"`
	Release      attest.Digest     `json:"release"`
	Attempt      int               `json:"attempt"`
	Suite        string            `json:"suite"`
	Source       string            `json:"source"`
	Version      string            `json:"version"`
	Architecture string            `json:"architecture"`
	Git          *evidence.Git     `json:"git,omitzero"`
	Publisher    string            `json:"publisher"`
	Coordinator  string            `json:"coordinator"`
	Opened       attest.Time       `json:"opened"`
	Policy       uint64            `json:"policy"`
	Signer       string            `json:"signer"`
	Decided      attest.Time       `json:"decided"`
	Ground       string            `json:"ground"`
	N            int               `json:"n"`
	M            int               `json:"m"`
	Witnesses    []Witness         `json:"witnesses"` // only if verified
	Votes        []Rebuild         `json:"votes"`
	Artifacts    []attest.Artifact `json:"artifacts"`
	Signatures   []SignedArtifact  `json:"signatures"`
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
	// Attachable names the derived value that is signed, if the signature goes into the file.
	Attachable string `json:"attachable,omitzero"`
}

// ContentsOf parses the statements in a bundle. The report is nil if the bundle was not verified.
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

package verify

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Unwitnessed is the caveat for a log that too few independent witnesses are known to vouch
// for.
const Unwitnessed = "unwitnessed: only the log's own key confirms the log"

// Result is the verdict on one file: an artifact of a release, a repository index, or a
// file or tag that people approved instead of rebuilding it. If the evidence is valid but
// the file fails, Result holds the checks that passed before the error.
type Result struct {
	Verified      bool          `json:"verified"`
	Error         string        `json:"error,omitzero"`
	Steps         []Step        `json:"steps"`
	Caveats       []string      `json:"caveats"`
	Release       attest.Digest `json:"release,omitzero"`
	Suite         string        `json:"suite,omitzero"`
	Source        string        `json:"source,omitzero"`
	Version       string        `json:"version,omitzero"`
	Architecture  string        `json:"architecture,omitzero"`
	Git           *evidence.Git `json:"git,omitzero"`
	Policy        *Policy       `json:"policy,omitzero"`
	TrustedSerial uint64        `json:"trusted_policy_serial,omitzero"` // serial of the policy in the user's trust file
	// Ground is the decision's reason for signing: "quorum" for a release, "coverage" for
	// an index, or "approval".
	Ground     string           `json:"ground,omitzero"`
	Log        *Entry           `json:"log,omitzero"`
	Witnesses  []Witness        `json:"witnesses,omitzero"`
	Artifact   *attest.Artifact `json:"artifact,omitzero"`   // nil for an index or an approval
	Comparison Comparison       `json:"comparison,omitzero"` // whether two builds agree on Artifact
	// Attached is set if the file embeds its signatures. It names the value that they sign:
	// an rpm header or an Authenticode digest.
	Attached      attest.Derivation `json:"attached,omitzero"`
	Signatures    []Signature       `json:"signatures,omitzero"`
	Index         *Index            `json:"index,omitzero"`    // set only for an index
	Approval      *Approval         `json:"approval,omitzero"` // nil unless it was approved, not rebuilt
	Contradiction *Contradiction    `json:"contradiction,omitzero"`

	err                        error
	unwitnessed                bool
	sharedSteps, sharedCaveats int // leading Steps and Caveats that concern the evidence, not the file
}

// Err returns nil if the file is verified, and otherwise the error, with any exit status
// and advice.
func (r *Result) Err() error { return r.err }

// Unwitnessed reports whether the evidence is valid, but too few independent witnesses are
// required to cosign its log. There are enough if every possible quorum of witnesses
// includes two operators other than the log's.
func (r *Result) Unwitnessed() bool { return r.unwitnessed }

// DecidedUnder returns the serial of the policy under which the signer decided to sign the
// file. It panics if the evidence did not verify.
func (r *Result) DecidedUnder() uint64 {
	switch {
	case r.Index != nil:
		return r.Index.PolicySerial
	case r.Approval != nil:
		return r.Approval.PolicySerial
	}
	return r.Policy.Serial
}

// OfFile returns the steps and caveats that concern this file, omitting those that concern
// the evidence.
func (r *Result) OfFile() (steps []Step, caveats []string) {
	return r.Steps[r.sharedSteps:], r.Caveats[r.sharedCaveats:]
}

func (r *Result) stepf(what, format string, args ...any) {
	r.Steps = append(r.Steps, Step{what, words.Plain(fmt.Sprintf(format, args...))})
}

// addSignature records a valid signature. over says what was signed, such as "file" or
// "index".
func (r *Result) addSignature(over, certificate, userID string, created time.Time) {
	r.Signatures = append(r.Signatures, Signature{certificate, words.Plain(userID), created})
	r.stepf("OpenPGP signature", "over the %s, by %s (%s), created %v", over, certificate, userID, attest.At(created))
}

// finalize sets the verdict of r from err.
func (r *Result) finalize(err error) {
	r.err = err
	r.Verified = err == nil
	if err != nil {
		r.Error = words.Plain(err.Error())
	}
}

// Step is a check that passed.
type Step struct {
	What   string `json:"what"`
	Detail string `json:"detail"`
}

// StepsOf converts the steps of a report.
func StepsOf(passed []evidence.Step) []Step {
	var steps []Step
	for _, s := range passed {
		steps = append(steps, Step{s.What, words.Plain(s.Detail)})
	}
	return steps
}

// Witness is a witness that cosigned the log, with the time of its cosignature.
type Witness struct {
	Name string      `json:"name"`
	At   attest.Time `json:"at"`
}

// WitnessesOf converts the cosignatures of a report.
func WitnessesOf(by []translog.Cosignature) []Witness {
	var witnesses []Witness
	for _, c := range by {
		witnesses = append(witnesses, Witness{c.Witness, c.At})
	}
	return witnesses
}

// Policy is the policy of a decision, which requires N of M operators.
type Policy struct {
	Serial uint64        `json:"serial"`
	Digest attest.Digest `json:"digest"`
	N      int           `json:"n"`
	M      int           `json:"m"`
}

// Entry is the position of a decision in a log of Size entries.
type Entry struct {
	Index int64 `json:"index"`
	Size  int64 `json:"size"`
}

// Signature is a valid signature. For Secure Boot, UserID is the subject of the X.509 certificate,
// and Created is the time of the decision.
type Signature struct {
	Fingerprint string    `json:"fpr"`
	UserID      string    `json:"user_id"`
	Created     time.Time `json:"created"`
}

// Index describes the decision to sign a repository index. A package in the index is
// covered if the log has a decision to sign its file.
type Index struct {
	Name         string           `json:"name"`
	Summary      string           `json:"summary"`
	PolicySerial uint64           `json:"policy_serial"`
	Rule         attest.IndexRule `json:"rule"`
	SHA256       attest.Digest    `json:"sha256"`
	Date         attest.Time      `json:"date,omitzero"`
	ValidUntil   attest.Time      `json:"valid_until,omitzero"`
	Packages     int              `json:"packages"`
	Reproduced   int              `json:"reproduced"`          // number of covered packages, even if built only once
	Compared     bool             `json:"builds_compared"`     // the evidence shows that two builds agree on each covered package
	Relations    bool             `json:"relations,omitzero"`  // dependencies and similar fields must match the packages
	Uncompared   int              `json:"uncompared,omitzero"` // covered packages for which those fields were not compared
	// Exempt counts the uncovered packages that the admins have permitted.
	Exempt int `json:"exempt"`
	// Kept counts the other uncovered packages that stay from the last signed index.
	Kept int `json:"kept"`
	// Shared is true if a signing certificate also signs other indexes or files.
	Shared bool `json:"shared_certificate"`
}

// Contradiction is a field in which a package's metadata differs from the request.
type Contradiction struct {
	What      string `json:"what"`
	Requested string `json:"requested"`
	Found     string `json:"found"`
}

package evidence

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// IndexReport is the result of verifying an [IndexBundle]. Only a report returned by
// [VerifyIndex] is usable.
//
// The decision counts the covered packages of the index: those that the log has a decision
// to sign. A covered package is called reproduced only if two builds agreed on it.
type IndexReport struct {
	Steps    []Step // the checks that passed, in order
	Request  attest.IndexRequest
	Policy   *policy.Version // policy under which the index was decided
	Pinned   *policy.Version // policy that the verifier trusts
	Decision attest.IndexDecision
	Origin   string // origin of the log
	LogIndex int64  // number of the decision's log entry
	TreeSize int64  // size of the tree that the inclusion proof is for

	Seen      attest.Time            // when the log's witnesses saw the decision; zero if there are none
	Witnesses []translog.Cosignature // a quorum of cosignatures, ordered by time

	Unwitnessed bool // too few independent witnesses vouch for the log
	Insecure    bool // the evidence depends on a policy that is marked insecure
	// Shared is true if the policy marks a signing certificate as shared with other indexes
	// or files. Clients then cannot tell from the key what a signature is for.
	Shared bool
	// Relations is true if the policy requires the dependencies, conflicts and similar
	// fields in the index to be compared with those in the packages.
	Relations bool

	signsOtherIndexes, signsFiles bool // other uses of a shared certificate

	notReproduced string // why the covered packages cannot be called reproduced

	format *indexformat.Format
	// unchecked names the package lists that the policy allows to be missing.
	unchecked []string
	signers   []indexSigner

	cleartext, detached []byte // the signatures of each kind, as concatenated packets
}

// indexSigner is an [IndexSigner] whose certificate was parsed and found in the policy.
type indexSigner struct {
	certificate *openpgp.Certificate
	signatures  []IndexSignature // one for each kind of the format, in the format's order
}

// Fingerprints returns the fingerprints of the one or two certificates that have signed, in the
// order in which the policy lists them.
func (r *IndexReport) Fingerprints() []string {
	all := make([]string, len(r.signers))
	for i, by := range r.signers {
		all[i] = by.certificate.Fingerprint()
	}
	return all
}

// IndexSummary summarizes d in a phrase that can end a sentence. It never calls packages
// reproduced, because a decision alone does not prove that; [IndexReport.Summary] can.
func IndexSummary(d attest.IndexDecision) string { return indexSummary(d, false) }

// Summary is like [IndexSummary], but calls the covered packages reproduced if
// [IndexReport.Reproduced] is true.
func (r *IndexReport) Summary() string { return indexSummary(r.Decision, r.Reproduced()) }

func indexSummary(d attest.IndexDecision, isReproduced bool) string {
	when := fmt.Sprintf("dated %v", d.Date)
	if d.Date.IsZero() {
		when = fmt.Sprintf("decided %v", d.Decided)
	}
	uncompared := ""
	if n := d.Counts.Uncompared; n > 0 {
		uncompared = " (relations of " + withCommas(n) + " not compared)"
	}
	return fmt.Sprintf("index %s of suite %s, %s; %s of %s packages %s%s; rule: %s",
		d.Index, d.Suite, when, withCommas(d.Counts.Covered), withCommas(d.Counts.Packages), coveredAs(isReproduced), uncompared, d.Rule)
}

// withCommas formats the non-negative number n with commas as thousands separators.
func withCommas(n int) string {
	digits := strconv.Itoa(n)
	var b strings.Builder
	for i := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteByte(digits[i])
	}
	return b.String()
}

// Caveats returns warnings in plain words that a user must read before relying on the
// report. Display them together with the verdict.
func (r *IndexReport) Caveats() []string {
	c := witnessCaveats(r.Unwitnessed, r.Witnesses, r.Policy, r.Pinned)
	if r.Insecure {
		c = append(c, insecureCaveat(policy.LevelLacks(&r.Policy.Policy, lacksWitnesses(r.Unwitnessed, r.Policy)), r.Policy, r.Pinned))
	}
	if r.signsOtherIndexes {
		c = append(c, "shared certificate: it signs other indexes too, and clients cannot tell these indexes apart")
	}
	if r.signsFiles {
		c = append(c, filesAndIndexes)
	}
	n := r.Decision.Counts
	if n.Covered > 0 && !r.Reproduced() {
		c = append(c, "packages may be "+policy.BuiltOnce+": "+r.notReproduced+"; the evidence of each package tells")
	}
	for _, packages := range []struct {
		what string
		n    int
	}{
		{coveredAs(r.Reproduced()) + " without a vote on their relations, which the index may state differently", n.Uncompared},
		{"exempted by the admins, not reproduced", n.Exempt},
		{"kept from the index before, not reproduced", n.Kept},
		{"new and not reproduced, as the rule permits", n.Packages - n.Covered - n.Exempt - n.Kept},
	} {
		if packages.n > 0 {
			c = append(c, "packages "+packages.what+": "+withCommas(packages.n))
		}
	}
	if len(r.unchecked) > 0 {
		c = append(c, "lists that may have been missing when the index was decided, so that nobody read them: "+strings.Join(r.unchecked, ", "))
	}
	return c
}

// CheckFile checks that file is the decided index, and verifies and returns the signatures
// over it. file may be an index file, such as a pacman database or a Release file, or an
// InRelease file, whose embedded signatures must equal those in the evidence. name is used
// only in errors. If the file is not the decided one, the error wraps [ErrNotVerified].
func (r *IndexReport) CheckFile(name string, file io.Reader) ([]FileSignature, error) {
	if r.format == nil {
		return nil, notVerified("file", errors.New("the report is not from VerifyIndex"))
	}
	content, err := io.ReadAll(io.LimitReader(file, attest.MaxIndex+1))
	if err != nil {
		return nil, fmt.Errorf("reading %q: %w", name, err)
	}
	// For an InRelease file, Unwrap separates the index from its signature. It returns a
	// file of any other kind unchanged, with a nil signature.
	content, embeddedSignature, err := r.format.Unwrap(content)
	if err != nil {
		return nil, notVerified("file", err)
	}
	if embeddedSignature != nil && !bytes.Equal(embeddedSignature, r.cleartext) {
		return nil, notVerified("file", fmt.Errorf("the signature in %q differs from the signature in the evidence", name))
	}
	decided := r.Decision.File
	found := attest.IndexFile{SHA256: sha256.Sum256(content), SHA512: sha512.Sum512(content), Size: int64(len(content))}
	if found != decided {
		return nil, notVerified("file", fmt.Errorf("the index in %q has %d bytes with SHA-256 %s; the decision has %d bytes with SHA-256 %s",
			name, found.Size, found.SHA256, decided.Size, decided.SHA256))
	}
	var valid []FileSignature
	for _, by := range r.signers {
		for i, s := range by.signatures {
			signature, err := r.format.Signatures[i].Verify(by.certificate, s.Signature, content)
			if err != nil {
				return nil, notVerified("signature", err)
			}
			valid = append(valid, FileSignature{Certificate: by.certificate.Fingerprint(), UserID: by.certificate.UserIDs()[0], Created: signature.Created})
		}
	}
	return valid, nil
}

// CheckDetached returns an error unless signature, binary or armored, equals the detached
// signature in the evidence. Use it for Release.gpg, or for the signature file of a pacman
// database.
func (r *IndexReport) CheckDetached(signature []byte) error {
	return checkDetached(signature, r.detached, strings.Join(r.Fingerprints(), " and "))
}

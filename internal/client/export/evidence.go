package export

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// Evidence splits a release's evidence bundle into files that tools such as gpg and cosign
// can check. report is the result of verifying the bundle. If it is nil, trusted_root.json
// (the log's key) and opening.leaf are left out. Errors are [failure.Unverified].
func Evidence(b *evidence.Bundle, report *evidence.Report) ([]File, error) {
	var c collection
	if err := c.addBundle(b, report); err != nil {
		return nil, failure.Newf(failure.Unverified, "evidence bundle: %w", err)
	}
	return c.files, nil
}

func (c *collection) addBundle(b *evidence.Bundle, report *evidence.Report) error {
	// Validate the artifact names first, because they become file names.
	if err := b.Artifacts.Check(); err != nil {
		return err
	}
	c.encode("artifacts.json", b.Artifacts.Encode)
	c.encode("request.json", b.Request.Encode)
	c.encode("opening.json", b.Opening.Encode)
	c.add("opening.tlog-proof", []byte(b.OpeningProof))
	c.addDecision("", b.Decision, b.SigstoreBundle)
	last, err := c.addPolicies(b.Policies)
	if err != nil {
		return err
	}
	for _, e := range b.Votes {
		r, err := attest.ParseRebuild(e.Payload)
		if err != nil {
			return err
		}
		c.encode(fmt.Sprintf("votes/%s-%s.json", r.Rebuilder, e.Digest().Short()), e.Encode)
	}
	if keyring := bytes.Join(b.Certificates, nil); len(keyring) > 0 {
		c.add("certificate.pgp", keyring)
	}
	var pinned *policy.Version
	if report != nil {
		pinned = report.Pinned
	}
	if err := c.addSignatures(b, pinned, &policy.Version{Policy: last}); err != nil {
		return err
	}
	if report != nil {
		c.add("opening.leaf", report.OpeningLeaf)
		c.addTrustedRoot(report.Policy)
	}
	return c.err
}

// addDecision adds a decision's Sigstore bundle, inclusion proof and log leaf. The file
// names begin with prefix.
func (c *collection) addDecision(prefix string, decision *evidence.Sigstore, bundle func() ([]byte, error)) {
	c.encode(prefix+"decision.sigstore.json", bundle)
	c.encode(prefix+"decision.tlog-proof", decision.TLogProof)
	c.encode(prefix+"decision.leaf", decision.Leaf)
}

// addPolicies adds the policies of a bundle, and returns the last one, which is the decision's own.
func (c *collection) addPolicies(policies []*attest.Envelope) (last policy.Policy, err error) {
	for _, e := range policies {
		if last, err = policy.Parse(e.Payload); err != nil {
			return last, err
		}
		c.encode(fmt.Sprintf("policies/%d.json", last.Serial), e.Encode)
	}
	return last, nil
}

// addSignatures adds at most one OpenPGP signature for each file, and all signatures for
// Secure Boot. pinned is the policy of the user's trust file, or nil, and own is the policy
// of the decision. addSignatures prefers the keys of pinned, because the user got them with
// the trust file.
func (c *collection) addSignatures(b *evidence.Bundle, pinned, own *policy.Version) error {
	q, err := attest.ParseRequest(b.Request.Payload)
	if err != nil {
		return err
	}
	chosen := Signatures(b, Preferred(q.Suite, pinned, own))
	byArtifact := map[string][]evidence.Signature{}
	for _, s := range b.Signatures {
		byArtifact[s.Artifact] = append(byArtifact[s.Artifact], s)
	}
	for _, a := range b.Artifacts {
		if a.Derivation() == attest.DeriveAuthenticode {
			if err := c.addAuthenticode(byArtifact[a.Name]); err != nil {
				return err
			}
		}
		delete(byArtifact, a.Name)
		// A derived artifact, such as an rpm header, is not a file, so it gets no detached
		// signature.
		if signature := chosen[a.Name]; signature != nil && !attest.IsDerived(a.Name) {
			c.add(artifactname.Short(a.Name)+".sig", signature)
			c.add(artifactname.Short(a.Name)+".asc", openpgp.Armor(signature))
		}
	}
	if len(byArtifact) > 0 {
		return errors.New("a signature is not over one of the artifacts")
	}
	return nil
}

// addAuthenticode adds the signatures for an EFI program, in the form that sbattach takes.
func (c *collection) addAuthenticode(signatures []evidence.Signature) error {
	for _, s := range signatures {
		// The fingerprint becomes part of a file name.
		if err := attest.CheckX509Fingerprint(s.Certificate); err != nil {
			return err
		}
		file, _ := attest.SplitDerived(s.Artifact)
		c.add(artifactname.Short(file)+"."+s.Certificate+".p7s", s.Signature)
	}
	return nil
}

func (c *collection) addTrustedRoot(p *policy.Version) {
	c.encode("trusted_root.json", func() ([]byte, error) { return evidence.TrustedRoot(p.Log.Key, p.Issued) })
}

// approvedParts is the directory for the files that are extracted from the evidence of an
// approval, by which people permit signing a file or tag that nobody rebuilt. They are kept
// apart so that a script that checks a release with gpg finds no signature and no
// certificate, and fails.
const approvedParts = "approved/"

// Approved is [Evidence] for the evidence of an approval.
func Approved(b *evidence.ApprovedBundle) ([]File, error) {
	var c collection
	if err := c.addApprovedBundle(b); err != nil {
		return nil, failure.Newf(failure.Unverified, "evidence bundle: %w", err)
	}
	return c.files, nil
}

func (c *collection) addApprovedBundle(b *evidence.ApprovedBundle) error {
	// The parser checks the name, which later becomes a file name.
	d, err := attest.ParseApprovedDecision(b.Decision.Envelope.Payload)
	if err != nil {
		return err
	}
	if a := d.Approved(); a.Kind == attest.ApprovedTag {
		c.add(approvedParts+"tag", append([]byte(a.Text), openpgp.Armor(b.Signature)...))
	} else {
		c.add(approvedParts+a.Name+".sig", b.Signature)
		c.add(approvedParts+a.Name+".asc", openpgp.Armor(b.Signature))
	}
	c.add(approvedParts+"certificate.pgp", b.Certificate)
	c.encode(approvedParts+"approval.json", d.Approval.Encode)
	c.addDecision(approvedParts, b.Decision, b.SigstoreBundle)
	if _, err := c.addPolicies(b.Policies); err != nil {
		return err
	}
	return c.err
}

// Preferred returns the fingerprints of the certificates that sign the files of suite, in
// the order in which policies list them. Pass first the policy whose certificates most
// clients have. A policy may be nil, or lack the suite.
func Preferred(suite string, policies ...*policy.Version) []string {
	var fingerprints []string
	for _, p := range policies {
		if p == nil {
			continue
		}
		s, err := p.Suite(suite)
		if err != nil {
			continue
		}
		for _, c := range s.Certificates {
			if c.Use == policy.UseArtifacts && !slices.Contains(fingerprints, c.Fingerprint) {
				fingerprints = append(fingerprints, c.Fingerprint)
			}
		}
	}
	return fingerprints
}

// PreferredIn is [Preferred] for a release, with the policies of a chain from the newest back to the
// release's own. So a current certificate comes first, and then the certificate that was retired last.
func PreferredIn(chain *policy.Chain, r *evidence.Report) []string {
	policies := append([]*policy.Version{r.Policy}, chain.Since(r.Policy.Serial)...)
	slices.Reverse(policies)
	return Preferred(r.Request.Suite, policies...)
}

// Signatures returns binary signatures by artifact name. For each artifact it chooses the
// first certificate in preferred that has signed it, and omits the artifact if there is
// none. It chooses only one, because gpg, gpgv and pacman refuse a file with several
// signatures unless they have all the keys.
func Signatures(b *evidence.Bundle, preferred []string) map[string][]byte {
	chosen := map[string][]byte{}
	// Go backward, so that a more preferred certificate overwrites the others.
	for _, fingerprint := range slices.Backward(preferred) {
		for _, s := range b.Signatures {
			if s.Certificate == fingerprint {
				chosen[s.Artifact] = s.Signature
			}
		}
	}
	return chosen
}

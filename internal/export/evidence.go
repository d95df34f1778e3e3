package export

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
)

// Evidence splits a bundle into files. The report is nil if the bundle was not verified; the
// log's key is then left out. Errors are [failure.Unverified].
func Evidence(b *evidence.Bundle, report *evidence.Report) ([]File, error) {
	var c collection
	if err := c.addBundle(b, report); err != nil {
		return nil, failure.Newf(failure.Unverified, "evidence bundle: %w", err)
	}
	return c.files, nil
}

func (c *collection) addBundle(b *evidence.Bundle, report *evidence.Report) error {
	// Names come from the bundle and become files.
	if err := b.Artifacts.Check(); err != nil {
		return err
	}
	c.encode("artifacts.json", b.Artifacts.Encode)
	c.encode("request.json", b.Request.Encode)
	c.encode("opening.json", b.Opening.Encode)
	c.add("opening.tlog-proof", []byte(b.OpeningProof))
	c.encode("decision.sigstore.json", b.SigstoreBundle)
	c.encode("decision.tlog-proof", b.Decision.TLogProof)
	c.encode("decision.leaf", b.Decision.Leaf)
	for _, e := range b.Policies {
		p, err := policy.Parse(e.Payload)
		if err != nil {
			return err
		}
		c.encode(fmt.Sprintf("policies/%d.json", p.Serial), e.Encode)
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
	if err := c.addSignatures(b); err != nil {
		return err
	}
	if report != nil {
		c.add("opening.leaf", report.OpeningLeaf)
		c.addTrustedRoot(report.Policy)
	}
	return c.err
}

// addSignatures adds the signatures over each artifact. Those by several certificates are
// concatenated, as gpg and sqv expect.
func (c *collection) addSignatures(b *evidence.Bundle) error {
	known := map[string]bool{}
	for _, a := range b.Artifacts {
		known[a.Name] = true
	}
	signatures := map[string][]byte{}
	var order []string
	for _, s := range b.Signatures {
		if !known[s.Artifact] {
			return errors.New("a signature is not over one of the artifacts")
		}
		if signatures[s.Artifact] == nil {
			order = append(order, s.Artifact)
		}
		signatures[s.Artifact] = append(signatures[s.Artifact], s.Signature...)
	}
	for _, name := range order {
		c.add(name+".sig", signatures[name])
		c.add(name+".asc", openpgp.Armor(signatures[name]))
	}
	return nil
}

func (c *collection) addTrustedRoot(p *policy.Version) {
	c.encode("trusted_root.json", func() ([]byte, error) { return evidence.TrustedRoot(p.Log.Key, p.Issued) })
}

package verify

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// certificateEndings are the file name extensions of OpenPGP certificates, which users may
// mistake for a trust file.
var certificateEndings = []string{".asc", ".gpg", ".pgp"}

// ReadTrust reads a trust file, which holds the policy that the user trusts. The file is a
// signed policy, or the output of reprosign trust export or reprosign trust new.
func ReadTrust(path string) (evidence.Trust, error) {
	data, err := userfile.ReadJSON(path, evidence.MaxTrust)
	if errors.Is(err, attest.ErrMalformed) && slices.Contains(certificateEndings, filepath.Ext(path)) {
		return evidence.Trust{}, failure.Advise(fmt.Errorf("parsing trust file: %s: %w: it seems to be an OpenPGP certificate", path, attest.ErrMalformed),
			"pass the admins' trust.json; the certificate is for apt, pacman or gpg")
	}
	if errors.Is(err, attest.ErrMalformed) {
		return evidence.Trust{}, failure.Advise(fmt.Errorf("parsing trust file: %w", err),
			"a trust file is the signed policy, as reprosign policy sign writes it, the trust.json of trust export, or the output of trust new")
	}
	if err != nil {
		return evidence.Trust{}, err
	}
	trust, err := evidence.ParseTrust(data)
	if err != nil {
		return evidence.Trust{}, fmt.Errorf("%s: %w", path, err)
	}
	return trust, nil
}

// ErrNotBundle means that a file that was given as evidence has other content.
var ErrNotBundle = errors.New("not an evidence bundle")

// ReadBundle reads the evidence of a release without verifying it. Content that does not
// parse as such evidence yields a [failure.Unverified] error.
//
// If the bundle is reduced, which means that it omits the signatures over rpm headers,
// ReadBundle restores them from a matching RELEASE.rpm-evidence.json in the same directory.
func ReadBundle(path string) (*evidence.Bundle, error) {
	data, err := ReadEvidence(path)
	if err != nil {
		return nil, err
	}
	return parseBundle(path, data)
}

// ReadEither is like [ReadBundle], but also accepts the evidence of a file or tag that was
// approved instead of rebuilt. On success, exactly one of the two bundles is non-nil.
func ReadEither(path string) (*evidence.Bundle, *evidence.ApprovedBundle, error) {
	data, err := ReadEvidence(path)
	if err != nil {
		return nil, nil, err
	}
	if !evidence.IsApproved(data) {
		b, err := parseBundle(path, data)
		return b, nil, err
	}
	b, err := evidence.ParseApproved(data)
	if err != nil {
		return nil, nil, invalid(path, err)
	}
	return nil, b, nil
}

func parseBundle(path string, data []byte) (*evidence.Bundle, error) {
	if evidence.IsApproved(data) {
		return nil, errNoRelease(path)
	}
	b, err := evidence.Parse(data)
	if err != nil {
		return nil, failure.Mark(invalid(path, err), ErrNotBundle)
	}
	return completeBundle(b, path), nil
}

// errNoRelease returns the error for the evidence of an approval where a release's evidence
// is required.
func errNoRelease(path string) error {
	return failure.Advise(refusedf("%s is the evidence of a file or a tag that was approved, not rebuilt: it has no release and no votes", path),
		"reprosign evidence show prints it, and reprosign verify --accept-approved checks it")
}

// ReadEvidence reads the evidence file at path and returns its JSON in canonical form.
func ReadEvidence(path string) ([]byte, error) {
	data, err := userfile.ReadJSON(path, evidence.MaxBundle)
	if errors.Is(err, attest.ErrMalformed) {
		return nil, failure.Newf(failure.Unverified, "%w: %w", ErrNotBundle, err)
	}
	return data, err
}

// invalid marks an error in the content of a file as a failed verification.
func invalid(what string, err error) error {
	return failure.Newf(failure.Unverified, "%s: %w", what, err)
}

// Follow returns a copy of trust that trusts the newest of policies instead, if that is
// newer than its own. policies are untrusted and ordered oldest first.
//
// A later policy is accepted only if its own admins and the admins of its predecessor
// signed it; otherwise the error is [failure.Unverified]. An earlier policy enters the
// history only if its successor names its digest.
func Follow(trust evidence.Trust, policies []*attest.Envelope) (evidence.Trust, error) {
	chain, err := trust.Chain()
	if err != nil {
		return trust, err
	}
	for _, e := range policies {
		// WithHistory links the earlier policies below.
		if head, err := policy.ReadHead(e.Payload); err == nil && head.Serial < chain.Newest().Serial {
			continue
		}
		if err := chain.Add(e); err != nil {
			return trust, failure.New(failure.Unverified, err)
		}
	}
	var known []*attest.Envelope
	for _, v := range chain.Since(0) {
		known = append(known, v.Envelope)
	}
	return evidence.Trust{Policy: chain.Newest().Envelope, Witnesses: trust.Witnesses}.WithHistory(append(known, policies...))
}

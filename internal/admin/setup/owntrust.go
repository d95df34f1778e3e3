package setup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/service/accepted"
)

// This file keeps an admin's own trust file current. A trust file contains the policy that
// a verifier trusts from the start, the pinned policy.
//
// A verifier follows later policies by itself, but it takes the insecure flag, the
// witnesses and the stolen keys from the pinned policy. So only a person may decide to
// replace that policy. An admin who has reviewed a policy has already made that decision,
// so the file can advance once the coordinator has accepted the policy. The review is
// recorded beside the file, because another admin may submit the policy later.

const (
	reviewFile    = "policy.reviewed"
	maxReviewSize = 1 << 10
)

// review identifies the policy that the admin has reviewed last.
type review struct {
	Serial uint64        `json:"serial"`
	Digest attest.Digest `json:"digest"`
}

// OwnTrust is a trust file that can be advanced to a newer policy.
type OwnTrust struct {
	Path string
	// Pinned is the policy that the file had when it was opened.
	Pinned *policy.Version

	trust evidence.Trust
}

// OpenOwnTrust returns the trust file at path, if init or join wrote it for the configuration in settingsFile.
// It returns nil for any other file, such as the file in a CI secret, and for a file that cannot be read.
// A file that names its own witnesses is a person's choice too, so it never advances.
func OpenOwnTrust(settingsFile, path string) *OwnTrust {
	if !WroteTrustFile(settingsFile, path) {
		return nil
	}
	trust, err := verify.ReadTrust(path)
	if err != nil || !trust.Witnesses.IsZero() {
		return nil
	}
	pinned, _, err := trust.Pinned()
	if err != nil {
		return nil
	}
	return &OwnTrust{Path: path, Pinned: pinned, trust: trust}
}

// HasTrustReview reports whether a review is recorded beside the trust file at path.
func HasTrustReview(path string) bool {
	_, err := os.Stat(reviewPath(path))
	return err == nil
}

func reviewPath(trustFile string) string { return filepath.Join(filepath.Dir(trustFile), reviewFile) }

// RecordReview records that the admin has reviewed the signed policy e, which has the given
// serial. It replaces an earlier record. The caller must have shown the admin everything
// that e permits beyond f.Pinned.
func (f *OwnTrust) RecordReview(serial uint64, e *attest.Envelope) error {
	data, err := json.Marshal(review{Serial: serial, Digest: e.Digest()})
	if err != nil {
		return err
	}
	return durable.Replace(reviewPath(f.Path), append(data, '\n'), 0o644)
}

// Advance updates the file to the reviewed policy, and returns that policy, if it is among
// policies and newer than f.Pinned. Otherwise it returns nil. policies are the policies
// that the coordinator has accepted, oldest first. They need not be trusted, because
// Advance verifies them before it updates the file.
//
// Advance deletes the record of the review if it is unreadable, or if policies include one
// with its serial or a higher one.
func (f *OwnTrust) Advance(policies []*attest.Envelope) (*policy.Version, error) {
	reviewed, err := f.readReview()
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(reviewPath(f.Path)))
	}
	// If no accepted policy has reached the reviewed serial, the reviewed policy may still be
	// submitted, so keep the record.
	last := slices.IndexFunc(policies, func(e *attest.Envelope) bool { return serialOf(e) >= reviewed.Serial })
	if last < 0 {
		return nil, nil
	}
	if err := os.RemoveAll(reviewPath(f.Path)); err != nil { // another command may have removed it
		return nil, err
	}
	// Either another policy was accepted instead of the reviewed one, or the file is already
	// at least as new.
	if policies[last].Digest() != reviewed.Digest || reviewed.Serial <= f.Pinned.Serial {
		return nil, nil
	}
	return f.pinLast(policies[:last+1])
}

func (f *OwnTrust) readReview() (review, error) {
	data, err := userfile.ReadText(reviewPath(f.Path), maxReviewSize)
	if err != nil {
		return review{}, err
	}
	var r review
	if err := json.Unmarshal(data, &r); err != nil {
		return review{}, fmt.Errorf("reading %s: %w", reviewPath(f.Path), err)
	}
	return r, nil
}

// serialOf returns the serial that a policy claims, or 0 if it has none.
func serialOf(e *attest.Envelope) uint64 {
	head, err := policy.ReadHead(e.Payload)
	if err != nil {
		return 0
	}
	return head.Serial
}

// pinLast verifies that policies follow from the pinned policy, and writes the last of them to the file.
// The file also gets the earlier policies, so that it still verifies old evidence.
func (f *OwnTrust) pinLast(policies []*attest.Envelope) (*policy.Version, error) {
	chain, err := f.trust.Chain()
	if err != nil {
		return nil, err
	}
	for _, e := range policies {
		if serialOf(e) <= f.Pinned.Serial {
			continue
		}
		if err := chain.Add(e); err != nil {
			return nil, fmt.Errorf("policy %d does not follow from policy %d: %w", serialOf(e), f.Pinned.Serial, err)
		}
	}
	newest := chain.Newest()
	earlier := slices.Concat(f.trust.History, []*attest.Envelope{f.trust.Policy}, policies)
	trust, err := evidence.Trust{Policy: newest.Envelope}.WithHistory(earlier)
	if err != nil {
		return nil, err
	}
	data, err := trust.Encode()
	if err != nil {
		return nil, err
	}
	// Record that the log has accepted the policy, before the file pins it.
	if err := accepted.Mark(f.Path, newest.Digest); err != nil {
		return nil, err
	}
	if err := Rewrite(durable.File{Path: f.Path, Data: append(data, '\n'), Mode: 0o644}); err != nil {
		return nil, err
	}
	return newest, nil
}

package lostnames

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// servedEvidence matches the end of a [evidencelayout.EvidencePath].
var servedEvidence = regexp.MustCompile(`(^|/)[0-9a-f]{2}/[0-9a-f]{64}\.json$`)

// IsServedEvidence reports whether a path has the form under which a repository serves
// evidence to its clients.
func IsServedEvidence(file string) bool { return servedEvidence.MatchString(filepath.ToSlash(file)) }

// IsNotices reports whether a path has the base name of a repository's notices, the file
// with its withdrawals and exemptions.
func IsNotices(file string) bool {
	return filepath.Base(file) == filepath.Base(evidencelayout.NoticesPath(""))
}

// InNotices reads a repository's notices from file, to recover withdrawals that a restore
// may have lost from the log. It returns those that are signed by an admin or a publisher
// of one of the policies, and whose accompanying opening and decisions are valid. It names
// the others in the error, so both results may be non-nil.
func InNotices(file string, policies []*policy.Version) ([]attest.LostWithdrawal, error) {
	data, err := userfile.ReadFile(file, evidencelayout.MaxNotices)
	if err != nil {
		return nil, err
	}
	notices, err := evidencelayout.ParseNotices(bytes.TrimSpace(data))
	if err != nil {
		return nil, err
	}
	var all []attest.LostWithdrawal
	var refused []error
	for _, notice := range notices.Withdrawals {
		w, err := withdrawalInNotice(notice, policies)
		if err != nil {
			refused = append(refused, fmt.Errorf("withdrawal %s: %w", notice.Statement.Digest().Short(), err))
			continue
		}
		all = append(all, splitWithdrawal(w)...)
	}
	return all, errors.Join(refused...)
}

// withdrawalInNotice verifies a withdrawal, and returns it with the request and the files that it stops.
func withdrawalInNotice(notice evidencelayout.Withdrawal, policies []*policy.Version) (attest.LostWithdrawal, error) {
	w, err := OpenWithdrawal(notice.Statement, policies)
	if err != nil {
		return attest.LostWithdrawal{}, fmt.Errorf("%w; if its author has got a new key since the backup, add --trust", err)
	}
	lost := attest.LostWithdrawal{Statement: notice.Statement.Digest(), Role: w.Role, By: w.By, OnlyRelease: w.OnlyRelease, Signed: notice.Statement}
	if !w.File.IsZero() {
		lost.Files = []attest.Digest{w.File}
		return lost, nil
	}
	if notice.Opening == nil || notice.Opening.Digest() != w.Release {
		return attest.LostWithdrawal{}, errors.New("the opening of its release is missing")
	}
	opening, err := attest.ParseOpening(notice.Opening.Payload)
	if err != nil {
		return attest.LostWithdrawal{}, err
	}
	lost.Request = opening.Request
	if w.OnlyRelease {
		return lost, nil
	}
	for _, e := range notice.Decisions {
		d, err := parseOwnDecision(&evidence.Sigstore{Envelope: e}, policies, attest.ParseDecision)
		if err != nil {
			return attest.LostWithdrawal{}, err
		}
		if d.Request != opening.Request {
			return attest.LostWithdrawal{}, errors.New("one of its decisions is about another request")
		}
		for _, a := range d.Artifacts {
			lost.Files = append(lost.Files, a.SHA256)
		}
	}
	return lost, nil
}

// OpenWithdrawal verifies e with its author's key from each of policies, newest first, and
// returns the withdrawal as soon as one succeeds.
func OpenWithdrawal(e *attest.Envelope, policies []*policy.Version) (w attest.Withdrawal, err error) {
	err = errors.New("no policy is known")
	for _, v := range slices.Backward(policies) {
		w, err = attest.OpenWithdrawal(e, v.AuthorKey)
		if err == nil {
			break
		}
	}
	return w, err
}

// splitWithdrawal returns a withdrawal as one item, or as several items if it has too many files. It
// sorts the files, so that the withdrawal has the same ID wherever it was found.
func splitWithdrawal(w attest.LostWithdrawal) (items []attest.LostWithdrawal) {
	if len(w.Files) == 0 {
		return []attest.LostWithdrawal{w}
	}
	sorted := slices.SortedFunc(slices.Values(w.Files), func(a, b attest.Digest) int { return bytes.Compare(a[:], b[:]) })
	for files := range slices.Chunk(slices.Compact(sorted), attest.MaxLostFiles) {
		w.Files = files
		items = append(items, w)
	}
	return items
}

// Reason returns the text to display as the reason for a withdrawal that was lost in a
// restore.
func Reason(w attest.LostWithdrawal) string {
	const unknown = "for an unknown reason, before a restore"
	if w.Signed == nil {
		return unknown
	}
	signed, err := attest.ParseWithdrawal(w.Signed.Payload)
	if err != nil {
		return unknown
	}
	return signed.Reason + " (before a restore)"
}

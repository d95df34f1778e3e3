package monitor

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
)

// signatures describes the signatures that one log entry reports, for any kind of decision.
type signatures struct {
	Certificate string          `json:"certificate"`
	Count       int             `json:"count"`
	Digests     []attest.Digest `json:"digests,omitzero"` // SHA-256 of each signature; empty for a release, whose facts keep only the count
}

// signaturesOf returns the signatures that fact, the summary of a log entry, reports, and
// the decision to which they belong. For other kinds of facts, Count is 0.
func signaturesOf(fact *translog.Fact) (subject, signatures) {
	switch {
	case fact.Signatures != nil:
		s := fact.Signatures
		return subject{Release: s.Release}, signatures{Certificate: s.Certificate, Count: s.Count}
	case fact.Kind == translog.KindApprovedSigned:
		s, _ := fact.ApprovedSigned() // the follower has parsed it
		return subject{Approved: s.Decision}, signatures{Certificate: s.Certificate, Count: 1, Digests: []attest.Digest{s.Signature}}
	case fact.Kind == translog.KindIndexSigned:
		s, _ := fact.IndexSigned() // the follower has parsed it
		made := signatures{Certificate: s.Certificate, Count: len(s.Signatures)}
		for _, one := range s.Signatures {
			made.Digests = append(made.Digests, one.Signature)
		}
		return subject{Index: s.Decision}, made
	}
	return subject{}, signatures{}
}

// examineSignatures is [auditor.examine] for an entry that reports signatures. It returns a
// [LoneSignature] alarm if they were never allowed, and a [SignedAfterStop] alarm if
// [auditor.checkNotStopped] finds that they had since been forbidden.
func (a *auditor) examineSignatures(entry int64, fact *translog.Fact) []Alarm {
	decided, made := signaturesOf(fact)
	kind, err := LoneSignature, a.checkAllowed(fact)
	if err == nil {
		err = a.checkNotWithdrawnBefore(decided)
	}
	if err == nil {
		kind, err = SignedAfterStop, a.checkNotStopped(decided, made.Certificate)
	}
	if err == nil {
		return nil
	}
	what := fmt.Sprintf("%d signatures by certificate %s", made.Count, made.Certificate)
	if !decided.Release.IsZero() {
		what += " for " + a.describeRelease(decided.Release)
	}
	return []Alarm{alarm(kind, fmt.Sprintf("entry %d", entry), "log entry %d: %s: %v", entry, what, err).withEntry(entry, decided.Release)}
}

// checkAllowed returns an error unless the signatures in fact belong to a valid decision,
// and are by a certificate that the decision's policy allows for it. Without this check,
// logged signatures could account for the use of a retired key that clients still trust.
func (a *auditor) checkAllowed(fact *translog.Fact) error {
	if fact.Problem != "" {
		return errors.New(fact.Problem)
	}
	decided, made := signaturesOf(fact)
	d, err := a.decision(decided)
	if err != nil {
		return err
	}
	return d.maySign(made.Certificate)
}

var errOtherThanLogged = errors.New("it has another entry or signature than the log")

// checkLoggedSignatures returns an error unless the evidence f has the signatures in
// logged, and the OpenPGP certificates of its signatures were valid when they signed. For
// an item of logged that has no digests, it compares only the number of signatures by that
// certificate.
func checkLoggedSignatures(f *evidencefile.File, logged []signatures) error {
	shown, err := f.Signatures()
	if err != nil {
		return err
	}
	byCertificate := map[string][]attest.Digest{}
	for _, s := range shown {
		if err := s.CheckValidity(); err != nil {
			return err
		}
		byCertificate[s.Certificate] = append(byCertificate[s.Certificate], s.SHA256)
	}
	for _, made := range logged {
		digests := byCertificate[made.Certificate]
		if len(digests) < made.Count { // there are more if a release reuses signatures
			return evidence.ErrUnsigned
		}
		if len(made.Digests) > 0 && !slices.Equal(made.Digests, digests) {
			return errOtherThanLogged
		}
	}
	return nil
}

package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/service/health"
)

// searchWait is how long one examination waits for the background searches through the
// package lists of signed indexes. A search that takes longer continues, and a later
// examination reports its result.
const searchWait = time.Second

// examineIndexes reports on the last signed version of each index: when it expires, whether
// its key is still in the policy, which of its packages have since been withdrawn or had
// their signing key revoked, and which released software it lacks.
func (e *Examiner) examineIndexes(ctx context.Context) ([]health.Finding, error) {
	indexes, err := currentIndexes(ctx, e.config.Store, e.config.Trust)
	if err != nil {
		return nil, err
	}
	// Start all searches for withdrawn and revoked packages before waiting for any.
	// Replacing e.searches drops those of indexes that are no longer current.
	searches := map[attest.Digest]*stoppedSearch{}
	for _, x := range indexes {
		searches[x.decision], err = e.searchStopped(ctx, x)
		if err != nil {
			return nil, err
		}
	}
	e.searches = searches

	waiting, cancel := context.WithTimeout(ctx, searchWait)
	defer cancel()
	newest := &e.config.Trust.Newest().Policy
	var findings []health.Finding
	for _, x := range indexes {
		repository := indexhealth.Repository{Suite: x.Suite, Index: x.Index}
		if !x.ValidUntil.IsZero() {
			findings = append(findings, indexhealth.OfExpiry(repository, x.Date, x.ValidUntil, time.Now()))
		}
		signers, err := e.config.Store.IndexSigners(ctx, x.decision)
		if err != nil {
			return nil, err
		}
		if allCertificatesRemoved(signers, newest, repository) {
			findings = append(findings, indexhealth.OfRemovedKey(repository))
		}
		listed, err := searches[x.decision].await(waiting)
		if err != nil {
			findings = append(findings, indexhealth.OfUnread(repository, err))
		}
		if len(listed.withdrawn) > 0 {
			finding, err := e.examineWithdrawn(ctx, repository, listed, newest)
			if err != nil {
				return nil, err
			}
			findings = append(findings, finding)
		}
		if len(listed.revoked) > 0 {
			findings = append(findings, indexhealth.OfRevokedPackages(repository, listed.revoked))
		}
	}
	return append(findings, e.examineProducts(waiting, newest, indexes)...), nil
}

// examineWithdrawn returns the finding about the withdrawn packages that an index still
// lists. If a key signed one of the withdrawals after it was stolen, the finding blames the
// thief.
func (e *Examiner) examineWithdrawn(ctx context.Context, r indexhealth.Repository, listed stoppedPackages, newest *policy.Policy) (health.Finding, error) {
	withdrawals, err := e.config.Store.WithdrawalsCovering(ctx, listed.withdrawnFiles)
	if err != nil {
		return health.Finding{}, err
	}
	for _, stolen := range newest.Stolen {
		// stolen.Since is the index of the first log entry at which the key no longer
		// counts.
		isByThief := func(w LoggedWithdrawal) bool {
			return w.Entry >= stolen.Since && len(w.Statement.SignedBy([]attest.VerifierKey{stolen.Key})) > 0
		}
		if slices.ContainsFunc(withdrawals, isByThief) {
			return indexhealth.OfPackagesWithdrawnByThief(r, listed.withdrawn, stolen.Key), nil
		}
	}
	return indexhealth.OfWithdrawnPackages(r, listed.withdrawn, countIndexes(newest) > 1), nil
}

// allCertificatesRemoved reports whether p no longer lists any of fingerprints as a
// certificate for the index of r.
func allCertificatesRemoved(fingerprints []string, p *policy.Policy, r indexhealth.Repository) bool {
	suite, err := p.Suite(r.Suite)
	if err != nil {
		return false // A new policy has just removed the suite.
	}
	hasSigned := func(c policy.Certificate) bool { return slices.Contains(fingerprints, c.Fingerprint) }
	return !slices.ContainsFunc(suite.IndexCertificates(r.Index), hasSigned)
}

func countIndexes(p *policy.Policy) (count int) {
	for i := range p.Suites {
		count += len(p.Suites[i].Indexes)
	}
	return count
}

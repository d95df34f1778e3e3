package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/indexhealth"
)

// searchPatience is how long one examination waits for the searches in indexes. A search that
// takes longer goes on, and a later examination reports its result.
const searchPatience = time.Second

// examineIndexes reports on the last signed version of each index: when it expires, and which
// of its packages have been stopped since.
func (e *Examiner) examineIndexes(ctx context.Context) ([]health.Finding, error) {
	indexes, err := currentIndexes(ctx, e.config.Store, e.config.Trust)
	if err != nil {
		return nil, err
	}
	searches := map[attest.Digest]*stoppedSearch{}
	for _, x := range indexes {
		searches[x.decision], err = e.searchStopped(ctx, x)
		if err != nil {
			return nil, err
		}
	}
	e.searches = searches

	waiting, cancel := context.WithTimeout(ctx, searchPatience)
	defer cancel()
	several := countIndexes(&e.config.Trust.Newest().Policy) > 1
	var findings []health.Finding
	for _, x := range indexes {
		repository := indexhealth.Repository{Suite: x.Suite, Index: x.Index}
		if !x.ValidUntil.IsZero() {
			findings = append(findings, indexhealth.OfExpiry(repository, x.Date, x.ValidUntil, time.Now()))
		}
		listed, err := searches[x.decision].await(waiting)
		if err != nil {
			findings = append(findings, indexhealth.OfUnread(repository, err))
		}
		if len(listed.withdrawn) > 0 {
			findings = append(findings, indexhealth.OfWithdrawnPackages(repository, listed.withdrawn, several))
		}
		if len(listed.revoked) > 0 {
			findings = append(findings, indexhealth.OfRevokedPackages(repository, listed.revoked))
		}
	}
	return findings, nil
}

func countIndexes(p *policy.Policy) (count int) {
	for i := range p.Suites {
		count += len(p.Suites[i].Indexes)
	}
	return count
}

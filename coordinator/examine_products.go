package coordinator

import (
	"context"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/service/health"
)

// A listing reads the packages of one signed index in the background, so that a large index
// does not hold up the other health findings.
type listing struct {
	done chan struct{}

	// These may be read when done is closed.
	packages []indexhealth.Package
	err      error
}

func (l *listing) read(ctx context.Context, store Store, x currentIndex) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	found := map[indexhealth.Package]bool{}
	l.err = readPackages(ctx, store, x.rules, x.File, func(e repoindex.Entry) error {
		found[indexhealth.Package{Name: e.Name, Source: e.Source, Version: e.Version}] = true
		return ctx.Err()
	})
	l.packages = slices.Collect(maps.Keys(found))
}

// await waits until the listing is done or ctx ends, and reports whether it is done.
func (l *listing) await(ctx context.Context) bool {
	select {
	case <-l.done:
	case <-ctx.Done():
	}
	return isClosed(l.done)
}

// examineProducts reports the package formats in which a product has no package, or only
// older versions than in another format. A product is the software that one of a suite's
// rules for Git tags covers. indexes are the last signed indexes. A suite whose indexes are
// still being read when ctx ends is left to a later examination.
func (e *Examiner) examineProducts(ctx context.Context, newest *policy.Policy, indexes []currentIndex) []health.Finding {
	e.updateListings(ctx, newest, indexes)
	var findings []health.Finding
	for i := range newest.Suites {
		findings = append(findings, e.examineProductsOf(ctx, &newest.Suites[i], indexes)...)
	}
	return findings
}

// updateListings keeps one listing for each of indexes that can contain products, and drops
// the other listings. It starts those that are missing, and restarts those that have
// failed.
func (e *Examiner) updateListings(ctx context.Context, newest *policy.Policy, indexes []currentIndex) {
	listings := map[attest.Digest]*listing{}
	for _, x := range indexes {
		suite, err := newest.Suite(x.Suite)
		if err != nil || !indexhealth.HasProducts(suite, x.rules.Format) {
			continue
		}
		l := e.listings[x.decision]
		if l == nil || isClosed(l.done) && l.err != nil {
			l = &listing{done: make(chan struct{})}
			go l.read(context.WithoutCancel(ctx), e.config.Store, x)
		}
		listings[x.decision] = l
	}
	e.listings = listings
}

func (e *Examiner) examineProductsOf(ctx context.Context, suite *policy.Suite, indexes []currentIndex) []health.Finding {
	listed := map[policy.IndexFormat][]indexhealth.Package{}
	for _, index := range suite.Indexes {
		listed[index.Format] = nil // The index may never have been signed.
	}
	for _, x := range indexes {
		l := e.listings[x.decision]
		if l == nil || x.Suite != suite.Name {
			continue
		}
		if !l.await(ctx) {
			return nil
		}
		if l.err != nil {
			return []health.Finding{indexhealth.OfUnlisted(suite.Name, l.err)}
		}
		listed[x.rules.Format] = append(listed[x.rules.Format], l.packages...)
	}
	var findings []health.Finding
	for _, gap := range indexhealth.FindGaps(suite, listed) {
		findings = append(findings, gap.Finding())
	}
	return findings
}

package publisher

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/indexhealth"
)

// warnOfGaps reports gaps: formats, such as rpm, in which a product has no package, so that
// the instructions for that format on the dashboard's installation page would fail. A
// product is a project that the suite releases. warnOfGaps considers only the products
// whose packages have changed in results, which must all come from one publication.
func (c *Client) warnOfGaps(ctx context.Context, results []*IndexResult) {
	isChanged := map[string]bool{}
	for _, result := range results {
		for _, change := range result.Changes {
			isChanged[change.Package] = true
		}
	}
	if len(isChanged) == 0 {
		return
	}
	gaps, err := c.findGaps(ctx, results[0].Suite, isChanged)
	if err != nil && !errors.Is(err, ErrIndexUnavailable) {
		c.Progress.Warnf("%s", indexhealth.OfUnlisted(results[0].Suite, err).Summary())
	}
	for _, gap := range gaps {
		f := gap.Finding()
		if f.Level == health.Note {
			c.Progress.Notef("%s; %s", f.Text, f.Advice)
			continue
		}
		c.Progress.Warnf("%s", f.Text)
		c.Progress.Hintf("%s", f.Advice)
	}
}

// findGaps returns the gaps of the products that have a package whose name is in isChanged. It reads the last signed
// indexes from the server, because the suite's other index may be served from another place.
func (c *Client) findGaps(ctx context.Context, suiteName string, isChanged map[string]bool) ([]indexhealth.Gap, error) {
	suite, err := c.Policy.Suite(suiteName)
	if err != nil {
		return nil, err
	}
	listed := map[policy.IndexFormat][]indexhealth.Package{}
	isAffected := map[string]bool{}
	for _, t := range targetsOf(&c.Policy.Policy, "").filter(IndexName{Suite: suiteName}.matches).filter(c.mayRequest) {
		if !indexhealth.HasProducts(suite, t.Index.Format) {
			continue
		}
		packages, err := c.lastSignedPackages(ctx, t)
		if err != nil {
			return nil, err
		}
		listed[t.Index.Format] = append(listed[t.Index.Format], packages...)
		for _, p := range packages {
			if isChanged[p.Name] {
				isAffected[p.Product(suite)] = true
			}
		}
	}
	gaps := indexhealth.FindGaps(suite, listed)
	return slices.DeleteFunc(gaps, func(gap indexhealth.Gap) bool { return !isAffected[gap.Product] }), nil
}

// lastSignedPackages returns the packages of the last signed version of an index, or nil if none was signed.
func (c *Client) lastSignedPackages(ctx context.Context, t IndexTarget) ([]indexhealth.Package, error) {
	last, err := c.LastSigned(ctx, t)
	if err != nil || last == nil {
		return nil, err
	}
	packages := make([]indexhealth.Package, len(last.Packages))
	for i, e := range last.Packages {
		packages[i] = indexhealth.Package{Name: e.Name, Source: e.Source, Version: e.Version}
	}
	return packages, nil
}

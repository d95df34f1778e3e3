package signer

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/verdict"
	"github.com/reprosign/reprosign/signer/ledger"
)

// decideIndex checks an index against its rule, which says which of its packages need a
// decision in the log, and returns the verdict. If the index passes and checkOnly is false,
// the result also contains the signed decision. Packages that break the rule or depend on a
// stolen key are reported in the verdict, not as an error.
func (s *Signer) decideIndex(ctx context.Context, request *attest.Envelope, checkOnly bool) (*bus.IndexAnswer, error) {
	// Verify the request first, so that only a publisher of this index can make the signer
	// download files.
	c, err := s.openIndexCase(ctx, request, nil, nil)
	if err != nil {
		return nil, err
	}
	if c.isNewest() && !checkOnly {
		return nil, refusal(bus.KindConflict, "index %s of %s is decided already, at log entry %d, at the request of another publisher or time",
			c.rules.Name, c.suite.Name, c.newest.Index)
	}
	requested, earlier, err := s.readIndexes(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := c.checkHeader(requested, earlier); err != nil {
		return nil, err
	}
	if err := s.downloadSuspectVotes(ctx, c, requested); err != nil {
		return nil, err
	}

	// The downloads can take seconds, so the packages are evaluated against a new view of
	// the log.
	var result coverage.Result
	var stolen blocked.StolenPackages
	previous := c.newest.Statement
	c, err = s.openIndexCase(ctx, request, nil, func(c *indexCase, v ledger.View) (err error) {
		if c.newest.Statement != previous {
			return refusal(bus.KindNotReady, "index %s of %s got another decision in the meantime; retry", c.rules.Name, c.suite.Name)
		}
		if err := c.checkNotSignedBefore(v, earlier, checkOnly); err != nil {
			return err
		}
		result = c.evaluate(v, requested, earlier)
		stolen, err = s.stolenPackages(v, c, requested)
		return err
	})
	if err != nil {
		return nil, err
	}
	judged := verdict.Of(c.rules.Rule, result)
	stolen.RefuseIn(judged)
	out := &bus.IndexAnswer{Verdict: judged.Message()}
	// The index does not pass. The verdict says why, and there is no decision.
	if result.Refused > 0 || len(stolen) > 0 {
		return out, nil
	}
	if err := s.checkCanSign(c, requested.index.Format); err != nil {
		return nil, err
	}

	decision := attest.IndexDecision{
		Signer: s.key.Name(), Request: c.digest, Policy: c.version.Digest, PolicySerial: c.version.Serial,
		Suite: c.suite.Name, Index: c.rules.Name, File: c.request.File, Rule: c.rules.Rule,
		// The times of an index's decisions never go backward, even if the signers' clocks
		// differ.
		Decided: max(c.at, c.newest.Decision.Decided), Previous: previous,
		Counts: result.Counts, Removed: result.Removed, Barred: result.Barred,
	}
	decision.Date, decision.ValidUntil = requested.index.Dates.Recorded()
	if checkOnly {
		// A decision lists the packages that left the index, and can be too long to encode.
		// A check must report that too.
		_, err := decision.Encode()
		return out, err
	}
	out.Decision, err = decision.Seal(s.key)
	if err != nil {
		return nil, err
	}
	// The ledger, the signer's copy of the log, need not verify this signature when it
	// reads it back.
	s.ledger.Own(translog.OwnLeaf(out.Decision, s.key.VerifierKey))
	s.metrics.decisions.Inc()
	s.logger.InfoContext(ctx, "index decided", slog.String("suite", c.suite.Name), slog.String("index", c.rules.Name),
		slog.Int("packages", result.Counts.Packages), slog.Int("covered", result.Counts.Covered), slog.Any("decision", out.Decision.Digest()))
	return out, nil
}

// isNewest reports whether the newest decision is about the requested file.
func (c *indexCase) isNewest() bool { return c.decided && c.newest.Decision.File == c.request.File }

// checkNotSignedBefore returns an error if the log reports a signature over the requested
// file for this index.
//
// With checkOnly, there are three special cases:
//
//   - The file is the newest index, and is not signed yet. Its decision must still be
//     valid.
//   - The file is the newest index, and is signed. That signature is ignored.
//   - The newest index is pacman's NAME.files. The NAME.db before it is still published
//     too, so the signature on that decision is ignored.
func (c *indexCase) checkNotSignedBefore(v ledger.View, earlier earlierIndexes, checkOnly bool) error {
	var published attest.Digest // the one decision on which the file may have been signed
	if checkOnly {
		switch {
		case c.isNewest() && !c.newest.Signed:
			// A request for this file would be signed on the existing decision, so that must still hold.
			_, err := c.validDecision(v, c.newest.Decision)
			return err
		case c.isNewest():
			published = c.newest.Statement
		case earlier.decided.listing.HasFileLists():
			published = c.newest.Decision.Previous
		}
	}
	if v.SignedIndex(c.suite.Name, c.rules.Name, c.request.File, published) {
		return errSignedBefore
	}
	return nil
}

// checkCanSign returns a refusal if the newest policy does not list this signer's statement
// key, or if the signer has no usable certificate for the index. It avoids a decision that
// could not be signed.
func (s *Signer) checkCanSign(c *indexCase, format *indexformat.Format) error {
	if err := checkStatementKey(s.key, c.version); err != nil {
		return err
	}
	_, err := s.usableCertificates(c.suite.IndexCertificates(c.rules.Name), format.SeveralSigners, c.at)
	return err
}

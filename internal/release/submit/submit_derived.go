package submit

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/derive"
)

// addDerivations makes r's recipe ask for the derived values that the policy needs, unless
// the recipe has its own list. A derived value is something that rebuilders compute from a
// built file and vote on, such as an rpm header.
//
// r may have a claim: the digests of all files that the publisher expects the release to
// have. If the claim lacks the derived values that the rebuilders will add, addDerivations
// turns it into a partial claim, which allows further artifacts.
func (c *Client) addDerivations(r *Request) (err error) {
	q := &r.Statement
	if _, given := q.Recipe.Parameters[attest.DeriveParameter]; !given && c.Policy != nil {
		q.Recipe = derive.Wanted(&c.Policy.Policy, *q).Apply(q.Recipe)
	}
	asked, _ := derive.Asked(q.Recipe) // CheckRecipe refuses a malformed list
	mayGain := func(a attest.Artifact) bool { return mayGainDerived(a.Kind, asked) }
	// Keep the claim if its set has derived values already (Files omits them, so its result
	// is then shorter), or if none of its files gets one.
	if len(r.claimedSet.Files()) < len(r.claimedSet) || !slices.ContainsFunc(r.claimedSet, mayGain) {
		return nil
	}
	// The derived values cannot be computed from digests, and without them no build would
	// match the claimed set.
	c.Progress.Warnf("the claimed set has no derived values, so the claim covers only a part of the release: the rebuilders may build additional files")
	r.Claim, err = claimOf(c.Key, *q, r.claimedSet, true)
	r.claimedSet = nil
	return err
}

// splitOutdated splits releases into current and outdated ones. An outdated release is not
// withdrawn, and lacks a derived value that the policy now needs, or a signature over one.
// Only a new release can add that. The new release yields the same files, or ends in
// conflict.
func (c *Client) splitOutdated(ctx context.Context, releases []earlierRelease) (current, outdated []earlierRelease, err error) {
	for _, e := range releases {
		lacks, err := c.lacksSignature(ctx, e)
		switch {
		case err != nil:
			return nil, nil, err
		case lacks, e.status.State != bus.StateWithdrawn && c.lacksDerived(e.request, e.status):
			outdated = append(outdated, e)
		default:
			current = append(current, e)
		}
	}
	return current, outdated, nil
}

// lacksSignature reports whether e is signed, and the suite has since gained a certificate
// for one of e's derived values. Machines that trust only the new certificate would refuse
// e's files.
func (c *Client) lacksSignature(ctx context.Context, e earlierRelease) (bool, error) {
	if _, derives := e.request.Recipe.Parameters[attest.DeriveParameter]; !derives || e.status.State != bus.StateSigned || e.status.Policy == c.Policy.Digest {
		return false, nil
	}
	suite, err := c.Policy.Suite(e.request.Suite)
	if err != nil {
		return false, err
	}
	reply, err := c.Conn.Status(ctx, bus.StatusRequest{Release: e.status.Release, Evidence: true})
	if err != nil {
		return false, err
	}
	b, err := evidence.Parse(reply.Evidence) // not verified: it only decides whether another release is requested
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(suite.SigningCertificates(b.Artifacts), func(certificate string) bool {
		isSignable := func(a attest.Artifact) bool {
			return attest.IsDerived(a.Name) && attest.SignatureKindOf(certificate).Signs(a.Name)
		}
		isByCertificate := func(s evidence.Signature) bool { return s.Certificate == certificate }
		return slices.ContainsFunc(b.Artifacts, isSignable) && !slices.ContainsFunc(b.Signatures, isByCertificate)
	}), nil
}

// lacksDerived reports whether the policy now needs a derived value that the request q did
// not ask for, and that applies to a file of the release s. While the files are unknown,
// any missing value counts.
func (c *Client) lacksDerived(q attest.Request, s *bus.ReleaseStatus) bool {
	if c.Policy == nil {
		return false
	}
	missing := derive.Missing(&c.Policy.Policy, q)
	if len(s.Artifacts) == 0 { // not known yet
		return !missing.Empty()
	}
	return slices.ContainsFunc(s.Artifacts, func(a bus.ArtifactStatus) bool { return mayGainDerived(a.Kind, missing) })
}

func mayGainDerived(kind string, rules derive.Rules) bool {
	_, ok := rules.For(kind)
	return ok
}

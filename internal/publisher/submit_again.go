package publisher

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// maxAgain bounds how often one request is made again, and so the questions to a coordinator that
// claims to know every request.
const maxAgain = 100

// unusedInputs returns the inputs with which a request opens a new release, or finds one that is still open.
func (c *Client) unusedInputs(ctx context.Context, q attest.Request) (attest.Digest, error) {
	for _, inputs := range inputsOfTries(q.Inputs, maxAgain) {
		q.Inputs = inputs
		sealed, err := q.Seal(c.Key)
		if err != nil {
			return attest.Digest{}, err
		}
		switch reply, err := c.Conn.Status(ctx, bus.StatusRequest{Request: sealed.Digest()}); {
		case bus.KindOf(err) == bus.KindNotFound:
			return inputs, nil
		case err != nil:
			return attest.Digest{}, fmt.Errorf("looking for an earlier release: %w", err)
		case reply.Release != nil && !reply.Release.Final:
			return inputs, nil
		}
	}
	return attest.Digest{}, fmt.Errorf("%s %s was requested %d times; submit a new version", q.Source, q.Version, maxAgain)
}

// againGit is [Client.continueGit] for [Source].Again: only an open release stands for the request.
// If the newest one is signed, againGit repeats its request, because today's packages might give
// other bytes. It returns nil if the request must be made with today's.
func (c *Client) againGit(ctx context.Context, r *Request, withPackages bool, all []earlierRelease) (*Submitted, error) {
	alike := func(e earlierRelease) bool {
		return e.request.Publisher == c.Name && e.hasPackages() == withPackages && (r.Claim == nil || e.request.Claim == r.Claim.Digest())
	}
	if at := slices.IndexFunc(all, func(e earlierRelease) bool { return alike(e) && !e.status.Final }); at >= 0 {
		return c.resume(ctx, all[at], r.Claim)
	}
	if len(all) == 0 || !withPackages || !r.Statement.Inputs.IsZero() {
		return nil, nil
	}
	newest := all[0]
	if newest.status.State != "signed" || !alike(newest) || !maps.Equal(newest.request.Recipe.Parameters, r.Statement.Recipe.Parameters) {
		return nil, nil
	}
	statement, err := openedRelease{newest.status, newest.sealed}.again(c.Key)
	if err != nil {
		return nil, nil //nolint:nilerr // the publisher had another key then
	}
	s, err := c.signAndSubmit(ctx, statement, r.Claim, nil)
	switch {
	case bus.KindOf(err) == bus.KindInvalid, errors.Is(err, ErrSourceMissing):
		c.Progress.Hintf("the files of release %v are gone; building with today's packages", newest.status.Release)
		return nil, nil
	case err != nil:
		return nil, err
	}
	c.Progress.Hintf("building again with the packages of release %v", newest.status.Release)
	return &s, nil
}

// hintAtNewCertificates says how a signed release gets the signatures of certificates that its suite has got since.
func (c *Client) hintAtNewCertificates(s *bus.ReleaseStatus) {
	suite, err := c.Policy.Suite(s.Suite)
	if err != nil || s.State != "signed" || len(s.Artifacts) == 0 {
		return
	}
	for _, certificate := range suite.SigningCertificates(nil) {
		if !slices.ContainsFunc(s.Artifacts[0].Signatures, func(g bus.SignatureStatus) bool { return g.Certificate == certificate }) {
			c.Progress.Hintf("it has no signature by certificate %s; to get one, add --again", certificate)
		}
	}
}

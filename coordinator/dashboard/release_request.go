package dashboard

import (
	"context"
	"errors"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator"
)

// requestOf reads the publisher's request for the release v from the log. It returns the
// zero value if the published log does not hold the request, because the entry is too new
// or was written by an old version.
func (b *Board) requestOf(ctx context.Context, v *coordinator.View) (attest.Request, error) {
	body, err := b.reader.Body(ctx, v.Request)
	if errors.Is(err, coordinator.ErrNotFound) {
		return attest.Request{}, nil
	}
	if err != nil {
		return attest.Request{}, err
	}
	e, err := attest.ParseEnvelope(body)
	if err != nil {
		return attest.Request{}, err
	}
	return attest.ParseRequest(e.Payload)
}

// gitOf returns the tag and the commit of a release. It returns nil if the release is not
// from Git, or if [Board.requestOf] finds no request.
func (b *Board) gitOf(ctx context.Context, v *coordinator.View) (*evidence.Git, error) {
	request, err := b.requestOf(ctx, v)
	if err != nil || request.Recipe.Backend != attest.GitBackend {
		return nil, err
	}
	rules, err := b.policies.byDigest(ctx, v.Policy)
	if err != nil {
		return nil, err
	}
	return evidence.GitOf(rules, request), nil
}

// namedByPublisher returns a warning if only the publisher vouches for the source name or
// version of a file of the decided release v, as [evidence.NamedByPublisher] defines it. It
// returns "" otherwise, and for the zero request.
func namedByPublisher(request attest.Request, v *coordinator.View) string {
	if request.Recipe.Backend == "" {
		return ""
	}
	artifacts := make(attest.Artifacts, len(v.Artifacts))
	for i, a := range v.Artifacts {
		artifacts[i] = a.Artifact
	}
	// Drop the label "named by the publisher: ", and keep the explanation.
	_, why, _ := strings.Cut(evidence.NamedByPublisher(request.Recipe.Backend, artifacts), ": ")
	return why
}

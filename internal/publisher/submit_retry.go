package publisher

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// Retry requests a release again that expired or ended in conflict. The new request depends only
// on the newest attempt of the old one, so a second call opens no further release. If the release
// is open, signed or withdrawn, Retry requests nothing and returns its newest attempt.
func (c *Client) Retry(ctx context.Context, release attest.Digest) (Submitted, error) {
	old, err := fetchOpened(ctx, c.Conn, release)
	if err == nil && old.status.Newest != release {
		// Whichever attempt is named, the new request is the same.
		named := old
		if old, err = fetchOpened(ctx, c.Conn, old.status.Newest); err == nil && old.request.Digest() != named.request.Digest() {
			err = errors.New("the coordinator returned a release of another request as the newest attempt")
		}
	}
	if err != nil {
		return Submitted{}, err
	}
	if d := query.Describe(old.status); !d.EndedUnsigned() || d.State == "withdrawn" {
		statement, err := attest.ParseRequest(old.request.Payload)
		return Submitted{Statement: statement, Request: old.request.Digest(), Release: d.Release, Attempt: d.Attempt}, err
	}
	statement, err := old.again(c.Key)
	if err != nil {
		return Submitted{}, err
	}
	if c.lacksDerived(statement, old.status) {
		c.Progress.Warnf("this request does not ask for all derived values that the policy now uses; to get them, submit its source again")
	}
	s, err := c.signAndSubmit(ctx, statement, nil, nil)
	if bus.KindOf(err) == bus.KindInvalid && slices.ContainsFunc(statement.Recipe.Sources, func(s attest.Source) bool { return len(s.URLs) == 0 }) {
		return s, failure.Advise(err, "retry uploads no files; %s", adviceOnUploads(statement.Recipe))
	}
	return s, err
}

// adviceOnUploads says how to request a failed release again together with its files.
func adviceOnUploads(r attest.Recipe) string {
	if r.Backend == attest.GitBackend {
		return "run the same reprosign submit command again, which makes a new request"
	}
	return "use reprosign submit --again, which makes a new request"
}

// openedRelease is a release with the request that it was opened for.
type openedRelease struct {
	status  *bus.ReleaseStatus
	request *attest.Envelope
}

// fetchOpened asks for a release and its request. What will be signed follows from
// the answer, so the coordinator is not believed: the release's id is the digest
// of the opening, which names the request.
func fetchOpened(ctx context.Context, conn *bus.Conn, release attest.Digest) (openedRelease, error) {
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: release, Task: true})
	if bus.KindOf(err) == bus.KindInvalid {
		return openedRelease{}, failure.Advise(err, "the coordinator is older than this command and does not return requests; until it is upgraded, submit the source with --again, which makes a new request")
	}
	if err != nil {
		return openedRelease{}, err
	}
	if reply.Release == nil || reply.Task == nil || reply.Task.Opening == nil || reply.Task.Request == nil {
		return openedRelease{}, errors.New("the coordinator answered without the release's request")
	}
	o, err := attest.ParseOpening(reply.Task.Opening.Payload)
	if err != nil {
		return openedRelease{}, err
	}
	if reply.Release.Release != release || reply.Task.Opening.Digest() != release || reply.Task.Request.Digest() != o.Request {
		return openedRelease{}, fmt.Errorf("the coordinator returned a request that is not that of release %v", release)
	}
	return openedRelease{reply.Release, reply.Task.Request}, nil
}

// again returns a request that differs from the old one in its inputs alone, as
// docs/spec/envelope-and-statements.md describes. The old one must be the publisher's own.
func (o openedRelease) again(key attest.SigningKey) (attest.Request, error) {
	r, err := attest.OpenRequest(o.request, func(name string) (attest.VerifierKey, error) {
		if name != key.Name() {
			return attest.VerifierKey{}, fmt.Errorf("publisher %s requested it, not %s", name, key.Name())
		}
		return key.VerifierKey, nil
	})
	if err != nil {
		return attest.Request{}, failure.Advise(failure.Newf(failure.Denied, "release %v: %w", o.status.Release, err),
			"only the publisher who requested it can retry it, with the same key; with another key, submit its source again")
	}
	description, err := attest.MarshalCanonical(struct {
		Inputs  attest.Digest `json:"inputs,omitzero"`
		Release attest.Digest `json:"release"`
		Request attest.Digest `json:"request"`
	}{r.Inputs, o.status.Release, o.request.Digest()})
	if err != nil {
		return attest.Request{}, err
	}
	r.Inputs = attest.SHA256(description)
	return r, nil
}

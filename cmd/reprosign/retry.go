package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
)

func (a *app) retryCommand() *cobra.Command {
	var w afterwards
	cmd := &cobra.Command{
		Use:   "retry RELEASE",
		Short: "Request a release again that was not signed",
		Long: `Request a release again that expired or ended in conflict, and print the new id. First fix what its reason
names. The new request has the same content as the old one, claim included. If you repeat the command, it
makes no further release, but prints the state of this one.

Only the publisher who made the old request can do this, with the same key. A withdrawn release cannot be retried.`,
		Example: `  reprosign retry "$RELEASE" --wait --trust policy.json`,
		Args:    cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			release, err := parsePasted(args[0])
			if err != nil {
				return failure.New(failure.Usage, fmt.Errorf("release id: %w", err))
			}
			if err := a.prepareAfterwards(&w); err != nil {
				return err
			}
			return a.retry(ctx, release, w)
		}),
	}
	w.flags(cmd)
	a.takes(cmd, append(connection, "key", "trust")...)
	return cmd
}

func (a *app) retry(ctx context.Context, release attest.Digest, w afterwards) error {
	key, err := a.publisherKey()
	if err != nil {
		return err
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	old, err := askOpened(ctx, conn, release)
	if err == nil && old.status.Newest != release {
		// Whichever attempt is named, the new request is the same.
		named := old
		if old, err = askOpened(ctx, conn, old.status.Newest); err == nil && old.request.Digest() != named.request.Digest() {
			err = errors.New("the coordinator calls a release of another request its newest attempt")
		}
	}
	if err != nil {
		return err
	}
	if d := documentOf(old.status); !d.endedUnsigned() || d.State == "withdrawn" {
		return a.follow(ctx, conn, w, old.request, bus.SubmitReply{Release: d.Release, Attempt: d.Attempt})
	}
	sealed, err := old.again(key)
	if err != nil {
		return err
	}
	reply, err := conn.Submit(ctx, a.settings.Name, bus.SubmitRequest{Request: sealed})
	if err != nil {
		return submitFailed(err)
	}
	return a.follow(ctx, conn, w, sealed, reply)
}

// opened is a release with the request that it was opened for.
type opened struct {
	status  *bus.ReleaseStatus
	request *attest.Envelope
}

// askOpened asks for a release and its request. What will be signed follows from
// the answer, so the coordinator is not believed: the release's id is the digest
// of the opening, which names the request.
func askOpened(ctx context.Context, conn *bus.Conn, release attest.Digest) (opened, error) {
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: release, Task: true})
	if bus.KindOf(err) == bus.KindInvalid {
		return opened{}, failure.Advise(err, "the coordinator is older than this command and does not return requests; until it is updated, submit the source again with another --inputs file, which makes a new request")
	}
	if err != nil {
		return opened{}, err
	}
	if reply.Release == nil || reply.Task == nil || reply.Task.Opening == nil || reply.Task.Request == nil {
		return opened{}, errors.New("the coordinator answered without the release's request")
	}
	o, err := attest.ParseOpening(reply.Task.Opening.Payload)
	if err != nil {
		return opened{}, err
	}
	if reply.Release.Release != release || reply.Task.Opening.Digest() != release || reply.Task.Request.Digest() != o.Request {
		return opened{}, fmt.Errorf("the coordinator answered with the request of another release than %v", release)
	}
	return opened{reply.Release, reply.Task.Request}, nil
}

// again seals a request that differs from the old one in its inputs alone, as
// docs/spec/envelope-and-statements.md describes. It must be the publisher's own.
func (o opened) again(key attest.SigningKey) (*attest.Envelope, error) {
	r, err := attest.OpenRequest(o.request, func(name string) (attest.VerifierKey, error) {
		if name != key.Name() {
			return attest.VerifierKey{}, fmt.Errorf("publisher %s requested it, not %s", name, key.Name())
		}
		return key.VerifierKey, nil
	})
	if err != nil {
		return nil, failure.Advise(failure.Newf(failure.Denied, "release %v: %w", o.status.Release, err),
			"only the publisher who requested it can retry it, with the same key; with another key, submit its source again")
	}
	description, err := attest.MarshalCanonical(struct {
		Inputs  attest.Digest `json:"inputs,omitzero"`
		Release attest.Digest `json:"release"`
		Request attest.Digest `json:"request"`
	}{r.Inputs, o.status.Release, o.request.Digest()})
	if err != nil {
		return nil, err
	}
	r.Inputs = attest.SHA256(description)
	return r.Seal(key)
}

package bus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/nats-io/nats.go/micro"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

const (
	// requestTimeout bounds the wait for an answer of the API, beyond the time
	// that a status request itself asks to wait.
	requestTimeout = 20 * time.Second
	// maxPolicyPages bounds the answers that make one list of policies.
	maxPolicyPages = 16
)

// Policies asks for the policies after a serial, oldest first, until it has all.
func (c *Conn) Policies(ctx context.Context, q PolicyRequest) (PolicyReply, error) {
	all := PolicyReply{Policies: []*attest.Envelope{}}
	for range maxPolicyPages {
		r, err := ask[PolicyReply](ctx, c, subjectPolicy, requestTimeout, q)
		if err := replyError(err, r.Error); err != nil {
			return r, err
		}
		if slices.Contains(r.Policies, nil) {
			return PolicyReply{}, errors.New("answer contains an empty policy")
		}
		all.Policies = append(all.Policies, r.Policies...)
		if !r.More {
			return all, nil
		}
		if q.After, err = serialAfter(q.After, r.Policies); err != nil {
			return PolicyReply{}, err
		}
	}
	return PolicyReply{}, fmt.Errorf("the policies fill more than %d answers", maxPolicyPages)
}

// serialAfter returns the serial of the last policy, from which the next answer goes on.
func serialAfter(before uint64, policies []*attest.Envelope) (uint64, error) {
	if len(policies) == 0 {
		return 0, errors.New("answer without policies says that there are more")
	}
	last, err := policy.ReadHead(policies[len(policies)-1].Payload) // it may be of a later format
	if err != nil {
		return 0, err
	}
	if last.Serial <= before {
		return 0, fmt.Errorf("policies after %d end with policy %d", before, last.Serial)
	}
	return last.Serial, nil
}

// AskReceipts asks, as a rebuilder, what became of its statements.
func (c *Conn) AskReceipts(ctx context.Context, rebuilder string, q ReceiptsRequest) (ReceiptsReply, error) {
	r, err := ask[ReceiptsReply](ctx, c, receiptsSubject(rebuilder), requestTimeout, q)
	return r, replyError(err, r.Error)
}

// Complain delivers, as a rebuilder, a complaint with what shows that it is
// justified.
func (c *Conn) Complain(ctx context.Context, rebuilder string, q ComplainRequest) (ComplainReply, error) {
	r, err := ask[ComplainReply](ctx, c, complainSubject(rebuilder), requestTimeout, q)
	return r, replyError(err, r.Error)
}

// replyError returns the error of a call: that of the transport, else the one
// in the reply.
func replyError(err error, problem *Error) error {
	if err == nil && problem != nil {
		return problem
	}
	return err
}

// required returns a member that a reply must have, unless the call has failed.
func required[T any](member *T, err error, kind Kind, missing string) (zero T, _ error) {
	if err != nil {
		return zero, err
	}
	if member == nil {
		return zero, Errorf(kind, "%s", missing)
	}
	return *member, nil
}

// askOnce sends a request and reads the answer.
func askOnce[R, Q any](ctx context.Context, c *Conn, subject string, timeout time.Duration, q Q) (R, error) {
	var reply R
	question, err := encode(q, MaxMessage)
	if err != nil {
		return reply, c.classify(ctx, err, "asking %s", subject)
	}
	ctx, done := c.guard(ctx, publishing, subject)
	defer done()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	m, err := c.request(ctx, subject, question)
	if err != nil {
		return reply, c.classify(ctx, err, "asking %s", subject)
	}
	c.metrics.count(sent, subject, len(question))
	c.metrics.count(received, subject, len(m.Data))
	if m.Header.Get(micro.ErrorCodeHeader) != "" {
		// Whatever else the reply holds, this is the same in all of them.
		var p errorReply
		if err := json.Unmarshal(m.Data, &p); err == nil && p.Error != nil {
			return reply, c.classify(ctx, p.Error, "asking %s", subject)
		}
	}
	if err := decode(m.Data, MaxMessage, &reply); err != nil {
		return reply, c.classify(ctx, err, "reading the answer of %s", subject)
	}
	return reply, nil
}

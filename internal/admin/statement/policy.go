package statement

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/logkey"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	publishing "github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/keyring"
)

// SubmitPolicy submits the signed policy in file on behalf of publisher, and returns it
// once the coordinator has accepted it. It refuses a policy that changes the log's key,
// because that requires the procedure of package logkey.
func (c Client) SubmitPolicy(ctx context.Context, file, publisher string) (*policy.Version, error) {
	p, err := policyedit.ReadSigned(file, "--policy")
	if err != nil {
		return nil, err
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := checkSameLogKey(ctx, conn, p, file); err != nil {
		return nil, err
	}
	if err := c.reviewKeys(ctx, conn, p, publisher); err != nil {
		return nil, err
	}
	c.Note("%s", policyedit.DescribeSubmission(p, publisher))
	accepted, err := conn.SubmitPolicy(ctx, publisher, p.Envelope)
	switch {
	case bus.KindOf(err) == bus.KindUnavailable:
		return nil, failure.Advise(err, "it is safe to submit the same policy again")
	case bus.KindOf(err) == bus.KindDenied && isOvertaken(ctx, conn, p):
		return nil, policyedit.AdviseOvertaken(err, file)
	case err != nil:
		return nil, err
	case accepted != p.Digest:
		return nil, fmt.Errorf("the coordinator accepted policy %v, expected %v", accepted, p.Digest)
	}
	return p, nil
}

// isOvertaken reports whether the policy in force is not p, and has p's serial or a higher
// one. It returns false if the query fails.
func isOvertaken(ctx context.Context, conn *bus.Conn, p *policy.Version) bool {
	known, err := allPolicies(ctx, conn)
	if err != nil {
		return false
	}
	current := known[len(known)-1]
	return current.Serial >= p.Serial && current.Digest != p.Digest
}

// TryPolicy is a dry run of [Client.SubmitPolicy]. It checks that the policy in file is the
// policy in force or can directly follow it, and returns both.
func (c Client) TryPolicy(ctx context.Context, file, publisher string) (current, next *policy.Version, err error) {
	if next, err = policyedit.ReadSigned(file, "--policy"); err != nil {
		return nil, nil, err
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close()
	if current, err = c.Newest(ctx, conn); err != nil {
		return nil, nil, err
	}
	if err := policy.ChainOf(current).Check(next.Envelope); err != nil {
		return nil, nil, err
	}
	if next.Digest != current.Digest && next.Previous != current.Digest {
		return nil, nil, fmt.Errorf("policy %d does not follow policy %d, which is in force; submit the policies between them first", next.Serial, current.Serial)
	}
	if err := c.reviewKeys(ctx, conn, next, publisher); err != nil {
		return nil, nil, err
	}
	c.Note("%s", policyedit.DescribeSubmission(next, publisher))
	return current, next, checkSameLogKey(ctx, conn, next, file)
}

// reviewKeys warns if next brings back keys that an earlier policy has removed, and returns
// an error if one of them was declared stolen. Admins who signed next offline may not have
// known the earlier policies.
func (c Client) reviewKeys(ctx context.Context, conn *bus.Conn, next *policy.Version, publisher string) error {
	known, err := allPolicies(ctx, conn)
	if errors.Is(err, errNoPolicy) { // No key can be retired yet.
		return nil
	}
	if err != nil {
		return err
	}
	if known[len(known)-1].Serial >= next.Serial { // The submission changes nothing.
		return nil
	}
	review := policyedit.ReviewKeys(known, &next.Policy)
	for _, warning := range review.Warnings {
		c.Warn("%s", warning)
	}
	if review.Refusal != nil {
		return review.Refusal
	}
	return checkKeyRemovals(ctx, conn, publisher, c.keyRemovals(&known[len(known)-1].Policy, &next.Policy))
}

// CheckKeyRemovals returns an error if the change from the policy before to after removes a
// signing key that the clients of a repository still need. It connects as publisher, and
// only if such a key is removed. [Client.SubmitPolicy] repeats the check.
func (c Client) CheckKeyRemovals(ctx context.Context, before, after *policy.Policy, publisher string) error {
	removals := c.keyRemovals(before, after)
	if len(removals) == 0 {
		return nil
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return checkKeyRemovals(ctx, conn, publisher, removals)
}

// keyRemovals returns the removals that c.MayRemove does not allow.
func (c Client) keyRemovals(before, after *policy.Policy) []keyring.Removal {
	return slices.DeleteFunc(keyring.Removals(before, after), func(r keyring.Removal) bool {
		return c.MayRemove != nil && c.MayRemove(r.Fingerprint)
	})
}

func checkKeyRemovals(ctx context.Context, conn *bus.Conn, publisher string, removals []keyring.Removal) error {
	reader := publishing.Client{Conn: conn, Name: publisher}
	return keyring.CheckRemovals(ctx, &reader, removals)
}

func checkSameLogKey(ctx context.Context, conn *bus.Conn, p *policy.Version, file string) error {
	changesKey, err := logkey.ChangedBy(ctx, conn, p.Policy)
	if err != nil {
		return err
	}
	if changesKey {
		return failure.Advise(failure.Usagef("policy %d changes the log's key: releases that are decided but not yet signed would be lost", p.Serial),
			"use reprosign log switch --next %s", file)
	}
	return nil
}

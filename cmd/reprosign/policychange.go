package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
)

// signingFlags gives a command the flags with which the next policy is signed and submitted.
func (a *app) signingFlags(cmd *cobra.Command, e *policyEdit) {
	f := cmd.Flags()
	f.StringVar(&e.previous, "policy", "", "file with the signed policy in force (default: ask the coordinator)")
	f.StringArrayVar(&e.keys, "key", nil, "file with an admin's key; may be given several times")
	f.StringVar(&e.out, "out", "", "file for the result (default policy-SERIAL.json)")
	f.BoolVar(&e.yes, "yes", false, "sign without asking")
	a.takes(cmd, append(connection, "trust")...)
}

// file returns where the next policy is written.
func (e policyEdit) file(serial uint64) string {
	if e.out == "" {
		return fmt.Sprintf("policy-%d.json", serial)
	}
	return e.out
}

// changed returns the policy that follows the current one at a time, with a change.
func changed(current *policy.Version, at attest.Time, change func(*policy.Policy) error) (policy.Policy, error) {
	next := successor(current, at)
	if err := change(&next); err != nil {
		return next, err
	}
	if err := next.Check(); err != nil {
		return next, failure.Usagef("the changed policy is not valid: %w", err)
	}
	return next, nil
}

// tryChange reports why a change gives no valid policy.
func tryChange(current *policy.Version, change func(*policy.Policy) error) error {
	_, err := changed(current, attest.At(time.Now()), change)
	return err
}

// changePolicy makes the next policy with one change, and goes on as policy edit does. If an
// earlier run has written this policy already, it is continued, and its signatures stay.
func (a *app) changePolicy(ctx context.Context, e policyEdit, current *policy.Version, change func(*policy.Policy) error) (*editDocument, error) {
	e.out = e.file(current.Serial + 1)
	if begun, ok := begunPolicy(e.out, current, change); ok {
		return a.signAndSubmit(ctx, e, current, begun)
	}
	unsigned := strings.TrimSuffix(e.out, ".json") + ".yaml"
	if begun, ok := begunPolicy(unsigned, current, change); ok && len(e.keys) == 0 {
		a.hint("%s has this change and is not signed; an admin continues with reprosign policy edit %[1]s --out %s --key KEY", unsigned, e.out)
		return edited(begun, unsigned, "unsigned"), nil
	}
	next, err := changed(current, attest.At(time.Now()), change)
	if err != nil {
		return nil, err
	}
	return a.proposePolicy(ctx, e, current, next)
}

// begunPolicy returns the policy in a file if it has exactly this change.
func begunPolicy(file string, current *policy.Version, change func(*policy.Policy) error) (draft, bool) {
	begun, err := readPolicy(file)
	if err != nil {
		return begun, false
	}
	wanted, err := changed(current, begun.Issued, change)
	if err != nil {
		return begun, false
	}
	// Both are valid, so both can be encoded.
	got, _ := begun.Encode()
	want, _ := wanted.Encode()
	return begun, bytes.Equal(got, want)
}

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/program"
	"github.com/reprosign/reprosign/internal/words"
)

func (a *app) policySignCommand() *cobra.Command {
	var keys []string
	var previous, out string
	var force bool
	cmd := &cobra.Command{
		Use:   "sign FILE --key KEY…",
		Short: "Sign a policy as an admin",
		Long: `Sign a policy as an admin. FILE is a policy in YAML, or one that other admins have signed already. The result has
one more signature for each key. The command prints how many signatures are still missing.

A policy needs signatures from enough of its own admins, and from enough admins of the policy before it. Name
that policy with --previous. The command then shows every member that changes, on standard error. Without --previous it
explains the whole policy there.`,
		Example: `  reprosign policy sign policy.yaml --key alice.pem --out policy.json
  reprosign policy sign policy.json --key bob.pem --previous policy-1.json --out policy-2.json`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			p, err := readPolicy(args[0])
			if err != nil {
				return err
			}
			if useless := unusable(p.Policy); useless != nil && p.envelope == nil {
				return failure.Advise(errors.Join(useless...), "reprosign policy check %s explains the policy", args[0])
			}
			admins := []policy.Admins{p.Admins}
			before, err := readPrevious(p.Policy, previous)
			if err != nil {
				return err
			}
			// Standard output may be the signed policy.
			if before != nil {
				a.explainChanges(a.stderr, before.Policy, p.Policy)
				admins = append(admins, before.Admins)
			} else {
				explainPolicy(a.stderr, p.Policy)
				a.hintPrevious(p.Policy)
			}
			for _, file := range keys {
				if err := a.sign(&p, file, admins); err != nil {
					return err
				}
			}
			data, err := p.envelope.Encode()
			if err != nil {
				return err
			}
			if err := a.writeOut(out, append(data, '\n'), force); err != nil {
				return err
			}
			a.tellMissing(p, admins)
			return nil
		}),
	}
	cmd.Flags().StringArrayVar(&keys, "key", nil, "file with an admin's key; may be given several times")
	cmd.Flags().StringVar(&previous, "previous", "", "the signed policy before this one")
	cmd.Flags().StringVar(&out, "out", "", "file for the signed policy (default standard output)")
	cmd.Flags().BoolVar(&force, "force", false, "replace the file if it exists")
	program.Require(cmd, "key")
	return cmd
}

// readPrevious reads the policy that p follows. It returns nil if no file is named.
func readPrevious(p policy.Policy, file string) (*draft, error) {
	if file == "" {
		return nil, nil
	}
	before, err := readPolicy(file)
	if err != nil {
		return nil, err
	}
	if err := follows(p, before); err != nil {
		return nil, err
	}
	return &before, nil
}

// hintPrevious tells an admin who sees no changes how to see them.
func (a *app) hintPrevious(p policy.Policy) {
	if p.Serial > 1 {
		a.hint("to see what policy %d changes, name the policy before it with --previous", p.Serial)
	}
}

// follows reports why p cannot come after the policy before.
func follows(p policy.Policy, before draft) error {
	if before.envelope == nil {
		return failure.Usagef("--previous must be a signed policy, not YAML")
	}
	if p.Serial <= before.Serial {
		return fmt.Errorf("policy %d cannot follow policy %d: serials grow", p.Serial, before.Serial)
	}
	if digest := before.envelope.Digest(); p.Serial == before.Serial+1 && p.Previous != digest {
		return failure.Advise(fmt.Errorf("policy %d does not name policy %d as the one before", p.Serial, before.Serial),
			"set previous to %v", digest)
	}
	return nil
}

// sign adds the signature of the admin whose key is in the file.
func (a *app) sign(p *draft, file string, admins []policy.Admins) error {
	key, err := loadNameless(file, func(key attest.VerifierKey) (string, error) {
		owner, err := ownerOf(key, admins)
		if err != nil {
			return "", fmt.Errorf("%s: %w", file, err)
		}
		return owner.Name(), nil
	})
	if err != nil {
		return err
	}
	if p.envelope == nil {
		p.envelope, err = p.Seal(key)
		return err
	}
	if len(p.envelope.SignedBy([]attest.VerifierKey{key.VerifierKey})) > 0 {
		a.warn("%s has signed already", key.Name())
		return nil
	}
	return p.envelope.AddSignature(key)
}

// ownerOf finds an admin by the bare key, whatever it is called.
func ownerOf(key attest.VerifierKey, admins []policy.Admins) (attest.VerifierKey, error) {
	for _, group := range admins {
		for _, k := range group.Keys {
			if k.Fingerprint() == key.Fingerprint() {
				return k, nil
			}
		}
	}
	err := errors.New("the key is no admin's of this policy")
	if len(admins) == 1 { // only policy sign can lack the policy before
		return attest.VerifierKey{}, failure.Advise(err, "an admin of the policy before signs with --previous")
	}
	return attest.VerifierKey{}, failure.Advise(err, "give --key the key of an admin: %s", keyNames(admins[0].Keys))
}

// tellMissing says how far the policy is from being valid.
func (a *app) tellMissing(p draft, admins []policy.Admins) {
	whose := []string{"its own admins", "the admins before it"}
	complete := true
	for i, group := range admins {
		m := missingOf(group, p.envelope)
		if m.count > 0 {
			complete = false
			a.hint("policy %d needs %s from %s: %s", p.Serial, words.Count(m.count, "more signature"), whose[i], strings.Join(m.idle, ", "))
		}
	}
	if !complete {
		return
	}
	if p.Serial > 1 && len(admins) == 1 {
		a.hint("its own admins have signed policy %d; --previous tells whether those of the policy before have", p.Serial)
		return
	}
	a.hint("policy %d has the signatures that it needs; its digest is %v", p.Serial, p.envelope.Digest())
}

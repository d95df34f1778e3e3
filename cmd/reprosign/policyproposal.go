package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/setup/policyedit"
)

// proposalFlags are the flags of all commands that create the next policy.
type proposalFlags struct {
	current string // file with the policy in force; empty means that the coordinator is asked
	keys    []string
	out     string
	yes     bool
	output  string
}

func (a *app) proposalFlags(cmd *cobra.Command, p *proposalFlags) {
	f := cmd.Flags()
	f.StringVar(&p.current, "policy", "", "file with the signed policy in force (default: ask the coordinator)")
	f.StringArrayVar(&p.keys, "key", nil, "file with an admin's key; may be given several times")
	f.StringVar(&p.out, "out", "", "file for the result (default policy-SERIAL.json)")
	f.BoolVar(&p.yes, "yes", false, "sign without asking; without a terminal, the command never asks")
	outputFlag(cmd, &p.output, "text", "json")
	a.takes(cmd, append(connection, "trust")...)
}

// editDocument tells programs how far the next policy has come.
type editDocument struct {
	Schema string           `json:"schema"`
	Serial uint64           `json:"serial"`
	File   string           `json:"file"`
	State  policyedit.State `json:"state"`
}

// withProposal calls propose with the proposal that the flags describe, and prints its result.
func (a *app) withProposal(ctx context.Context, f proposalFlags, propose func(policyedit.Proposal) (policyedit.Result, error)) error {
	return a.withResult(f.output, func() (any, error) {
		p, err := a.proposal(ctx, f)
		if err != nil {
			return nil, err
		}
		r, err := propose(p)
		if err != nil {
			return nil, err
		}
		return a.reportProposed(p.Current, r), nil
	})
}

// proposal connects a proposal with the person, and with the policy in force.
func (a *app) proposal(ctx context.Context, f proposalFlags) (p policyedit.Proposal, err error) {
	p = policyedit.Proposal{
		Keys: f.keys, Out: f.out, SignedAlready: a.signedAlready,
		Review: func(before, after policy.Policy) { a.explainChanges(a.stdout, before, after) },
	}
	if a.interactive() && !f.yes {
		p.Confirm = func(ctx context.Context, serial uint64) (bool, error) {
			return confirm(ctx, fmt.Sprintf("Sign policy %d?", serial), "no")
		}
	}
	if f.current == "" || a.settings.NATS.URL != "" {
		p.Submit = func(ctx context.Context, file string) error { return a.submitPolicy(ctx, file, "text") }
	}
	if f.current != "" {
		p.Current, err = policyedit.ReadSigned(f.current, "--policy")
		return p, err
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return p, failure.Advise(err, "without a coordinator, name the policy in force with --policy")
	}
	defer conn.Close()
	p.Current, err = a.newestPolicy(ctx, conn)
	return p, err
}

// reportProposed says what to do next with the policy after the current one, and returns the
// result for programs.
func (a *app) reportProposed(current *policy.Version, r policyedit.Result) editDocument {
	switch {
	case r.Present != "":
		a.print("Nothing to do: policy %d has %s.", r.Serial, r.Present)
	case r.State == policyedit.Unsigned:
		state := "is not signed"
		if r.Unchanged {
			state = "has this change and is not signed"
		}
		a.hint("%s %s; an admin continues with reprosign policy edit %[1]s --out %[3]s --key KEY", r.File, state, r.Out)
	case r.State == policyedit.PartlySigned:
		for _, line := range missingSignatures(r.Draft, &policyedit.Draft{Policy: current.Policy}) {
			a.print("Policy %d needs %s.", r.Serial, line)
		}
		a.print("Send them %s. Each runs: reprosign policy edit %[1]s --key KEY", r.File)
	case r.State == policyedit.Signed:
		a.hint("%s has enough signatures; a publisher submits it with reprosign submit --policy %[1]s", r.File)
	case r.Unchanged:
		a.print("Policy %d is in force.", r.Serial)
	default:
		path := r.File
		if absolute, err := filepath.Abs(path); err == nil {
			path = absolute
		}
		a.hint("policy %d is in %s; keep it: it is the newest trust file, for example for reprosign trust export --trust", r.Serial, shellQuoted(path))
		if current.Insecure && !r.Insecure {
			a.hint("results stay marked as insecure for those who trust an earlier policy; distribute %s, and replace your own trust file with it", r.File)
		}
	}
	return editDocument{"reprosign/policy-edit/v1", r.Serial, r.File, r.State}
}

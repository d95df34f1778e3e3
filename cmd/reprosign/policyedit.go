package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/prompt"
	"github.com/reprosign/reprosign/internal/words"
)

// policyEdit is what the flags of policy edit say.
type policyEdit struct {
	changes  policyChanges
	previous string // file with the policy in force; empty means that the coordinator is asked
	keys     []string
	out      string
	yes      bool
}

func (a *app) policyEditCommand() *cobra.Command {
	var e policyEdit
	var output string
	cmd := &cobra.Command{
		Use:   "edit [FILE]",
		Short: "Change the policy: make the next one, sign it, and submit it when enough admins have signed",
		Long: `Make the next policy from the one in force, which comes from the coordinator or from --policy. Flags change it.
Without such flags, $EDITOR opens it. Serial, dates and the digest of the policy before are filled in.

The command shows every member that changes. Changes that permit more come first, marked LOOSER. Then it signs with the
keys of --key, and writes the result to a file. When enough admins have signed, it submits the policy. Otherwise it says
whose signatures are missing. Send them the file: with FILE the command shows what changes, adds a signature, and continues.

When operators come or go, more than half of them must agree from then on. A policy stays marked as insecure only as long
as its rules need it.`,
		Example: `  reprosign policy edit --add request.txt --key alice.pem
  reprosign policy edit policy-2.json --key bob.pem
  reprosign policy edit --remove-rebuilder gamma --policy policy.json --key alice.pem
  reprosign policy edit`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			return a.withResult(output, func() (any, error) {
				if len(args) == 1 {
					return a.continuePolicy(ctx, e, args[0])
				}
				return a.editPolicy(ctx, e)
			})
		}),
	}
	f := cmd.Flags()
	f.StringArrayVar(&e.changes.addFiles, "add", nil, "request of an operator who joins, as reprosign join writes it; may be given several times")
	f.StringArrayVar(&e.changes.replaceFiles, "replace-key", nil, "request with new keys of a rebuilder that is in the policy; may be given several times")
	f.StringArrayVar(&e.changes.removeRebuilders, "remove-rebuilder", nil, "name of a rebuilder that leaves; may be given several times")
	f.StringArrayVar(&e.changes.removeAdmins, "remove-admin", nil, "name of an admin who leaves; may be given several times")
	f.IntVar(&e.changes.threshold, "threshold", 0, "operators that must agree, in every suite (default more than half, when operators change)")
	a.signingFlags(cmd, &e)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// editDocument tells programs how far the next policy has come.
type editDocument struct {
	Schema string `json:"schema"`
	Serial uint64 `json:"serial"`
	File   string `json:"file"`
	State  string `json:"state"` // unsigned, partly-signed, signed or submitted
}

func edited(next draft, file, state string) *editDocument {
	return &editDocument{"reprosign/policy-edit/v1", next.Serial, file, state}
}

// editPolicy makes the next policy.
func (a *app) editPolicy(ctx context.Context, e policyEdit) (*editDocument, error) {
	current, err := a.policyInForce(ctx, e.previous)
	if err != nil {
		return nil, err
	}
	next := successor(current, attest.At(time.Now()))
	if e.changes.none() {
		if next, err = a.openEditor(ctx, next); err != nil {
			return nil, err
		}
	} else {
		if err := a.readRequests(&e.changes); err != nil {
			return nil, err
		}
		if err := e.changes.apply(&next); err != nil {
			return nil, err
		}
	}
	if err := next.Check(); err != nil {
		return nil, failure.Advise(fmt.Errorf("the changed policy is not valid: %w", err), "nothing was written; change something else too, or use $EDITOR by giving no flags")
	}
	return a.proposePolicy(ctx, e, current, next)
}

// proposePolicy goes on with a new policy that is valid. It replaces no file.
func (a *app) proposePolicy(ctx context.Context, e policyEdit, current *policy.Version, next policy.Policy) (*editDocument, error) {
	e.out = e.file(next.Serial)
	if _, err := os.Lstat(e.out); err == nil {
		return nil, failure.Advise(fmt.Errorf("%s exists already and is not replaced", e.out),
			"if it is of another change or installation, name a new file with --out FILE; to sign it, use reprosign policy edit %s", e.out)
	}
	return a.signAndSubmit(ctx, e, current, draft{Policy: next})
}

// continuePolicy goes on with a policy that other admins have signed.
func (a *app) continuePolicy(ctx context.Context, e policyEdit, file string) (*editDocument, error) {
	if !e.changes.none() {
		return nil, failure.Usagef("%s is signed, so it cannot be changed; leave the file out to make another policy", file)
	}
	next, err := readPolicy(file)
	if err != nil {
		return nil, err
	}
	current, err := a.policyInForce(ctx, e.previous)
	if err != nil {
		return nil, err
	}
	if next.envelope != nil && next.envelope.Digest() == current.Digest {
		a.print("Policy %d is in force.", current.Serial)
		return edited(next, file, "submitted"), nil
	}
	if err := follows(next.Policy, draft{current.Policy, current.Envelope}); err != nil {
		return nil, err
	}
	if e.out == "" {
		e.out = file
	}
	return a.signAndSubmit(ctx, e, current, next)
}

// policyInForce reads the policy from a file, or asks the coordinator for the newest one.
func (a *app) policyInForce(ctx context.Context, file string) (*policy.Version, error) {
	if file != "" {
		return readSigned(file, "--policy")
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return nil, failure.Advise(err, "without a coordinator, name the policy in force with --policy")
	}
	defer conn.Close()
	return a.newestPolicy(ctx, conn)
}

// signAndSubmit shows what changes, adds the admins' signatures, and submits the policy when there are enough.
func (a *app) signAndSubmit(ctx context.Context, e policyEdit, current *policy.Version, next draft) (*editDocument, error) {
	a.explainChanges(a.stdout, current.Policy, next.Policy)
	if len(e.keys) == 0 && next.envelope == nil {
		text, err := next.YAML()
		if err != nil {
			return nil, err
		}
		file := strings.TrimSuffix(e.out, ".json") + ".yaml"
		if err := a.writeOut(file, text, false); err != nil {
			return nil, err
		}
		a.hint("%s is not signed; an admin continues with reprosign policy edit %[1]s --out %s --key KEY", file, e.out)
		return edited(next, file, "unsigned"), nil
	}
	if len(e.keys) > 0 && a.interactive() && !e.yes {
		answer, err := prompt.Line(ctx, fmt.Sprintf("Sign policy %d? [no]", next.Serial))
		if err != nil {
			return nil, err
		}
		if answer != "yes" && answer != "y" {
			return nil, errors.New("not signed; nothing was written")
		}
	}
	admins := []policy.Admins{next.Admins, current.Admins}
	for _, file := range e.keys {
		if err := a.sign(&next, file, admins); err != nil {
			return nil, err
		}
	}
	data, err := next.envelope.Encode()
	if err != nil {
		return nil, err
	}
	if err := a.writeOut(e.out, append(data, '\n'), true); err != nil {
		return nil, err
	}
	if a.lacksSignatures(next, admins, e.out) {
		return edited(next, e.out, "partly-signed"), nil
	}
	if e.previous != "" && a.settings.NATS.URL == "" {
		a.hint("%s has enough signatures; a publisher submits it with reprosign submit --policy %[1]s", e.out)
		return edited(next, e.out, "signed"), nil
	}
	if err := a.submitPolicy(ctx, e.out, "text"); err != nil {
		return nil, err
	}
	where := e.out
	if absolute, err := filepath.Abs(where); err == nil {
		where = absolute
	}
	a.hint("policy %d is in %s; keep it: it is the newest trust file, for example for reprosign trust export --trust", next.Serial, shellQuoted(where))
	if current.Insecure && !next.Insecure {
		a.hint("results stay marked as insecure for those who trust an earlier policy; hand out %s, and put it in the place of your own trust file", e.out)
	}
	return edited(next, e.out, "submitted"), nil
}

// lacksSignatures says whose signatures are missing and what to send them.
func (a *app) lacksSignatures(next draft, admins []policy.Admins, file string) bool {
	lacks := false
	for i, whose := range []string{"the new admins", "the admins until now"} {
		m := missingOf(admins[i], next.envelope)
		if m.count > 0 {
			lacks = true
			a.print("Policy %d needs %s of %s: %s.", next.Serial, words.Count(m.count, "more signature"), whose, strings.Join(m.idle, ", "))
		}
	}
	if lacks {
		a.print("Send them %s. Each runs: reprosign policy edit %[1]s --key KEY", file)
	}
	return lacks
}

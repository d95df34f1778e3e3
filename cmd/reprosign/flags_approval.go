package main

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

func (a *app) adminClient() statement.Client {
	return statement.Client{
		Connect: a.connect, Newest: a.newestPolicy, Invocation: a.invocation(),
		Done: a.Donef, Note: a.Notef, Hint: a.Hintf, Warn: a.Warnf,
	}
}

// confirmingAdminClient is like [app.adminClient], but the client prompts for confirmation
// at a terminal unless yes is set.
func (a *app) confirmingAdminClient(yes bool) statement.Client {
	c := a.adminClient()
	c.Confirm = a.confirmFunc(yes)
	return c
}

// confirmFunc returns a function that asks the user a yes/no question at the terminal. It
// returns nil if yes is set or there is no terminal.
func (a *app) confirmFunc(yes bool) func(ctx context.Context, question string) (bool, error) {
	// The user must see the messages that precede the question.
	if yes || !a.interactive() || !console.IsTerminal(a.Stderr) {
		return nil
	}
	return func(ctx context.Context, question string) (bool, error) { return confirm(ctx, question, "no") }
}

// approvalFlags are the flags of commands that create an approval: a statement that several
// admins sign, for example to let an index list a package that was not rebuilt.
type approvalFlags struct {
	reason string
	keys   []string
	out    string
	force  bool
	output string
}

func (f *approvalFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.reason, "reason", "", "the reason, which is public")
	cmd.Flags().StringArrayVar(&f.keys, "key", nil, "file with an admin's key; may be given several times")
	cmd.Flags().StringVar(&f.out, "out", "", "file for the approval if signatures are still missing (default standard output)")
	cmd.Flags().BoolVar(&f.force, "force", false, "replace the file if it exists")
	console.OutputFlag(cmd, &f.output, "text", "json")
	daemon.Require(cmd, "key")
}

// approvalDocument is the JSON output for an accepted approval.
type approvalDocument struct {
	Schema   string              `json:"schema"`
	Approval attest.Digest       `json:"approval"`
	Kind     attest.ApprovalKind `json:"kind"`
	Digests  []attest.Digest     `json:"digests"` // of withdrawals or of files, depending on Kind
	Reason   string              `json:"reason"`
	Until    attest.Time         `json:"until,omitzero"`
	Suite    string              `json:"suite,omitzero"`    // only for an exemption by name
	Packages []string            `json:"packages,omitzero"` // only for an exemption by name
}

// saveOrReportApproval writes approval to f.out for the next admin if signatures are still
// missing. Otherwise the coordinator has accepted the approval. The function then calls
// explain, and prints the digest of the approval or the JSON output.
func (a *app) saveOrReportApproval(f approvalFlags, approval *statement.Approval, explain func()) error {
	if approval.Tally.Missing > 0 {
		data, err := approval.Envelope.Encode()
		if err != nil {
			return err
		}
		if err := a.writeOut(f.out, append(data, '\n'), f.force); err != nil {
			return err
		}
		a.hintMissingSignatures(approval, f.out)
		return nil
	}
	explain()
	digest := approval.Envelope.Digest()
	if f.output == "json" {
		d := approvalDocument{
			Schema: "reprosign/approval/v1", Approval: digest, Kind: approval.Kind, Digests: approval.Digests,
			Reason: words.Plain(approval.Reason), Until: approval.Until,
		}
		if x := approval.Names; x != nil {
			d.Suite = x.Suite
			d.Packages = x.Packages
		}
		return a.PrintJSON(d)
	}
	a.Printf("%v", digest)
	return nil
}

// hintMissingSignatures prints who must still sign the approval that was written to file,
// and how. file is empty for standard output.
func (a *app) hintMissingSignatures(approval *statement.Approval, file string) {
	a.Notef("nothing is %s yet: it needs %s", approval.Effect, approval.Tally)
	if file == "" {
		a.Hintf("save the output as a file, or repeat the command with --out FILE, and send the file to them; each runs `reprosign countersign FILE --key KEY`")
		return
	}
	a.Hintf("send them %s; each runs `reprosign countersign %s --key KEY`", shellPath(file), shellPath(filepath.Base(file)))
}

package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/approve"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

func (a *app) approveCommand() *cobra.Command {
	approver := approve.Approver{Dir: "."}
	var request approve.Request
	var yes bool
	var output string
	cmd := &cobra.Command{
		Use:   "approve (FILE | --tag NAME --commit COMMIT | APPROVAL [FILE]) --key KEY",
		Short: "Approve that a file or a Git tag is signed without a rebuild",
		Long: `Approve a file or a Git tag for signing, even though nobody rebuilds it. The policy says who may approve for a
suite, and how many approvals are needed. Once enough people have approved, reprosign sign gets the signature. The
approval, its reason and the approvers' names become public.

The first approver names the file or the tag, and passes --suite, --reason and --out. This writes an approval file.
Each further approver names that approval file and their own copy of the file to be signed; for a tag, they run the
command in their own clone. Their signature is added to the approval file. If they pass --suite or --commit, the
approval must match these values. Without these flags, reprosign countersign does the same.

The command shows what you are approving before it uses your key, and at a terminal it asks you to confirm. It
refuses a copy that differs from the approved file, a file that could be read as a Git object or a repository index,
and a tag that already exists with different content.

No network is required. The first approver needs a trust file, which identifies the installation. If a message bus
is configured and answers immediately, the command checks who may approve in the newest policy. Otherwise it uses
the policy in the trust file.`,
		Example: `  reprosign approve image.iso --suite stable --reason "monthly image" --key admin-1.pem --out a.json
  reprosign countersign a.json image.iso --key admin-2.pem
  reprosign approve --tag v1.2 --commit HEAD --suite stable --reason "release" --key admin-1.pem --out t.json
  reprosign countersign t.json --key admin-2.pem`,
		Args: cobra.MaximumNArgs(2),
	}
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		isFirstApprover, err := checkApproveFlags(cmd, args)
		if err != nil {
			return err
		}
		return a.withResult(output, func() (any, error) {
			// A further approver can sign without a trust file.
			if isFirstApprover || a.settings.Trust != "" {
				if approver.Policy, approver.Newest, err = a.knownPolicy(ctx, 3*time.Second); err != nil {
					return nil, err
				}
			}
			approver.Progress, approver.Confirm = a.showProgress(), a.confirmApproval(yes)
			var r *approve.Result
			if isFirstApprover {
				request.File = optionalArg(args, 0)
				r, err = approver.Begin(ctx, request)
			} else {
				r, err = approver.Join(ctx, args[0], approve.Copy{File: optionalArg(args, 1), Suite: request.Suite, Commit: request.Tag.Commit})
			}
			if err != nil {
				return nil, err
			}
			return a.reportApproved(r), nil
		})
	})
	f := cmd.Flags()
	f.StringVar(&request.Suite, "suite", "", "suite of the policy whose certificate signs")
	f.StringVar(&request.Reason, "reason", "", "the reason, which is public")
	durationFlag(cmd, &request.ValidFor, "valid-for", 7*24*time.Hour, "how long the approval can be used, at most 30d")
	f.StringVar(&request.Tag.Name, "tag", "", "name of the tag to approve")
	f.StringVar(&request.Tag.Commit, "commit", "", "commit of the tag, such as HEAD")
	f.StringVar(&request.Tag.Message, "message", "", "message of the tag (default its name)")
	f.StringVar(&request.Tag.Source, "source", "", "name of the tag's project (default the name that submit would use)")
	f.StringArrayVar(&approver.Keys, "key", nil, "file with the key of an admin or approver; may be given several times")
	f.StringVar(&approver.Out, "out", "", "file for the approval (default for later approvers: the approval file that they name)")
	f.BoolVar(&approver.Force, "force", false, "replace the file of --out if it exists")
	f.BoolVar(&yes, "yes", false, "sign without asking; without a terminal, the command never asks")
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	daemon.Require(cmd, "key")
	return cmd
}

// optionalArg returns args[i], or "" if there is no such argument.
func optionalArg(args []string, i int) string {
	if i < len(args) {
		return args[i]
	}
	return ""
}

// checkApproveFlags checks the command line, and reports whether the user acts as the first
// approver. The command has three forms:
//
//   - With --tag and no argument, the first approver of a tag creates an approval.
//   - With --reason and one argument, the first approver of that file creates an approval.
//   - Otherwise, a further approver signs the approval in the first argument.
func checkApproveFlags(cmd *cobra.Command, args []string) (isFirstApprover bool, err error) {
	given := cmd.Flags().Changed
	who := "a further approver"
	required := []string{}
	excluded := []string{"reason", "valid-for", "message", "source"}
	switch {
	// Both or neither of --tag and an argument were given.
	case given("tag") == (len(args) > 0):
		return false, failure.Usagef("name either a file, or an approval, or a tag with --tag")
	case given("tag"):
		isFirstApprover = true
		who = "the first approver of a tag"
		required = []string{"commit", "suite", "reason", "out"}
		excluded = nil
	case given("reason") && len(args) == 1:
		isFirstApprover = true
		who = "the first approver of a file"
		required = []string{"suite", "reason", "out"}
		excluded = []string{"commit", "message", "source"}
	}
	for _, name := range required {
		if cmd.Flags().Lookup(name).Value.String() == "" {
			return false, failure.Usagef("%s must pass --%s", who, name)
		}
	}
	for _, name := range excluded {
		if given(name) {
			return false, failure.Usagef("--%s is not for %s", name, who)
		}
	}
	return isFirstApprover, nil
}

// knownPolicy returns the newest policy and true if it can get that policy from a
// coordinator within timeout. Otherwise it returns the policy of the trust file and false.
// It returns an error only if the trust file is unusable.
//
// If a bus is configured, it sets the setting nats-patience to 0, and does not restore it.
func (a *app) knownPolicy(ctx context.Context, timeout time.Duration) (p *policy.Version, newest bool, err error) {
	trust, err := a.trust()
	if err != nil {
		return nil, false, err
	}
	chain, err := policy.Pin(trust.Policy)
	if err != nil {
		return nil, false, err
	}
	if a.settings.NATS.URL == "" {
		return chain.Newest(), false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// Do not retry an unreachable bus, because the command also works offline.
	a.settings.NATS.Patience = 0
	conn, err := a.connect(ctx)
	if err == nil {
		defer conn.Close()
		// For a moment after each new policy, the bus is reachable but no coordinator
		// responds.
		deadline, _ := ctx.Deadline()
		conn.RepeatUntil(deadline)
		p, err = policyedit.Newest(ctx, conn, trust.Policy)
	}
	if errors.Is(err, bus.ErrNotAdded) { // expected for a new admin, who signs the policy that adds them
		a.Notef("working offline, with policy %d of your trust file: the bus does not admit %s, which is normal until a policy adds it; "+
			"if its keys have worked before, see docs/operate/lost-key.md", chain.Newest().Serial, a.settings.Name)
		return chain.Newest(), false, nil
	}
	if err != nil {
		a.Notef("working offline, with policy %d of your trust file: %v", chain.Newest().Serial, err)
		a.Hintf("if a newer policy is in force, get a current trust file from another admin, and pass it with --trust")
		return chain.Newest(), false, nil
	}
	return p, true, nil
}

// confirmApproval returns a function that prints the lines that describe an approval.
// Unless yes is set or there is no terminal, the function then prompts for confirmation,
// and returns an error if the user declines.
func (a *app) confirmApproval(yes bool) func(context.Context, []string) error {
	return func(ctx context.Context, lines []string) error {
		for _, line := range lines {
			a.Printf("%s", line)
		}
		if yes || !a.interactive() {
			return nil
		}
		approved, err := confirm(ctx, "Approve this?", "no")
		if err == nil && !approved {
			err = errors.New("not approved; nothing was written")
		}
		return err
	}
}

// approveDocument is the JSON output of reprosign approve.
type approveDocument struct {
	Schema   string              `json:"schema"`
	Approval attest.Digest       `json:"approval"`
	File     string              `json:"file"` // path of the approval file
	Kind     attest.ApprovedKind `json:"kind"`
	Suite    string              `json:"suite"`
	Name     string              `json:"name"`
	SHA256   attest.Digest       `json:"sha256"`
	Until    attest.Time         `json:"until"`
	// Approvers lists who has signed, and Missing is the number of signatures that are
	// still required. Both are set only if the policy's approvers are known.
	Approvers []string `json:"approvers,omitzero"`
	Missing   *int     `json:"missing,omitzero"`
}

// reportApproved prints the state of the approval and the next step, and returns the JSON
// output.
func (a *app) reportApproved(r *approve.Result) approveDocument {
	doc := approveDocument{
		Schema: "reprosign/approve/v1", Approval: r.Envelope.Digest(), File: r.File,
		Kind: r.Kind, Suite: r.Suite, Name: r.Name, SHA256: r.SHA256, Until: r.Until,
	}
	file := shellPath(r.File)
	// The suggested commands take the approval and the approved file. For a tag they take
	// only the approval, and must run in a clone.
	arguments, where := file+" "+shellPath(r.Name), ""
	if r.Kind == attest.ApprovedTag {
		arguments, where = file, ", in a clone of "+r.Source
	}
	if r.Tally != nil {
		doc.Approvers, doc.Missing = r.Tally.Signed, &r.Tally.Missing
	}
	switch {
	// It is not known who may approve.
	case r.Tally == nil:
		a.Printf("%s has %s now. Only a policy with the suite's rule says how many it needs.", file, words.Count(len(r.Envelope.Signatures), "signature"))
		a.Printf("When it has enough%s: reprosign sign %s", where, arguments)
	case r.Tally.Missing > 0:
		a.Printf("%s is written. Nothing is signed yet: it needs %s.", file, r.Tally)
		a.Printf("Send it to them. Each runs%s: reprosign countersign %s --key KEY", where, arguments)
	default:
		a.Printf("%s has enough signatures. Next%s: reprosign sign %s", file, where, arguments)
	}
	return doc
}

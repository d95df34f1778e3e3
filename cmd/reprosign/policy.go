package main

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func (a *app) policyCommand() *cobra.Command {
	return group("policy", "Write, check, sign and show policies",
		a.policyNewCommand(), a.policyEditCommand(), a.policyCheckCommand(), a.policySignCommand(), a.policyShowCommand())
}

func (a *app) policyShowCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "show [FILE]",
		Short: "Print the current policy, or a policy file, as YAML or JSON",
		Long: `Print a policy in YAML, as admins write it, or in canonical JSON, which is what they sign.

Without FILE, the command asks the coordinator for the current policy, and verifies that it follows from your trust
file. If no bus is configured, it prints the policy of the trust file.

FILE is a signed policy or a trust file. Its signatures are not verified; use reprosign policy check for that.`,
		Example: `  reprosign policy show
  reprosign policy show policy.json -o json | sha256sum`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			p, err := a.policyToShow(ctx, args)
			if err != nil {
				return err
			}
			text, err := p.YAML()
			if output == "json" {
				text, err = p.Encode()
			}
			if err != nil {
				return err
			}
			_, err = a.Stdout.Write(text)
			return err
		}),
	}
	console.OutputFlag(cmd, &output, "yaml", "json")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

// policyToShow returns the policy in the file args[0]. Without arguments it returns the
// coordinator's newest policy, or the trust file's policy if no bus is configured.
func (a *app) policyToShow(ctx context.Context, args []string) (policy.Policy, error) {
	if len(args) > 0 {
		d, err := policyedit.Read(args[0])
		return d.Policy, err
	}
	if a.settings.NATS.URL == "" && a.settings.Trust != "" {
		a.Notef("no bus is configured, so this is the policy of your trust file; the admins may have a newer one")
		d, err := policyedit.Read(a.settings.Trust)
		return d.Policy, err
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return policy.Policy{}, failure.Advise(err, "without a coordinator, name a file: `reprosign policy show %s`", shellPath(cmp.Or(a.settings.Trust, "FILE")))
	}
	defer conn.Close()
	newest, err := a.newestPolicy(ctx, conn)
	if err != nil {
		return policy.Policy{}, err
	}
	return newest.Policy, nil
}

// newestPolicy fetches the coordinator's newest policy, and verifies that a chain of signed
// policies links it to the policy in the user's trust file.
func (a *app) newestPolicy(ctx context.Context, conn *bus.Conn) (*policy.Version, error) {
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	newest, err := policyedit.Newest(ctx, conn, trust.Policy)
	if err != nil {
		return nil, err
	}
	a.downloaded.Store(&newest.Policy)
	return newest, nil
}

func (a *app) policyNewCommand() *cobra.Command {
	var t policyedit.Template
	cmd := &cobra.Command{
		Use:   "new",
		Short: "Print a policy with comments to start from",
		Long: `Print a policy in YAML with comments, to be edited and then signed. The keys that you pass are filled in. Pass
them as reprosign keygen prints them: a verifier key, then a comma and the nkey. For everything else there is a
placeholder in capital letters. reprosign policy check refuses a policy that still has placeholders.`,
		Example: `  reprosign policy new --admin "$ADMIN_1" --admin "$ADMIN_2" --log "$LOG" \
    --coordinator "$COORDINATOR,$COORDINATOR_NATS" --signer "$SIGNER,$SIGNER_NATS" \
    --publisher "$PUBLISHER,$PUBLISHER_NATS" --rebuilder "$GAMMA,$GAMMA_NATS" --rebuilder "$DELTA,$DELTA_NATS" \
    --suite stable --kind deb --backend debian --certificate "$FINGERPRINT" >policy.yaml`,
		Args: cobra.NoArgs,
		RunE: a.runE(func(context.Context, []string) error {
			text, err := t.YAML(attest.At(time.Now()))
			if err != nil {
				return err
			}
			_, err = a.Stdout.Write(text)
			return err
		}),
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&t.Admins, "admin", nil, "verifier key of an admin; may be given several times")
	flags.StringVar(&t.Log, "log", "", "verifier key of the log, named by its origin")
	flags.StringVar(&t.LogOperator, "log-operator", "", "operator of the log; required with --witness")
	flags.StringArrayVar(&t.Witnesses, "witness", nil, "verifier key and operator of a witness; may be given several times")
	flags.IntVar(&t.WitnessQuorum, "witness-quorum", 0, "witnesses that must cosign (default more than half)")
	flags.StringArrayVar(&t.Coordinators, "coordinator", nil, "verifier key and nkey of a coordinator; may be given several times")
	flags.StringArrayVar(&t.Signers, "signer", nil, "verifier key and nkey of a signer; may be given several times")
	flags.StringArrayVar(&t.Publishers, "publisher", nil, "verifier key and nkey of a publisher; may be given several times")
	flags.StringArrayVar(&t.Rebuilders, "rebuilder", nil, "verifier key and nkey of a rebuilder; may be given several times")
	flags.StringVar(&t.Suite, "suite", "stable", "name of the suite")
	flags.StringVar(&t.Architecture, "arch", "amd64", "architecture that the rebuilders build")
	flags.IntVar(&t.Threshold, "threshold", 0, "operators that must agree (default more than half)")
	flags.StringSliceVar(&t.Backends, "backend", []string{"debian"}, "back-ends allowed")
	flags.StringSliceVar(&t.Kinds, "kind", []string{"deb"}, "artifact kinds to sign")
	flags.StringVar(&t.Certificate, "certificate", "", "fingerprint of the OpenPGP signing key")
	flags.BoolVar(&t.Insecure, "insecure", false, "allow a single operator or admin; all results are marked as insecure")
	return cmd
}

func (a *app) policyCheckCommand() *cobra.Command {
	var previous, output string
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check a policy and explain what it means",
		Long: `Check a policy, in YAML or signed, and explain in sentences what it means. For a signed policy, the command also
verifies the signatures of the policy's own admins, and with --previous the signatures of the previous policy's admins.

With --previous the command also shows every field that changes. Changes that permit more come first, marked LOOSER.

A policy in YAML is refused if it has an architecture, a back-end or a kind of artifact that nothing can match. Settings
that are valid but unwise are shown as warnings. They do not change the exit status.`,
		Example: `  reprosign policy check policy.yaml
  reprosign policy check policy-2.json --previous policy-1.json`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(_ context.Context, args []string) error {
			c, err := policyedit.Check(args[0], previous, backend.Names(), attest.At(time.Now()))
			if err != nil {
				return err
			}
			if c.Unusable != nil {
				a.Warnf("%v", c.Unusable)
			}
			if output == "json" {
				return errors.Join(a.PrintJSON(checkDocumentOf(c)), c.Err())
			}
			return a.printCheck(c)
		}),
	}
	cmd.Flags().StringVar(&previous, "previous", "", "file with the previous signed policy")
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}

// policyCheckDocument is the JSON output of reprosign policy check. It does not repeat the
// policy's content, which reprosign policy show -o json prints.
type policyCheckDocument struct {
	Schema   string              `json:"schema"`
	Serial   uint64              `json:"serial"`
	Digest   attest.Digest       `json:"digest,omitzero"` // only for a signed policy
	Format   uint64              `json:"format"`
	Issued   attest.Time         `json:"issued"`
	Expires  attest.Time         `json:"expires"`
	Signed   []string            `json:"signed"`  // the policy's own admins who have signed
	Missing  int                 `json:"missing"` // signatures still needed from its own admins
	Warnings []string            `json:"warnings"`
	Changes  []policydiff.Change `json:"changes,omitzero"` // with --previous
	Error    string              `json:"error,omitzero"`
}

func checkDocumentOf(c policyedit.Checked) policyCheckDocument {
	doc := policyCheckDocument{
		Schema: "reprosign/policy-check/v1", Serial: c.Serial, Format: c.Format(), Issued: c.Issued, Expires: c.Expires,
		Signed: append([]string{}, c.Tally.Signed...), Missing: c.Tally.Missing, Warnings: append([]string{}, c.Warnings...),
	}
	if c.Before != nil {
		doc.Changes = policydiff.Compare(&c.Before.Policy, &c.Policy)
	}
	if c.Envelope != nil {
		doc.Digest = c.Envelope.Digest()
	}
	if err := c.Err(); err != nil {
		doc.Error = words.Plain(err.Error())
	}
	return doc
}

// printCheck explains a policy and its signatures, and returns the error that the check found.
func (a *app) printCheck(checked policyedit.Checked) error {
	if checked.BadPrevious != nil {
		return checked.BadPrevious
	}
	explainPolicy(a.Stdout, checked.Policy)
	if checked.Before != nil {
		// List every field, including the serial and the dates.
		a.explainChanges(a.Stdout, checked.Before.Policy, checked.Policy, true)
	} else {
		a.hintPrevious(checked.Policy, "--previous")
	}
	for _, w := range checked.Warnings {
		a.Warnf("%s", w)
	}
	if checked.Envelope == nil {
		a.Hintf("the policy is not signed; use reprosign policy sign")
		return nil
	}
	a.Printf("Signed by %s.", cmp.Or(strings.Join(checked.Tally.Signed, ", "), "none of its admins"))
	// Stop if the signatures are not enough, or, with a nil error, if there is no previous
	// policy to report on.
	if checked.Unverified != nil || checked.Before == nil {
		return checked.Unverified
	}
	a.Printf("Follows policy %d, whose admins have signed it too.", checked.Before.Serial)
	if checked.Policy.Previous == checked.Before.Envelope.Digest() { // a direct successor may skip serials, as after a restore
		return nil
	}
	if first, last := checked.Before.Serial+1, checked.Serial-1; first == last {
		a.Printf("Policy %d is between them and is not shown.", first)
	} else if first < last {
		a.Printf("Policies %d to %d are between them and are not shown.", first, last)
	}
	return nil
}

func (a *app) policySignCommand() *cobra.Command {
	s := policySigning{previousFlag: "--previous"}
	var yes bool
	cmd := &cobra.Command{
		Use:   "sign FILE --key KEY…",
		Short: "Sign a policy as an admin",
		Long: `Sign a policy as an admin. FILE is a policy in YAML, or one that other admins have signed already. The result has
one more signature for each key. The command prints how many signatures are still missing.

A policy needs signatures from enough of its own admins, and from enough admins of the previous policy. Name that
policy with --previous. The command then shows what changes, on standard error. Without --previous it
explains the whole policy there. It asks before it signs a policy that may permit more than the previous one.`,
		Example: `  reprosign policy sign policy.yaml --key admin-1.pem --out policy.json
  reprosign policy sign policy.json --key admin-2.pem --previous policy-1.json --out policy-2.json`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			s.confirm = a.confirmPolicy(yes).OnlyIfLooser()
			return a.signPolicy(ctx, args[0], s)
		}),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, signPolicyYesHelp)
	cmd.Flags().StringArrayVar(&s.keys, "key", nil, "file with an admin's key; may be given several times")
	cmd.Flags().StringVar(&s.previous, "previous", "", "file with the previous signed policy")
	cmd.Flags().StringVar(&s.out, "out", "", "file for the signed policy (default standard output)")
	cmd.Flags().BoolVar(&s.force, "force", false, "replace the file if it exists")
	dryRunFlag(cmd, &s.dryRun)
	daemon.Require(cmd, "key")
	return cmd
}

// policySigning holds the options for signing a policy offline, without a coordinator or a
// trust file. keys, previous and out are the paths of the admins' keys, of the previous
// policy and of the result.
type policySigning struct {
	keys          []string
	previous, out string
	previousFlag  string // flag that names the previous policy, for hints
	force, dryRun bool
	confirm       policyedit.Confirm // nil to sign without a prompt
}

// signPolicy explains the policy in file, signs it with options.keys, and writes the result
// to options.out, or to standard output if that is empty. It does not submit the policy. A
// dry run ends after the keys are loaded.
func (a *app) signPolicy(ctx context.Context, file string, options policySigning) error {
	checked, err := policyedit.Check(file, options.previous, backend.Names(), attest.At(time.Now()))
	if err != nil {
		return err
	}
	if checked.BadPrevious != nil {
		return checked.BadPrevious
	}
	// Explain the policy on standard error, because the signed policy may go to standard
	// output.
	var before *policy.Policy
	if checked.Before != nil {
		before = &checked.Before.Policy
		// A dry run lists every field, including the serial and the dates.
		a.explainChanges(a.Stderr, *before, checked.Policy, options.dryRun)
	} else {
		explainPolicy(a.Stderr, checked.Policy)
		a.hintPrevious(checked.Policy, options.previousFlag)
	}
	// checked.Keys reports the retired keys that the policy brings back.
	for _, warning := range checked.Keys.Warnings {
		a.Warnf("%s", warning)
	}
	if checked.Keys.Refusal != nil {
		return checked.Keys.Refusal
	}
	adminKeys, err := checked.LoadKeys(options.keys, checked.Before, a.Notef)
	if err != nil {
		return err
	}
	if options.dryRun {
		a.noteDryRun()
		return nil
	}
	if err := options.confirm.Ask(ctx, before, checked.Draft, adminKeys); err != nil {
		return err
	}
	if err := checked.Sign(adminKeys, a.warnSignedAlready); err != nil {
		return err
	}
	content, err := checked.Content()
	if err != nil {
		return err
	}
	if err := a.writeOut(options.out, content, options.force); err != nil {
		return err
	}
	a.hintSignatures(checked.Draft, checked.Before, options.previousFlag)
	return nil
}

// hintSignatures prints which signatures draft still needs. before is the previous policy,
// and may be nil.
func (a *app) hintSignatures(draft policyedit.Draft, before *policyedit.Draft, previousFlag string) {
	missing := missingSignatures(draft, before)
	for _, line := range missing {
		a.Notef("policy %d needs %s", draft.Serial, line)
	}
	switch {
	case missing != nil:
		a.Hintf("send them the signed policy; each runs `reprosign countersign FILE --key KEY`")
	case draft.Serial > 1 && before == nil:
		a.Hintf("policy %d is signed by its own admins; pass %s to check the admins of the previous policy too", draft.Serial, previousFlag)
	default:
		a.Donef("policy %d has the signatures that it needs; its digest is %v", draft.Serial, draft.Envelope.Digest())
	}
}

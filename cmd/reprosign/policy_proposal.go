package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// proposalFlags are the flags of the commands that propose the next policy, such as policy
// edit and suite add. A [policyedit.Proposal] derives that policy from the policy in force,
// has the admin review and sign it, and writes it to a file. Once enough admins have
// signed, the file can be submitted.
type proposalFlags struct {
	current string // file with the policy in force; if empty, it is fetched from the coordinator
	keys    []string
	out     string
	yes     bool
	dryRun  bool
	output  string

	ownKey    bool             // if keys is empty, sign with the key from [app.ownAdminKeys]
	continued bool             // the next policy is in a file already
	theft     policyedit.Theft // the keys that the change declares stolen

	mayRemove func(fingerprint string) bool // whether a signing key may be removed without a keyring package; may be nil
}

const signPolicyYesHelp = "sign without asking; without a terminal, a looser policy requires this"

func (a *app) defineProposalFlags(cmd *cobra.Command, p *proposalFlags) {
	f := cmd.Flags()
	f.StringVar(&p.current, "policy", "", "file with the signed policy in force (default: ask the coordinator)")
	f.StringArrayVar(&p.keys, "key", nil, "file with an admin's key; may be given several times")
	f.StringVar(&p.out, "out", "", "file for the result (default policy-SERIAL.json)")
	f.BoolVar(&p.yes, "yes", false, signPolicyYesHelp)
	dryRunFlag(cmd, &p.dryRun)
	console.OutputFlag(cmd, &p.output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
}

// dryRunFlag defines --dry-run for a command that signs or submits a policy.
func dryRunFlag(cmd *cobra.Command, to *bool) {
	cmd.Flags().BoolVar(to, "dry-run", false, "show every field that would change and whose key would be used, and change nothing")
}

func (a *app) noteDryRun() { a.Notef("dry run: nothing was created, signed or submitted") }

// editDocument is the JSON output that reports the state of the next policy.
type editDocument struct {
	Schema string           `json:"schema"`
	Serial uint64           `json:"serial"`
	File   string           `json:"file"`
	State  policyedit.State `json:"state"`
}

const schemaPolicyEdit = "reprosign/policy-edit/v1"

// reportDryRun prints how next would change the current policy, and returns the JSON
// output.
func (a *app) reportDryRun(current, next *policy.Version) editDocument {
	a.explainChanges(a.Stdout, current.Policy, next.Policy, true)
	a.noteDryRun()
	return editDocument{Schema: schemaPolicyEdit, Serial: next.Serial, State: policyedit.Shown}
}

// withProposal calls propose with the proposal that the flags describe, and prints its result.
func (a *app) withProposal(ctx context.Context, f proposalFlags, propose func(policyedit.Proposal) (policyedit.Result, error)) error {
	return a.withResult(f.output, func() (any, error) {
		p, err := a.loadProposal(ctx, f)
		if err != nil {
			return nil, err
		}
		r, err := propose(p)
		if err != nil {
			return nil, err
		}
		return a.reportProposed(f, p, r), nil
	})
}

// loadProposal returns a complete proposal for the flags f. It reads the policy in force
// from --policy, or fetches it from the coordinator. Before fetching, it may replace
// a.settings; see [app.adoptSettings]. The proposal must not be used if there is an error.
func (a *app) loadProposal(ctx context.Context, f proposalFlags) (p policyedit.Proposal, err error) {
	p = a.newProposal(f)
	if f.current != "" {
		err = p.ReadCurrent(f.current, "--policy")
	} else {
		err = a.adoptSettings(f.keys)
		if err == nil {
			err = p.AskCoordinator(ctx, a.policyLookup(f))
		}
	}
	if err == nil && f.ownKey && p.Keys == nil {
		p.Keys = a.ownAdminKeys(p.Current)
	}
	p.Submit = a.policySubmitter(f)
	if f.current == "" { // --policy may name a policy of another installation
		a.reviewForOwnTrust(&p)
	}
	// Only a publisher may read the indexes. Otherwise the check waits until the submission.
	if f.current == "" && p.Submit != nil {
		client := a.adminClient()
		client.MayRemove = f.mayRemove
		p.Vet = func(ctx context.Context, before, after *policy.Policy) error {
			return client.CheckKeyRemovals(ctx, before, after, a.settings.Name)
		}
	}
	return p, err
}

// newProposal returns a proposal whose callbacks print to the console and prompt the user.
// It has neither the policy in force nor a Submit function.
func (a *app) newProposal(f proposalFlags) policyedit.Proposal {
	return policyedit.Proposal{
		Keys: f.keys, Out: f.out, DryRun: f.dryRun, Note: a.Notef, Warn: a.Warnf, SignedAlready: a.warnSignedAlready, Confirm: a.confirmPolicy(f.yes),
		Review: func(before, after policy.Policy) {
			a.explainChanges(a.Stdout, before, after, f.dryRun)
			a.warnOwnRemoval(before, after)
		},
	}
}

// warnOwnRemoval warns if the change from before to after removes the publisher whose
// identity this admin uses to connect to the bus.
func (a *app) warnOwnRemoval(before, after policy.Policy) {
	if a.settings.Role != string(bus.RolePublisher) {
		return
	}
	isOwn := func(p policy.Publisher) bool { return p.Key.Name() == a.settings.Name }
	if slices.ContainsFunc(before.Publishers, isOwn) && !slices.ContainsFunc(after.Publishers, isOwn) {
		a.Warnf("policy %d removes publisher %s, as which you connect; another publisher must submit your later policies (docs/operate/lost-key.md#your-own-publisher-was-removed)",
			after.Serial, a.settings.Name)
	}
}

// confirmPolicy returns a function that asks the user whether to sign a policy, or nil if
// yes is set. Without a terminal, the function agrees unless the policy may be looser.
func (a *app) confirmPolicy(yes bool) policyedit.Confirm {
	if yes {
		return nil
	}
	return func(ctx context.Context, serial uint64, mayLoosen bool) (bool, error) {
		if a.interactive() {
			return confirm(ctx, fmt.Sprintf("Sign policy %d?", serial), "no")
		}
		if mayLoosen {
			return false, failure.Advise(failure.Usagef("policy %d is not signed: it may permit more than before, and there is no terminal to ask for confirmation", serial),
				"if you agree with what is shown above, repeat the command with --yes")
		}
		return true, nil
	}
}

// policySubmitter returns a function that submits the policy in a file. It returns nil
// unless a bus is configured and the user's role is publisher, because the bus lets only
// publishers submit.
func (a *app) policySubmitter(f proposalFlags) func(context.Context, string) error {
	if a.settings.NATS.URL == "" || a.settings.Role != string(bus.RolePublisher) {
		return nil
	}
	client := a.adminClient()
	client.MayRemove = f.mayRemove
	client.Warn = func(string, ...any) {} // The proposal has shown the same warnings.
	return func(ctx context.Context, file string) error {
		p, policies, err := a.sendPolicy(ctx, client, file)
		if errors.Is(err, bus.ErrNotAdded) {
			return failure.Advise(err, "%s has enough signatures; you can send it to another publisher, who runs `reprosign policy edit %s`",
				shellPath(file), shellPath(filepath.Base(file)))
		}
		if err != nil {
			return err
		}
		a.reportAccepted(p)
		a.advanceTrust(policies)
		return nil
	}
}

// ownAdminKeys returns the path of the admin key that reprosign init or join stored in the
// directory of the settings file. It returns nil unless there is exactly one such key, the
// user can read it, and it belongs to an admin of current.
func (a *app) ownAdminKeys(current *policy.Version) []string {
	settings, _ := a.configFile() // loadSettings has already reported any error
	file := setup.KeyOfSettings(settings)
	if _, err := policyedit.LoadKeyOf(file, current.Admins.Keys); settings == "" || err != nil {
		return nil
	}
	return []string{file}
}

// adoptSettings loads the settings of the directory in which reprosign init or join created
// keys[0]. A command line that one admin sends to the others then works on their machines
// without changes. It does nothing if there is no such directory, or if the user has
// configured a bus or passed --config.
func (a *app) adoptSettings(keys []string) error {
	if a.settings.NATS.URL != "" || a.config != "" || len(keys) == 0 {
		return nil
	}
	a.config = setup.SettingsOfKey(keys[0])
	if a.config == "" {
		return nil
	}
	return a.loadSettings()
}

// policyLookup returns the options for fetching the policy in force with the user's
// settings.
func (a *app) policyLookup(f proposalFlags) policyedit.Lookup {
	return policyedit.Lookup{
		Connect: a.connect, Newest: a.newestPolicy,
		Party: bus.Identity{Role: bus.Role(a.settings.Role), Name: a.settings.Name}, TrustFile: a.settings.Trust,
		IsContinued: f.continued, Theft: f.theft,
	}
}

// reportProposed prints the state of the proposed policy in result, and the next steps. It
// returns the JSON output.
func (a *app) reportProposed(f proposalFlags, proposal policyedit.Proposal, result policyedit.Result) editDocument {
	file := shellPath(result.File)
	// result.Present is set if the policy in force already has the requested change.
	if result.Present == "" {
		a.warnDismissedSigners(proposal.Current.Policy, result.Policy)
	}
	switch {
	case result.Present != "":
		a.Printf("Nothing to do: policy %d has %s.", result.Serial, result.Present)
	// A dry run.
	case result.State == policyedit.Shown:
		if len(proposal.Keys) == 0 {
			a.Hintf("no key would sign; name one with --key %s", a.adminKeyArg(f))
		}
		a.noteDryRun()
	case result.State == policyedit.Unsigned:
		state := "is not signed"
		if result.Unchanged {
			state = "has this change and is not signed"
		}
		a.Warnf("nothing has changed yet: no admin has signed policy %d, so policy %d stays in force", result.Serial, proposal.Current.Serial)
		a.Hintf("%s %s; an admin continues with %s --out %s --key %s", file, state, a.continueCommand(f, result.File), shellPath(result.Out), a.adminKeyArg(f))
	case result.State == policyedit.PartlySigned:
		for _, line := range missingSignatures(result.Draft, &policyedit.Draft{Policy: proposal.Current.Policy}) {
			a.Printf("Policy %d needs %s.", result.Serial, line)
		}
		a.Printf("Send them %s. Each runs: reprosign countersign %s --key KEY", file, shellPath(filepath.Base(result.File)))
		a.Printf("KEY is the file with that admin's key: private/admin/NAME.pem in the directory of reprosign init or join.")
		if proposal.Submit != nil {
			a.Printf("When you have the file back with their signatures, submit it:")
			a.Printf("  %s", a.continueCommand(f, result.File))
		}
	// The policy has enough signatures, but was not submitted.
	case result.State == policyedit.Signed:
		a.Hintf("%s has enough signatures; only a publisher can submit it, so send it to a publisher, who runs `reprosign policy edit %s`", file, shellPath(filepath.Base(result.File)))
	// In the last two cases the coordinator has accepted the policy: before this run if
	// result.Unchanged is set, and otherwise just now.
	case result.Unchanged:
		a.Printf("Policy %d is in force.", result.Serial)
	default:
		a.Hintf("policy %d is in %s; write the new trust files for your users with %s trust export --dir trust", result.Serial, file, a.commandPrefix())
		a.hintOutdatedTrust(proposal.Current.Policy, result.Policy)
		a.hintConsequences(f, proposal.Current.Policy, result)
	}
	return editDocument{schemaPolicyEdit, result.Serial, result.File, result.State}
}

// warnDismissedSigners warns about each signer that the new policy removes, or whose key it
// declares stolen. Such a signer still has its credentials for the HSM.
func (a *app) warnDismissedSigners(before, after policy.Policy) {
	for _, name := range policyedit.DismissedSigners(before, after) {
		a.Warnf("the machine of signer %s keeps its passphrase or PIN for the HSM, and can still sign with it, whatever the policy says", name)
		a.Hintf("change that secret; for a NetHSM, run reprosign hsm setup --new-signer-passphrase on a signer that stays")
	}
}

// hintConsequences prints the follow-up steps that are necessary now that the policy in r
// is in force. before is the policy that it has replaced.
func (a *app) hintConsequences(f proposalFlags, before policy.Policy, r policyedit.Result) {
	if policyedit.PartiesDiffer(before, r.Policy) {
		a.noteSeparateBus()
	}
	if policyedit.IndexKeysDiffer(before, r.Policy) {
		a.Hintf("the certificates of an index have changed; run reprosign publish, or your hook, once for each repository")
	} else if slices.ContainsFunc(before.Suites, func(s policy.Suite) bool { return len(s.Indexes) > 0 }) {
		a.Notef("machines with reprosign-verify get this policy when you next publish each repository")
	}
	// Collect the keys that this policy newly declares stolen, and the earliest log entry
	// from which one of them no longer counts.
	var restsOnFlags strings.Builder
	since := int64(math.MaxInt64)
	for _, s := range r.Stolen {
		if _, alreadyDeclared := before.StolenAt(s.Key, s.Since); !alreadyDeclared {
			restsOnFlags.WriteString(" --rests-on " + shellPath(s.Key.String()))
			since = min(since, s.Since)
		}
	}
	if restsOnFlags.Len() == 0 {
		return
	}
	a.Hintf("to see what depends on the stolen key: %s list%s --since %d", a.commandPrefix(), restsOnFlags.String(), since)
	a.Hintf("to keep a release that you know to be good, have it rebuilt with submit --again")
	a.Hintf("an affected release has the state stolen until other keys confirm it, or you withdraw it: %s withdraw RELEASE --reason 'stolen key' --as admin --key %s", a.commandPrefix(), a.adminKeyArg(f))
	a.Hintf("then remove its files from each repository, as with publish --remove; to have the package signed again, submit it with a higher version")
	a.Hintf("every other publisher must replace its trust file (the setting trust) with trust/trust.json; until then reprosign verify accepts affected releases")
}

// invocation returns an Invocation that builds command lines with the current --config.
func (a *app) invocation() words.Invocation {
	return words.Invocation{Config: pathArgument(a.config)}
}

// commandPrefix returns the start of a reprosign command line that the user should run on
// this machine.
func (a *app) commandPrefix() string { return a.invocation().Here() }

// continueCommand returns the policy edit command line that continues with the policy in
// file on this machine.
func (a *app) continueCommand(f proposalFlags, file string) string {
	command := a.commandPrefix() + " policy edit " + shellPath(file)
	if f.current != "" {
		command += " --policy " + shellPath(f.current)
	}
	a.settingFlags.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed {
			command += " " + words.Shell("--"+flag.Name+"="+flag.Value.String())
		}
	})
	return command
}

// adminKeyArg returns the path of the user's admin key, quoted for a command line, or the
// placeholder KEY if it is unknown.
func (a *app) adminKeyArg(f proposalFlags) string {
	if len(f.keys) > 0 {
		return shellPath(f.keys[0])
	}
	if settings, _ := a.configFile(); settings != "" {
		return shellPath(cmp.Or(setup.KeyOfSettings(settings), "KEY"))
	}
	return "KEY"
}

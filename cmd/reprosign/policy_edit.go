package main

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
)

// editFlags holds the flags of policy edit that describe changes. If the user gives none of
// them, and no file, the command opens the policy in an editor.
type editFlags struct {
	renew     bool
	operators policyedit.Operators // parties of all roles, their thresholds, and timing rules
	theft     policyedit.Theft
	since     string         // unparsed value of --since
	rotation  setup.Rotation // --add-certificate, --beside and --remove-certificate
	git       gitFlags
	approvals policyedit.Approvals
	services  setup.DebianServices
	derived   policyedit.Derived // --relations, --keep-exempted, --exempt-names and --rpm-headers
	confirmed policyedit.Confirmation
}

// isZero reports whether the flags request neither a change nor a renewal.
func (e editFlags) isZero() bool {
	return !e.renew && e.operators.IsZero() && e.theft.Keys == nil && e.rotation.IsZero() && e.git.IsZero() && e.approvals.IsZero() && e.services.IsZero() &&
		e.derived.IsZero() && e.confirmed.Required == nil
}

// revokes reports whether the flags declare a key stolen, or remove a signing key.
func (e editFlags) revokes() bool { return e.theft.Keys != nil || e.rotation.Remove != nil }

// applySuiteFlag copies the value of --suite, which is parsed into e.git.Suite, to the
// other changes that use it. It returns a usage error if --suite or --index is given
// without a change that uses it.
func (e *editFlags) applySuiteFlag() error {
	e.approvals.Suite, e.derived.Suite = e.git.Suite, e.git.Suite
	e.confirmed.Suite = e.git.Suite
	// --suite was given, but none of the changes that use it.
	if e.git.Suite != "" && e.git.IsZero() && e.approvals.IsZero() && e.derived.IsZero() && e.confirmed.Required == nil {
		return failure.Usagef("--suite is only for the flags that change tag keys, images, the Debian release, rules for approvals, indexes, rpm headers and confirmed builds")
	}
	if e.derived.Index != "" && !e.derived.ChangesIndexes() {
		return failure.Usagef("--index is only for --relations, --keep-exempted and --exempt-names")
	}
	return nil
}

// onOffParser returns a flag parser that accepts "on" or "off", and stores the value in
// *to.
func onOffParser(to **bool) func(string) error {
	return func(value string) error {
		if value != "on" && value != "off" {
			return errors.New("must be on or off")
		}
		*to = new(value == "on")
		return nil
	}
}

// secondsParser returns a flag parser that accepts a duration in whole seconds, and stores
// it in *to.
func secondsParser(to **policy.Seconds) func(string) error {
	return func(value string) error {
		d, err := policy.ParseDuration(value)
		if err == nil && d%time.Second != 0 {
			return errors.New("must be whole seconds")
		}
		*to = new(policy.Seconds(d / time.Second))
		return err
	}
}

// parseSince parses --since into e.theft.Since. It returns a usage error unless --stolen
// and --since are given together or not at all.
func (e *editFlags) parseSince() (err error) {
	if (e.since == "") != (e.theft.Keys == nil) {
		return failure.Usagef("--stolen NAME and --since ENTRY must be used together")
	}
	e.theft.Since, err = strconv.ParseInt(cmp.Or(e.since, "0"), 10, 64)
	if err != nil || e.theft.Since < 0 {
		return failure.Usagef("--since is %q, must be the number of an entry of the log, counted from 0", e.since)
	}
	return nil
}

const policyEditHelp = `Change the policy, the signed file that says who may do what. The command takes the current policy from the
coordinator or from --policy, and applies the changes in your flags. If no flag names a change, it opens the policy
in $EDITOR.

The serial number, the dates and the digest of the previous policy are filled in for you. Every new policy is valid
for a year from now. The keys of rebuilders are extended with it, unless they were set to expire before the policy.
--renew works even after the policy has expired. It also turns on --relations and --settle-from-quorum where they have
never been on, but asks at the terminal before that raises the policy's format.

The command shows what changes. Changes that permit more come first, marked LOOSER. Without a terminal they require
--yes, except together with --stolen or --remove-certificate. --dry-run also lists the serial, digest and dates
that change with every policy.

The command signs with the keys in --key, and writes the result to a
file. If enough admins have signed, it submits the policy. Otherwise it says whose signatures are missing. Send the
file to these admins. Each of them runs reprosign countersign, or this command, with that FILE to see the changes and
add a signature. If no configuration is found, the command uses the configuration in the directory where reprosign
init or reprosign join created the key.

When operators or witnesses are added or removed, more than half of them must agree from then on. A policy stays marked as
insecure only as long as its rules require it. A new publisher may request every source and index of all suites.

With two operators and two admins, --admin-threshold 2 removes the mark insecure. If either admin then loses their
key, the policy cannot be renewed, so add a third admin soon.

--confirmed-builds on signs a file only if the publisher has built it too, and has named it with submit --claim. It
applies to all suites, unless --suite names one.

--settle-from-quorum on gives the slower operators the whole settle time to dissent, however long the build takes.
New installations have it on.

--stolen declares a key of this or an earlier policy stolen. Its signatures no longer count, starting at the log
entry in --since. A rebuilder, admin, approver or witness who still uses that key is removed, unless you give them a
new key with --replace-key or --replace-approver.

--remove-certificate removes a key of a repository only after that repository lists a keyring package with the key's
successor, unless the key is revoked or lost. If your users get new keys in another way, pass --without-keyring.

--approval says who may approve a file or a Git tag for signing without a rebuild. Prepare the suite with reprosign
approvals enable first. If you pass only KIND, the admins approve, and as many of them are needed as for a new
policy. If you list names, more than half of these people must approve, unless you set a threshold. Removing an
admin or approver removes them from all rules, but does not lower the thresholds.

--tag-key adds keys that may sign the Git tags of a source. To update a renewed or revoked key, pass it again
without SOURCE: it replaces the key with the same fingerprint everywhere in the policy. Only the most specific rule
for a source applies. For example, once hello has its own key, the keys for * can no longer sign its tags.
--signed-tags-only on makes a suite refuse all sources that have no tag key.

--debian chooses the Debian release whose apt archives a suite uses for builds from Git. Other suites are not
changed.

--snapshots debian adds snapshot.debian.org and buildinfos.debian.net to Debian's archives, with the earlier archive keys
that this machine has. Published packages are then rebuilt in their recorded environments.

--relations on makes the signer check that fields such as Depends and Essential are the same in the index as in the
packages. It applies to all indexes, unless you select some with --suite or --index. Packages that were decided
earlier stay covered.

--keep-exempted on lets a file stay in the index after its exemption ends. It also allows a lower version of a
package after an admin has withdrawn the listed version. It applies to the same indexes as --relations.
New installations have it on.

--exempt-names on lets the admins exempt all versions of a package with reprosign index exempt --package. It applies to the
same indexes as --relations.

--rpm-headers on has the headers of a suite's rpm packages signed, so that reprosign attach can put a signature into them.`

// sinceAdvice says how to choose the entry from which a key counts as stolen.
const sinceAdvice = "find the last release before the earliest possible time of the theft, and add 1 to its log entry: " +
	"reprosign list shows the dates, reprosign status RELEASE the entry; with --since 0 the key never counted"

// policyEditCommand returns reprosign policy edit, which has three modes. With a file, it
// continues with the next policy that is already in that file. With flags that name
// changes, it derives the next policy from the policy in force. With neither, it lets the
// user write the next policy in an editor.
func (a *app) policyEditCommand() *cobra.Command {
	var flags proposalFlags
	var edits editFlags
	var withoutKeyring bool
	cmd := &cobra.Command{
		Use:   "edit [FILE]",
		Short: "Change or renew the policy: create the next one, sign it, and submit it when enough admins have signed",
		Long:  policyEditHelp,
		Example: `  reprosign policy edit --renew --key admin-1.pem
  reprosign policy edit --add request.txt --key admin-1.pem
  reprosign policy edit policy-2.json --key admin-2.pem
  reprosign policy edit --add request.txt --remove-witness witness.example.net --key admin-1.pem
  reprosign policy edit --stolen gamma --since 1200 --replace-key request.txt --key admin-1.pem
  reprosign policy edit --add-certificate stable-2.asc --beside stable.asc --key admin-1.pem
  reprosign policy edit --suite releases --tag-key hello=maintainer.asc --key admin-1.pem
  reprosign policy edit --suite releases --debian trixie --key admin-1.pem
  reprosign policy edit --approver approver-2.pub --approval tag=2:admin-1,approver-1,approver-2 --key admin-1.pem
  reprosign policy edit --snapshots debian --key admin-1.pem
  reprosign policy edit --relations on --key admin-1.pem
  reprosign policy edit --remove-rebuilder gamma --policy policy.json --key admin-1.pem
  reprosign policy edit`,
		Args: cobra.MaximumNArgs(1),
	}
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		if err := edits.git.read(); err != nil {
			return err
		}
		if err := edits.applySuiteFlag(); err != nil {
			return err
		}
		if len(args) == 1 && !edits.isZero() {
			err := failure.Usagef("%s is signed, so it cannot be changed; omit the file to create another policy", args[0])
			return failure.Mark(err, console.ErrUnexpectedArgument)
		}
		if err := edits.parseSince(); err != nil {
			return failure.Advise(err, sinceAdvice)
		}
		flags.continued, flags.theft = len(args) == 1, edits.theft
		flags.mayRemove = func(fingerprint string) bool {
			return withoutKeyring || edits.rotation.IsUnusable(fingerprint, a.signerFile(signerFlags{}))
		}
		// A script that revokes a key must not fail because a successor or a lower threshold
		// comes with that.
		if edits.revokes() && !a.interactive() {
			flags.yes = true
		}
		return a.withProposal(ctx, flags, func(proposal policyedit.Proposal) (policyedit.Result, error) {
			if flags.continued {
				return proposal.Continue(ctx, args[0])
			}
			change, err := a.changeOf(ctx, edits, proposal)
			if err != nil {
				return policyedit.Result{}, err
			}
			return proposal.Edit(ctx, change)
		})
	})
	edits.define(cmd)
	cmd.Flags().BoolVar(&withoutKeyring, "without-keyring", false, "remove a key of a repository although no listed keyring package has its successor")
	a.defineProposalFlags(cmd, &flags)
	return cmd
}

func (e *editFlags) define(cmd *cobra.Command) {
	const several = "; may be given several times"
	f, o := cmd.Flags(), &e.operators
	f.BoolVar(&e.renew, "renew", false, "extend the policy by a year, and propose the protections that new installations have")
	f.StringArrayVar(&o.Add, "add", nil, "request of a party that joins in any role, as reprosign join writes it"+several)
	f.StringArrayVar(&o.ReplaceKey, "replace-key", nil, "request with new keys of a party that is in the policy"+several)
	f.StringArrayVar(&o.RemoveRebuilders, "remove-rebuilder", nil, "name of a rebuilder to remove"+several)
	f.StringArrayVar(&o.RemoveAdmins, "remove-admin", nil, "name of an admin to remove"+several)
	f.StringArrayVar(&o.RemoveWitnesses, "remove-witness", nil, "name of a witness to remove"+several)
	f.StringArrayVar(&o.RemoveCoordinators, "remove-coordinator", nil, "name of a coordinator to remove"+several)
	f.StringArrayVar(&o.RemoveSigners, "remove-signer", nil, "name of a signer to remove"+several)
	f.StringArrayVar(&o.RemovePublishers, "remove-publisher", nil, "name of a publisher to remove"+several)
	f.StringArrayVar(&o.RemoveMonitors, "remove-monitor", nil, "name of a monitor to remove"+several)
	f.StringArrayVar(&o.AddApprovers, "approver", nil, "public key of a new approver, as reprosign keygen prints it, or a file with it"+several)
	f.StringArrayVar(&o.ReplaceApprovers, "replace-approver", nil, "new public key of an approver who is in the policy, or a file with it"+several)
	f.StringArrayVar(&o.RemoveApprovers, "remove-approver", nil, "name of an approver to remove"+several)
	f.StringArrayVar(&e.approvals.Set, "approval", nil, "KIND[=[THRESHOLD:]NAME,NAME]: who may approve files or tags; KIND is file or tag"+several)
	f.StringArrayVar(&e.approvals.Remove, "remove-approval", nil, "kind, file or tag, that is no longer signed by approval"+several)
	f.IntVar(&o.Threshold, "threshold", 0, "operators that must agree, in every suite (default more than half, when operators change)")
	f.IntVar(&o.WitnessQuorum, "witness-quorum", 0, "witnesses that must cosign the log (default more than half, when witnesses change)")
	f.StringArrayVar(&o.Witnesses, "witness", nil, "KEY,OPERATOR,URL of a public witness to add"+several)
	f.Func("checkpoint-interval", "least `duration` between two checkpoints that witnesses are asked to cosign, up to 5m; 0s for none", secondsParser(&o.CheckpointInterval))
	f.Func("settle", "`duration` for which a release waits for more votes than it needs, in every suite", secondsParser(&o.Settle))
	f.Func("settle-from-quorum", "`on|off`: count the settle time from the vote that completes the quorum, not from the start of the release, in every suite", onOffParser(&o.SettleFromQuorum))
	f.StringVar(&o.LogOperator, "log-operator", "", "who runs the log; that operator's witnesses are not independent (default as it is, or example for log.example.org)")
	f.StringArrayVar(&e.theft.Keys, "stolen", nil, "key that was stolen: NAME, ROLE:NAME or its verifier key"+several)
	f.StringVar(&e.since, "since", "", "number of the first entry of the log at which the stolen keys do not count")
	f.StringVar(&e.rotation.Add, "add-certificate", "", "file with a new OpenPGP certificate, which is added wherever the certificate in --beside is used")
	f.StringVar(&e.rotation.Beside, "beside", "", "file or fingerprint of a certificate in the policy")
	f.StringArrayVar(&e.rotation.Remove, "remove-certificate", nil, "file or fingerprint of a certificate to remove from the policy"+several)
	e.git.define(cmd)
	f.StringVar(&e.git.Suite, "suite", "", "suite whose tag keys, images, Debian release, rules for approvals, indexes or rpm headers change (default the only suite that can have them; for indexes, all suites)")
	f.StringVar(&e.derived.Index, "index", "", "index that --relations, --keep-exempted and --exempt-names apply to (default all)")
	f.Func("confirmed-builds", "`on|off`: sign only files that the publisher has built too", onOffParser(&e.confirmed.Required))
	f.IntVar(&o.AdminThreshold, "admin-threshold", 0, "number of admins who must sign a policy")
	f.Func("relations", "`on|off`: compare the entries of indexes with the relations in their packages", onOffParser(&e.derived.Relations))
	f.Func("keep-exempted", "`on|off`: let listed files stay when their exemptions end", onOffParser(&e.derived.KeepExempted))
	f.Func("exempt-names", "`on|off`: let indexes list packages that the admins exempt by name", onOffParser(&e.derived.ExemptNames))
	f.Func("rpm-headers", "`on|off`: sign the headers of rpm packages", onOffParser(&e.derived.RPMHeaders))
	f.StringArrayVar(&e.git.RemoveTagKeys, "remove-tag-key", nil, "[SOURCE=]FINGERPRINT of a tag key to remove"+several)
	f.StringArrayVar(&e.git.RemoveTagRules, "remove-tag-rule", nil, "source or pattern whose tag keys are all removed"+several)
	f.StringArrayVar(&e.git.RemoveImages, "remove-image", nil, "container image that is no longer allowed"+several)
	serviceFlags(cmd, &e.services, "")
	cmd.MarkFlagsRequiredTogether("add-certificate", "beside")
}

// changeOf returns the change that the flags e describe. If they describe none, the
// returned change opens the policy in the user's editor. If yes is set, it asks no questions.
func (a *app) changeOf(ctx context.Context, e editFlags, proposal policyedit.Proposal) (policyedit.Change, error) {
	if e.isZero() {
		return func(p *policy.Policy) error { return a.editor(ctx).Edit(ctx, p) }, nil
	}
	e.operators.Show = a.showRequest
	e.rotation.Signer, e.rotation.Warn = a.signerFile(signerFlags{}), a.Warnf
	if e.theft.Since > 0 {
		a.Printf("A stolen key still counts for all entries of the log before entry %d, including entries that are not written yet.", e.theft.Since)
	}
	// A stolen key may appear only in an earlier policy, so the changes need the whole
	// chain.
	chain, err := proposal.Known()
	if err != nil {
		return nil, err
	}
	e.operators.Known = chain
	// reviewRPM changes nothing. It runs last, and warns of new keys that rpm or dnf cannot
	// handle.
	reviewRPM := setup.WarnOfRPMKeys(&proposal.Current.Policy, e.rotation.Signer, a.Warnf)
	// The changes run in this order. The first applies e.operators, and then declares the
	// stolen keys.
	change := policyedit.All(e.theft.Change(e.operators, chain), e.approvals.Apply, e.rotation.Apply, e.git.Apply, e.services.Apply, e.derived.Apply, e.confirmed.Apply, reviewRPM)
	if e.renew {
		renewal := policyedit.Renewal{Known: chain, KeepRelations: e.derived.Relations != nil, KeepSettle: e.operators.SettleFromQuorum != nil}
		change = policyedit.All(change, renewal.Apply)
	}
	return change, nil
}

// showRequest prints a join request for the admin to confirm. It includes the role, because
// the sender of the request chooses it.
func (a *app) showRequest(r policydiff.JoinRequest, checksum string) {
	role := r.RequestedRole()
	if r.Admin != nil {
		role += " and admin"
	}
	sender := r.Party()
	if r.IsFurtherRebuilder() {
		role = "a further " + role + " of operator " + r.Operator
		sender = r.Operator
	}
	a.Printf("Request of %s as %s, checksum %s. Confirm role and checksum with %s over another channel, such as a phone call.", r.Party(), role, checksum, sender)
	if r.HSM.URL != "" {
		a.Printf("The signer uses the HSM at %q, and recognizes it by %q. Confirm that both belong to your device: whoever has answered there knows its passphrases.",
			r.HSM.URL, r.HSM.Trust)
	}
}

// editor returns the user's text editor, from $VISUAL or $EDITOR.
func (a *app) editor(ctx context.Context) policyedit.Editor {
	e := policyedit.Editor{
		Command: cmp.Or(a.getenv("VISUAL"), a.getenv("EDITOR")),
		Streams: process.Streams{Stdin: a.stdin, Stdout: a.Stderr, Stderr: a.Stderr},
	}
	if a.interactive() {
		e.Retry = func(invalid error) bool {
			a.Report(invalid)
			yes, _ := confirm(ctx, "Edit it again?", "yes") // a failed prompt counts as no
			return yes
		}
	}
	return e
}

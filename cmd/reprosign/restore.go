package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/backup"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

func (a *app) restoreCommand() *cobra.Command {
	o := backup.RestoreOptions{Note: a.Notef, Hint: a.Hintf, Warn: a.Warnf}
	var inPlace, prepare, resume bool
	var output, passphraseFile string
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore an installation on this machine from a backup",
		Long: `Restore an installation from a file that reprosign backup wrote, into a new directory or as systemd services. The
whole file is checked before anything changes. After an interruption, run the command again.

The log may have grown since the backup was made, so the restored installation starts a next log, with a new key and
a new name. That requires a new policy. The command signs it with the admin key in the backup and with the keys in
--key. If more signatures are needed, it writes a draft and prints the steps for the admins. The signing keys stay
the same, so clients of the repository notice nothing.

A database on a separate server is restored only if you pass --database with an empty server. If the coordinator's
machine is intact, it keeps its files. Without --database, or on a machine without a coordinator, only the files are
restored, and the same log continues. A witness gets a new key.

If the coordinator's private database does not start, pass the installation's own directory with --dir. The command
then replaces only the database, and keeps the damaged files under another name.

Name your published repository with --remote, or with --evidence if it is a directory. The command takes from it what
has happened since the backup: later policies that the admins have signed, withdrawals, revoked certificates, and the
names of signed files. It shows what each policy changes, so begin with --dry-run. If a thief has signed a policy,
pass its serial with --drop-policy. A trust file in --trust can add later policies too.

--resume takes no FILE. Releases that were unfinished in the backup may have been withdrawn since, so they wait until you
run it on a coordinator. Start all signers and repeat lost withdrawals and revocations first.
With --dry-run it lists the releases.

--trust verifies the signature of the backup. For the backup of a rebuilder or a publisher, add --signed-by. If
an unverified backup contains files that can run commands, such as systemd drop-ins, the command shows them, and
requires --accept-unverified.

--in-place takes no FILE, and starts a next log in a stopped installation. Use it after an old copy of the files or
the database was put back ("log forked"), after a failed move, or when the admins have signed the draft policy. On a
signer's own machine, it tells the signer to follow the next log that the policy in --trust names.

--prepare takes no FILE. It prints the ticket for a move to this machine, after which the same log continues.`,
		Example: `  reprosign restore reprosign.age --identity identity.txt --trust trust.json --evidence /srv/apt
  reprosign restore backup.age --identity backup --trust trust.json --remote 'git+https://github.com/example/widget#gh-pages:packages'
  reprosign restore reprosign.age --identity identity.txt --dry-run
  reprosign restore reprosign.age --identity identity.txt --database admin.dsn
  reprosign restore --in-place --dir ./reprosign --key admin-1.pem
  reprosign restore --resume --dry-run
  reprosign restore --prepare --dir ./reprosign`,
		Args: cobra.MaximumNArgs(1),
		// Settings are not loaded, because the variable that names their file may point
		// into the lost installation.
		RunE: func(cmd *cobra.Command, args []string) error {
			// Require either a file or one of these flags, but not both.
			if (len(args) == 1) == (inPlace || prepare || resume) {
				return failure.Usagef("pass either the file of a backup, or --in-place, or --prepare, or --resume")
			}
			// The command line is valid, so later errors need no usage hints.
			a.argsParsed = true
			if err := console.CheckOutput(cmd); err != nil {
				return err
			}
			o.Passphrase = func(file string) ([]byte, error) {
				return readPassphrase(cmd.Context(), passphraseFile, "--passphrase-file", "Passphrase of "+file, false)
			}
			return a.withResult(output, func() (any, error) {
				if prepare {
					return a.prepareMove(cmd.Context(), o)
				}
				if resume {
					return a.resume(cmd.Context(), o)
				}
				return a.restore(cmd.Context(), args, o)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&o.Identities, "identity", "i", nil, "file of mode 0600 with your private key of SSH or age, or /dev/stdin; may be given several times")
	secretFileFlag(cmd, &passphraseFile, "passphrase-file", "`file` of mode 0600, or pipe, with the passphrase of the SSH key (default: ask at the terminal)")
	flags.StringArrayVar(&o.Keys, "key", nil, "file with the key of an admin, for the next policy; may be given several times")
	flags.StringArrayVar(&o.Trust, "trust", nil, "trust file or policy that verifies the backup, and may be newer; may be given several times")
	flags.StringArrayVar(&o.Evidence, "evidence", nil, "published repository, trust export, directory with evidence, evidence file, or revoked certificate; may be given several times")
	flags.StringArrayVar(&o.Remotes, "remote", nil, "bucket or Git branch with a published repository, as for publish; may be given several times")
	flags.Uint64Var(&o.DropPolicy, "drop-policy", 0, "`serial` of the first policy in the repository that the restore must not adopt, such as a thief's")
	flags.StringVar(&o.SignedBy, "signed-by", "", "name of the machine's party in the policy; refuse a backup that it has not signed")
	flags.StringVar(&o.AcceptUnverified, "accept-unverified", "", "digest that the command has printed, to confirm a backup that it cannot verify")
	flags.StringVar(&o.Database, "database", "", "file with the connection string of a database admin, as for init; with --in-place, of the server that has the recovered copy")
	flags.StringVar(&o.Dir, "dir", "", "directory for everything (default /etc/reprosign and systemd services for root, otherwise ./reprosign)")
	flags.BoolVar(&o.DryRun, "dry-run", false, "check the backup and this machine, and change nothing")
	flags.BoolVar(&inPlace, "in-place", false, "start a next log in the stopped installation that is there")
	flags.BoolVar(&prepare, "prepare", false, "print the ticket for reprosign backup --move-to")
	for _, other := range []string{"in-place", "identity", "key", "trust", "evidence", "remote", "drop-policy", "dry-run"} {
		cmd.MarkFlagsMutuallyExclusive("prepare", other)
	}
	for _, check := range []string{"signed-by", "accept-unverified"} {
		cmd.MarkFlagsMutuallyExclusive(check, "prepare", "in-place")
	}
	flags.BoolVar(&resume, "resume", false, "open the releases again that a restore has paused")
	for _, other := range []string{"in-place", "prepare", "identity", "key", "trust", "evidence", "remote", "drop-policy", "database", "signed-by", "accept-unverified"} {
		cmd.MarkFlagsMutuallyExclusive("resume", other)
	}
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}

// prepareMove implements restore --prepare. It prints the ticket, a public key of this
// machine that the old machine passes to reprosign backup --move-to, and returns the JSON
// output.
func (a *app) prepareMove(ctx context.Context, o backup.RestoreOptions) (any, error) {
	ticket, err := backup.Prepare(ctx, o)
	if err != nil {
		return nil, err
	}
	a.Printf("%s", ticket)
	a.Hintf("on the old machine, stop the installation and run: reprosign backup move.age --move-to %s", ticket)
	return map[string]string{"schema": "reprosign/move-ticket/v1", "ticket": ticket}, nil
}

// resume implements restore --resume. It unpauses the releases that were unfinished in the
// backup, or only lists them in a dry run, and returns the JSON output.
func (a *app) resume(ctx context.Context, o backup.RestoreOptions) (any, error) {
	o.Dir = cmp.Or(o.Dir, a.installationOfSettings())
	releases, err := backup.Resume(ctx, o)
	if err != nil {
		return nil, err
	}
	state := "resumed"
	if o.DryRun {
		state = "paused"
	}
	for _, r := range releases {
		a.Printf("%s: %s %s in suite %s", state, r.Source, r.Version, r.Suite)
	}
	if len(releases) == 0 {
		a.Printf("No release is paused.")
	}
	return map[string]any{"schema": "reprosign/resume/v1", "releases": append([]backup.Resumed{}, releases...)}, nil
}

// restore restores the backup file args[0], or restores in place if args is empty. Unless
// this is a dry run, it then starts the services, or prints how to start the installation.
// It returns the JSON output.
func (a *app) restore(ctx context.Context, args []string, o backup.RestoreOptions) (_ any, err error) {
	var r backup.Restored
	if len(args) == 0 {
		o.Dir = cmp.Or(o.Dir, a.installationOfSettings())
		r, err = backup.RestoreInPlace(ctx, o)
	} else {
		r, err = backup.Restore(ctx, args[0], o)
	}
	if err != nil {
		return nil, err
	}
	if err := a.explainRestore(r, o.DryRun); err != nil || o.DryRun {
		return restoreDocumentOf(r), err
	}
	return restoreDocumentOf(r), a.startRestored(ctx, r)
}

// restoreDocument is the JSON output of reprosign restore.
type restoreDocument struct {
	Schema string    `json:"schema"`
	Backup time.Time `json:"backup,omitzero"` // when the backup was made
	Log    string    `json:"log"`             // name of the log before the restore
	// the size of the restored log
	Entries int64 `json:"entries"`
	// the installation has moved here without a loss, and its log continues
	Moved      bool        `json:"moved"`
	NextLog    string      `json:"next_log,omitzero"` // verifier key of the log that continues it
	PolicyFile string      `json:"policy_file,omitzero"`
	Lost       backup.Lost `json:"lost"`

	Revocations []backup.Revocation `json:"revocations,omitempty"`
}

func restoreDocumentOf(r backup.Restored) restoreDocument {
	d := restoreDocument{"reprosign/restore/v1", r.Made.Truncate(time.Second), "", r.Entries, r.Moved, "", r.Next.File, r.Lost, r.Revocations}
	if r.Before != nil {
		d.Log = r.Before.Log.Origin
	}
	if r.Next.File != "" {
		d.NextLog = r.Next.Log.Key.String()
	}
	return d
}

// explainRestore prints the result of a restore and the next steps.
//
// A restored database may lack the newest log entries, so the installation then starts a
// "next log" with a new name and key, which requires a new policy. If that policy still
// needs admins' signatures, explainRestore returns an error whose advice lists the
// remaining steps.
func (a *app) explainRestore(r backup.Restored, dryRun bool) error {
	what := "settings and keys"
	// r.Before is nil on a machine without a coordinator.
	if r.Before != nil {
		what = fmt.Sprintf("log %s with %d entries, policy %d", r.Before.Log.Origin, r.Entries, r.OwnPolicy)
		if r.Before.Serial != r.OwnPolicy {
			what += fmt.Sprintf(" (the restore adds the changes up to policy %d)", r.Before.Serial)
		}
	}
	if !r.Made.IsZero() {
		what = fmt.Sprintf("backup of %s: %s", r.Made.Format(time.RFC3339), what)
	}
	a.explainLaterPolicies(r)
	switch {
	case dryRun:
		a.PrintStep("ok", what+"; it can be restored here, and nothing was changed")
		return nil
	case r.Moved:
		a.PrintStep("ok", what+"; it has moved here, the log continues, and nothing is lost")
		return nil
	// This machine's signer is to follow a next log that has already begun.
	case r.Follows != "":
		a.PrintStep("ok", "the signer follows the next log "+r.Follows)
		a.listRevocations(r)
		return nil
	// Only files were restored, so the same log continues.
	case r.Next.File == "":
		a.PrintStep("ok", what+"; this machine is restored, and the log goes on")
		a.listRevocations(r)
		a.Hintf("never start another copy of it")
		return nil
	}

	// In the remaining case, this restore begins a next log. r.Next is its policy.
	a.PrintStep("ok", what)
	a.explainLoss(r)
	if next := r.Next; next.Missing != "" {
		err := failure.Newf(failure.Denied, "the installation does not start yet: policy %d, which begins the next log, needs %s", next.Serial, next.Missing)
		// Advice is printed outermost first, so the steps are added in reverse order.
		err = failure.Advise(err, "then, here: `reprosign restore --in-place%s`", dirFlag(r.Place))
		err = failure.Advise(err, "an admin on another machine signs a copy of %s; store the file that comes back as %s", shellPath(next.File), shellPath(next.Signed))
		err = failure.Advise(err, "each admin adds --trust with the newest trust.json, to see whether the backup brings back a key that was removed since")
		if next.File != next.Signed {
			err = failure.Advise(err, "each further admin: `reprosign countersign %s --key KEY`", shellPath(next.Signed))
		}
		return failure.Advise(err, "an admin signs it: `reprosign countersign %s --key KEY`", shellPath(next.File))
	}
	a.PrintStep("ok", fmt.Sprintf("policy %d, in %s, ends that log and continues its entries in %s", r.Next.Serial, r.Next.File, r.Next.Log.Origin))
	a.Hintf("never start a copy of the installation from before this restore")
	if witnesses := r.Next.Witnesses; !witnesses.IsZero() {
		needed := policy.WitnessesToStart(len(witnesses.Keys), witnesses.Quorum)
		a.Warnf("nothing is signed until %d of the witnesses (%s) know the next log: send them %s; each runs reprosign join policy.json (with its --dir, if any) and restarts, or replaces the old key in logs by %s",
			needed, strings.Join(witnesses.Names(), ", "), shellPath(r.PolicyFile()), r.Next.Log.Key)
	}
	// Some signer runs on another machine.
	if len(r.Next.Signers) > 1 || !r.RunsSigner() {
		a.Warnf("signers on other machines may halt: send them %s; each stops, and runs reprosign restore --in-place --trust policy.json", shellPath(r.PolicyFile()))
	}
	if len(r.Next.Coordinators) > 1 {
		a.Warnf("keep the other coordinators stopped until they have joined again, with a new reprosign invite coordinator")
	}
	a.Hintf("when it runs, export and publish new trust files (reprosign trust export), and make a backup")
	return nil
}

// explainLaterPolicies prints what each policy changes that the restore adopts, and names the
// policies that it drops.
func (a *app) explainLaterPolicies(r backup.Restored) {
	for i := 1; i < len(r.Policies); i++ {
		a.explainChanges(a.Stderr, r.Policies[i-1].Policy, r.Policies[i].Policy, false)
	}
	if len(r.Policies) > 1 {
		a.Hintf("if a thief has signed one of these policies, restore into an empty directory with --drop-policy SERIAL")
	}
	for _, v := range r.Dropped {
		a.Printf("Dropped: policy %d, and all that follow from it", v.Serial)
	}
}

// explainLoss prints what the restored log is known to lack, and which actions the admins
// must repeat.
func (a *app) explainLoss(r backup.Restored) {
	// lost.Size is the size of the largest checkpoint of the old log that a witness or an
	// evidence file has, or 0 if none was found. r.Entries is the size of the restored log.
	lost := r.Lost
	switch {
	case lost.Size > r.Entries:
		a.Warnf("at least %d entries of the log are lost: %s has a checkpoint of %d entries", lost.Size-r.Entries, lost.SeenBy, lost.Size)
	// No checkpoint is larger than the restored log, but the database lacks something that
	// was found elsewhere. A name is the record that binds the name of a signed file or tag
	// to its content.
	case lost.CarriedOver > 0 || len(lost.Evidence) > 0:
		a.Warnf("the database lacks names, withdrawals or decisions that others have; how many entries are lost is not known")
	case lost.Size > 0:
		a.Printf("No loss is known: the largest checkpoint, from %s, has %d entries.", lost.SeenBy, lost.Size)
	default:
		a.Printf("How many later entries are lost is not known; no witness or evidence has shown a checkpoint.")
	}
	// A repository has the evidence of a release once for each package, and of each old index.
	isNamed := map[string]bool{}
	for _, file := range lost.Evidence {
		title := lost.Titles[file]
		if isNamed[title] {
			continue
		}
		isNamed[title] = true
		if slices.Contains(lost.Withdrawn, file) {
			a.Printf("%s: the decision in %s is lost, but a withdrawal covers it: do not repeat it", title, file)
		} else {
			a.Warnf("%s: the decision in %s is lost: submit its release, publish its index, or approve its file or tag again", title, file)
		}
	}
	for _, withdrawal := range lost.Withdrawals {
		a.Printf("Carried over: %s", withdrawal)
	}
	a.Printf("Names and withdrawals after entry %d stay in force only if the repository, --evidence or a signer's state has them.", r.Entries)
	for _, id := range lost.Unsigned {
		a.Warnf("%s: release %s is decided and now gets no signature: the coordinator has it built again after restore --resume", lost.Titles[id], id)
	}
	a.listRevocations(r)
	if len(r.Revocations) == 0 {
		a.Printf("No revocation was found on this machine, in the repository or --evidence, or beside the trust file.")
	}
	a.Printf("A revocation that is not listed here and that no signer has kept is lost, and its key signs again.")
	a.Printf("Repeat such a revocation before you start a signer, and before restore --resume.")
	a.Printf("Repeat what was done after entry %d, in this order:", r.Entries)
	a.Printf("  1. changes of the policy after policy %d, above all the removal of stolen keys", r.Before.Serial)
	a.Printf("  2. exemptions, rollbacks, and withdrawals that are not listed here")
	a.Printf("  3. new, extended and revoked signing keys: give each restored signer the newest files in certificates/")
	a.Printf("  4. unfinished releases, which are paused: when all signers run, reprosign restore --resume%s", dirFlag(r.Place))
	a.Printf("  5. releases: submit those that reprosign doctor or publish names, unless they are withdrawn, and publish each repository")
	a.Printf("  6. rollbacks of the releases that you have just submitted again")
}

func (a *app) listRevocations(r backup.Restored) {
	for _, v := range r.Revocations {
		a.Printf("Carried over: the revocation of certificate %s (%s, %s), from %s", v.Certificate, v.Reason, v.Revoked.Format(time.DateOnly), v.Source)
	}
}

// startRestored starts the restored systemd services, or prints how to start an
// installation in a directory.
func (a *app) startRestored(ctx context.Context, restored backup.Restored) error {
	if restored.FromInit() && !restored.HasAddress(ctx) {
		a.Warnf("%s is not an address of this machine; give it that address, or run reprosign address HOST%s", restored.Address, dirFlag(restored.Place))
	}
	// An error only suppresses the hint. Device is empty without a signer, and for the
	// software HSM.
	if newest, err := restored.DefaultData().HSMBackups.Newest(); err == nil && restored.Device() != "" {
		a.Hintf("if the HSM is lost too, reprosign hsm restore restores its backup of %s to a new device", newest.Time.Format(time.RFC3339))
	}
	if restored.System() {
		return a.installer(hsmFlags{}).Start(ctx, restored.Units)
	}
	if osfile.Exists(restored.Public(setup.ProcessesFile)) {
		a.Hintf("start it: reprosign run %s", shellPath(restored.Dir))
	}
	return nil
}

// dirFlag returns " --dir DIR" for p, or "" if p is the system-wide installation.
func dirFlag(p setup.Place) string {
	if p.System() {
		return ""
	}
	return " --dir " + shellPath(p.Dir)
}

package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

func (a *app) withdrawCommand() *cobra.Command {
	var request statement.Withdrawal
	var output string
	var yes bool
	cmd := &cobra.Command{
		Use:   "withdraw RELEASE|SHA256|FILE|APPROVAL --reason TEXT --as admin|publisher --key FILE",
		Short: "Stop a release or a file, so that it is never signed",
		Long: `Stop a release, and all further attempts at it. Any single admin can do this, and so can the publisher who requested
the release. The reason is public. You can also name a file of a decided release, or its digest. If several releases
contain the file, the command withdraws the release that reprosign status shows.

A withdrawal also blocks the same files in other releases. If an admin withdraws, they are blocked in all releases;
if a publisher withdraws, they are blocked in that publisher's releases. Pass --only-release to leave other releases
alone. The command first lists the files and the other releases, and at a terminal it asks before it stops them.

An admin can also withdraw a file that belongs to no decided release, such as an exempt package. No index may then
list the file, whatever its rule, and no release that contains it is signed. A digest that the coordinator does not
know could be a mistyped release id, so confirm it with --only-file. For a file of a decided release, --only-file
leaves the other files of that release alone.

You can also name an evidence, signature or approval file, or the id of a request, a decision or an approval. The
command then withdraws the item that it belongs to. Name an approved tag as SOURCE=TAG. Only an admin can withdraw
an approved file or tag. The command says what it stopped, and warns if it does not know the files. To find
everything that depends on a key, use reprosign list --rests-on.

A withdrawn release is never signed. Signatures that were made before stay valid for everybody who has a copy.
If a bad package is published, use reprosign rollback instead, which also brings back the previous version.
The admins together can allow the files again: reprosign withdraw lift.

--key is the key of the admin or publisher who withdraws. You may connect with the configuration of another party.
Without --by, the command looks up the key's name in the policy of --trust and in later policies.` + exactReleaseHelp,
		Example: `  reprosign withdraw "$RELEASE" --reason "tampered source" --as admin --key admin-1.pem
  reprosign withdraw hello_1.7_amd64.deb --reason "malware" --as admin --key admin-1.pem
  reprosign withdraw "$SHA256" --only-file --reason "malware" --as admin --key admin-1.pem
  reprosign withdraw "$RELEASE" --reason "wrong suite" --only-release --as publisher --by press --key press.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			if err := console.OneOf("as", string(request.Role), string(attest.RoleAdmin), string(attest.RolePublisher)); err != nil {
				return err
			}
			if err := request.SetTarget(args[0]); err != nil {
				return err
			}
			request.Key = a.settings.Key
			if err := a.adoptSettings([]string{request.Key}); err != nil {
				return err
			}
			withdrawn, err := a.confirmingAdminClient(yes).Withdraw(ctx, request)
			if err != nil {
				return err
			}
			if output == "json" {
				return a.PrintJSON(withdrawDocument{"reprosign/withdraw/v1", withdrawn.Release, withdrawn.File, string(withdrawn.Role), withdrawn.By, words.Plain(withdrawn.Reason), withdrawn.OnlyRelease, withdrawn.Stopped})
			}
			a.printWithdrawn(withdrawn)
			return nil
		}),
	}
	cmd.Flags().StringVar(&request.Reason, "reason", "", "the reason, which is public")
	cmd.Flags().StringVar((*string)(&request.Role), "as", "", "role of the author: admin or publisher")
	cmd.Flags().StringVar(&request.By, "by", "", "name of the author in the policy")
	cmd.Flags().BoolVar(&request.OnlyRelease, "only-release", false, "allow the files in other releases")
	cmd.Flags().BoolVar(&request.OnlyFile, "only-file", false, "withdraw exactly this file, and no release")
	cmd.Flags().BoolVar(&yes, "yes", false, "stop other releases without asking; without a terminal, the command never asks")
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	daemon.Require(cmd, "reason", "as")
	console.Complete(cmd, "as", string(attest.RoleAdmin), string(attest.RolePublisher))
	cmd.AddCommand(a.liftCommand())
	return cmd
}

// withdrawDocument is the JSON output of reprosign withdraw.
type withdrawDocument struct {
	Schema      string        `json:"schema"`
	Release     attest.Digest `json:"release,omitzero"`
	File        attest.Digest `json:"file,omitzero"` // SHA-256, instead of a release
	Role        string        `json:"role"`
	By          string        `json:"by"`
	Reason      string        `json:"reason"`
	OnlyRelease bool          `json:"only_release"`
	Stopped     []string      `json:"stopped"` // human-readable; empty if the files are unknown
}

// printWithdrawn prints the effects of the accepted withdrawal w, the statement with which
// an admin or a publisher stops a release or a file.
func (a *app) printWithdrawn(w *statement.Withdrawn) {
	a.Printf("%v", cmp.Or(w.File, w.Release))
	for _, what := range w.Stopped {
		a.Notef("stopped: %s", what)
	}
	// The withdrawal is for one of four things: an approved file or tag, a single file, a
	// request that was still queued, or a release.
	if w.Approved != "" {
		a.Donef("the %s is withdrawn by %s %s; it cannot be signed under any approval, and reprosign sign refuses it", w.Approved, w.Role, w.By)
		a.Hintf("if it is signed already, copies of that signature stay valid: remove it wherever it is published, and withdraw what was released from it, which list --source NAME shows")
		return
	}
	if !w.File.IsZero() {
		a.Donef("the file with this SHA-256 is withdrawn by %s %s; no index may list it, and no release with it is signed", w.Role, w.By)
		a.hintUnpublishing(w, "indexes that were signed before stay valid", "remove the file from every repository, and publish again")
		return
	}
	if w.Unopened {
		a.Donef("the request is withdrawn by %s %s before it left the queue; none of its files is signed, and another request can still have the same files signed", w.Role, w.By)
		return
	}
	a.Donef("withdrawn by %s %s; it gets no further signature and no further attempt", w.Role, w.By)
	switch {
	case w.OnlyRelease:
		a.Notef("its files may be signed in other releases")
	case w.Undecided: // It has no files that the withdrawal could cover.
	case w.Role == attest.RolePublisher:
		a.Notef("if it was decided, its files will not be signed in other releases that %s requests", w.By)
	default:
		a.Notef("if it was decided, its files will not be signed in any other release")
	}
	if !w.OnlyRelease {
		a.Notef("the files of an undecided release are unknown, so another request can still have them signed; an admin who has the files can block each of them with --only-file")
	}
	if w.Undecided {
		a.Notef("nothing was signed for this release")
		return
	}
	a.hintUnpublishing(w, "if it is signed already, those signatures stay valid", "remove its files from every repository, and publish again")
}

// hintUnpublishing prints staysValid, a sentence about the signatures that the withdrawal
// does not revoke. If w.Rollback is set, it then prints the command that brings back the
// package's previous version. Otherwise it prints removalAdvice.
func (a *app) hintUnpublishing(w *statement.Withdrawn, staysValid, removalAdvice string) {
	if w.Rollback == nil {
		a.Hintf("%s: %s", staysValid, removalAdvice)
		return
	}
	command := append([]string{"rollback"}, w.Rollback...)
	if w.Role == attest.RoleAdmin {
		command = append(command, "--key", pathArgument(a.settings.Key))
	}
	a.Notef("%s, so if the package is published, clients can still install it", staysValid)
	a.Hintf("to go back to the previous version, an admin runs `%s`; with --remote REMOTE or --dir REPOSITORY, that command also publishes",
		a.invocation().Here(command...))
}

// liftCommand returns reprosign withdraw lift. A lift undoes withdrawals, so that their
// files may be signed again. Several admins may have to sign it.
func (a *app) liftCommand() *cobra.Command {
	var f approvalFlags
	var yes bool
	cmd := &cobra.Command{
		Use:   "lift (RELEASE|SHA256|FILE --reason TEXT | APPROVAL) --key KEY…",
		Short: "Allow withdrawn files to be signed again; requires the admins",
		Long: `Lift the withdrawals of a file, or of the files of a release. The files may then be signed again, in new
releases, and indexes may list them as their rules allow. The withdrawn release itself stays withdrawn.

This requires as many admins as a new policy. The first admin names what is to be lifted, as for reprosign withdraw, and
gives the public reason. The result is a file, the approval, with one signature for each key. The next admin signs that
file with reprosign countersign, or with this command. With the last required signature, it goes into the log.

Only the files that you name are allowed again. If a withdrawal also covers other files, the command first withdraws
each of these files separately with your key, and notes in the reason which files were freed. To free all files of a
withdrawn release, name the release.

Before an admin signs, the command lists the withdrawals, the files that are freed, the files that stay withdrawn, and
the releases that have a freed file. On a terminal, it then asks. A withdrawal that is made later is not lifted.` + exactReleaseHelp,
		Example: `  reprosign withdraw lift hello_1.7_amd64.deb --reason "a false alarm" --key admin-1.pem --out lift.json
  reprosign countersign lift.json --key admin-2.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			if err := a.adoptSettings(f.keys); err != nil {
				return err
			}
			approval, err := a.confirmingAdminClient(yes).Lift(ctx, args[0], f.reason, f.keys)
			if err != nil {
				return err
			}
			return a.saveOrReportApproval(f, approval, a.explainLift)
		}),
	}
	f.define(cmd)
	cmd.Flags().BoolVar(&yes, "yes", false, "sign without asking; without a terminal, the command never asks")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

func (a *app) explainLift() {
	a.Donef("lifted; the freed files may be signed again in new releases or by approval, and listed in indexes; withdrawn releases stay withdrawn")
}

package main

import (
	"context"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/approve"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// countersigning holds the state of one run of reprosign countersign. The command adds an
// admin's signature to a document that several people must sign. The document is one of
// these:
//
//   - a policy
//   - an exemption, which lets an index list files without a decision
//   - a rollback to a lower version
//   - a lift, which undoes the withdrawal of files
//   - the approval of a file or tag that nobody rebuilt
//
// Package statement represents exemptions, rollbacks and lifts as a [statement.Approval].
type countersigning struct {
	*app

	// file is the document to sign, copies are the user's own copies of the files that it
	// is about, and keys are the files with the signing keys.
	file   string
	copies []string
	keys   []string
	yes    bool

	policy   *policy.Version // newest available policy; nil without a trust file
	isOnline bool            // policy came from a coordinator
}

func (a *app) countersignCommand() *cobra.Command {
	s := &countersigning{app: a}
	cmd := &cobra.Command{
		Use:   "countersign FILE [COPY…] --key KEY",
		Short: "Add your signature to anything that another admin has sent you",
		Long: `Add your signature to a file that another admin has sent you: a policy, the policy of a restore, an exemption, a
rollback, the lift of a withdrawal, or the approval of a file or a Git tag.

The command shows what you sign, and at a terminal it asks you to confirm. It then adds your signature to FILE. If
yours is the last signature that is required, it also submits the result, except that only a publisher can submit a policy.
If it cannot submit, it prints the command that finishes the job. Without --key, it only submits a file that has enough signatures.

If no configuration is found, the command uses the configuration in the directory where reprosign init or reprosign
join created the key. Only a lift requires a connection to the server.

COPY is your own copy of a file that is approved or exempted. An approval of a file requires it, unless the copy is
beside FILE and has the approved name. For the approval of a tag, run the command in your clone.`,
		Example: `  reprosign countersign policy-2.json --key admin-2.pem
  reprosign countersign rollback-hello.json --key admin-2.pem
  reprosign countersign a.json image.iso --key admin-2.pem`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			s.file, s.copies = args[0], args[1:]
			return s.run(ctx)
		}),
	}
	cmd.Flags().StringArrayVar(&s.keys, "key", nil, "file with an admin's or approver's key; may be given several times")
	cmd.Flags().BoolVar(&s.yes, "yes", false, signPolicyYesHelp)
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

func (s *countersigning) run(ctx context.Context) error {
	const timeout = 20 * time.Second
	document, err := statement.Recognize(s.file)
	if err != nil {
		return err
	}
	// An exemption or a rollback takes any number of copies, and the approval of a file or
	// tag at most one. A policy or a lift takes none.
	takesCopies := document == statement.ExemptionDocument || document == statement.RollbackDocument ||
		document == statement.ApprovalDocument && len(s.copies) == 1
	if len(s.copies) > 0 && !takesCopies {
		return failure.Usagef("unexpected argument %s; sign one file at a time", s.copies[len(s.copies)-1])
	}
	// If no bus is configured, use the configuration that belongs to the first key.
	if err := s.adoptSettings(s.keys); err != nil {
		return err
	}
	if s.settings.Trust != "" {
		s.policy, s.isOnline, err = s.knownPolicy(ctx, timeout)
		if err != nil {
			return err
		}
	}
	switch document {
	case statement.ExemptionDocument:
		return s.signExemption(ctx)
	case statement.RollbackDocument:
		return s.signRollback(ctx)
	case statement.LiftDocument:
		return s.signLift(ctx)
	case statement.ApprovalDocument:
		return s.signApproval(ctx)
	default:
		return s.signNextPolicy(ctx)
	}
}

// signNextPolicy shows and signs the policy in s.file. It compares that policy with the
// coordinator's policy or, offline, with the policy of the trust file. A policy with enough
// signatures is also submitted if the user is an online publisher and the policy keeps the
// log's key.
func (s *countersigning) signNextPolicy(ctx context.Context) error {
	flags := proposalFlags{keys: s.keys, yes: s.yes, out: policyedit.SignedFile(s.file)}
	if s.policy == nil {
		return s.signPolicyWithoutTrust(ctx, flags.out)
	}
	proposal := s.newProposal(flags)
	proposal.Submit = s.policySubmitter(flags)
	var err error
	if s.isOnline {
		err = proposal.AskCoordinator(ctx, s.policyLookup(flags))
	} else {
		err = proposal.ReadCurrent(s.settings.Trust, "trust")
	}
	if err != nil {
		return err
	}
	// Record the admin's review, so that the admin's trust file can advance to this policy
	// later.
	s.reviewForOwnTrust(&proposal)
	result, err := setup.CountersignPolicy(ctx, s.file, proposal, s.isOnline)
	if err != nil {
		return err
	}
	switch result.Next {
	case setup.FinishRestore:
		s.Hintf("%s has enough signatures; it must be beside config.toml on the restored machine, where this finishes the restore: `reprosign restore --in-place%s`",
			shellPath(result.File), restoredDirFlag(result.File))
	case setup.SwitchLog:
		s.Hintf("%s has enough signatures; it changes the log's key, so send it back to the admin who runs reprosign log switch", shellPath(result.File))
	case setup.AsUsual:
		s.reportProposed(flags, result.Proposal, result.Result)
	}
	return nil
}

func (s *countersigning) signPolicyWithoutTrust(ctx context.Context, out string) error {
	if len(s.keys) == 0 {
		return failure.Usagef("no key; pass your key with --key FILE")
	}
	signing := policySigning{keys: s.keys, out: out, force: true, previousFlag: "--trust", confirm: s.confirmPolicy(s.yes)}
	if err := s.signPolicy(ctx, s.file, signing); err != nil {
		return err
	}
	s.Hintf("send %s back to the admin who sent it to you", shellPath(out))
	return nil
}

// restoredDirFlag returns " --dir DIR" if file is directly in a directory that reprosign
// init has set up, other than /etc/reprosign. Otherwise it returns "".
func restoredDirFlag(file string) string {
	dir := setup.DirOfSettings(file)
	if dir == "" {
		return ""
	}
	return " --dir " + shellPath(dir)
}

func (s *countersigning) signExemption(ctx context.Context) error {
	c := s.confirmingAdminClient(s.yes)
	if s.isOnline {
		approval, listable, err := c.CountersignExemption(ctx, s.file, s.copies, s.keys)
		if err != nil {
			return err
		}
		return s.saveOrReport(approval, func() {
			s.explainExemption(approval, listable)
			s.Hintf("tell the first admin, who can now publish, or finish a rollback by running the same command again")
		})
	}
	approval, err := c.SignExemptionOffline(ctx, s.file, s.copies, s.keys, s.policy)
	if err != nil {
		return err
	}
	return s.saveUnsubmitted(approval)
}

func (s *countersigning) signRollback(ctx context.Context) error {
	c := s.confirmingAdminClient(s.yes)
	if s.isOnline {
		approval, err := c.CountersignRollback(ctx, s.file, s.copies, s.keys)
		if err != nil {
			return err
		}
		return s.saveOrReport(approval, func() {
			s.Hintf("tell the first admin, who can now finish the rollback by running the same command again")
		})
	}
	approval, err := c.SignRollbackOffline(ctx, s.file, s.copies, s.keys, s.policy)
	if err != nil {
		return err
	}
	return s.saveUnsubmitted(approval)
}

// saveUnsubmitted writes an approval that was signed offline, and prints whom to send it
// to.
func (s *countersigning) saveUnsubmitted(approval *statement.Approval) error {
	if err := approval.Save(s.file); err != nil {
		return err
	}
	if approval.Tally.Missing > 0 {
		s.hintMissingSignatures(approval, s.file)
		return nil
	}
	s.Hintf("%s is signed, but not submitted; send it back to the first admin, who submits it with `reprosign countersign %s`",
		shellPath(s.file), shellPath(filepath.Base(s.file)))
	return nil
}

func (s *countersigning) signLift(ctx context.Context) error {
	if !s.isOnline {
		return failure.Advise(failure.Newf(failure.Unavailable, "%s lifts withdrawals, and only the server can say which files that frees; nothing was signed", s.file),
			"run this command on a machine that can reach the bus, and name its configuration with --config if it is not beside the key")
	}
	// The reason is empty, because the first admin has already put it into the file.
	approval, err := s.confirmingAdminClient(s.yes).Lift(ctx, s.file, "", s.keys)
	if err != nil {
		return err
	}
	return s.saveOrReport(approval, s.explainLift)
}

// saveOrReport writes approval back to s.file if signatures are still missing. Otherwise
// the approval has been submitted, and saveOrReport calls explain and prints the approval's
// digest.
func (s *countersigning) saveOrReport(approval *statement.Approval, explain func()) error {
	return s.saveOrReportApproval(approvalFlags{out: s.file, force: true}, approval, explain)
}

// signApproval signs the approval of a file or tag. If the approval then has enough
// signatures and a coordinator is reachable, it also has the file or tag signed, as
// reprosign sign does.
func (s *countersigning) signApproval(ctx context.Context) error {
	approval, err := approve.Read(s.file)
	if err != nil {
		return err
	}
	ownCopy := approve.Copy{File: optionalArg(s.copies, 0)}
	if ownCopy.File == "" && approval.Kind == attest.ApprovedFile {
		ownCopy.File, err = approval.CopyBeside(s.file)
		if err != nil {
			return failure.Advise(err, "get your own copy, and pass it: reprosign countersign %s %s --key KEY", shellPath(s.file), words.Shell(approval.Name))
		}
	}
	approver := approve.Approver{Keys: s.keys, Dir: ".", Policy: s.policy, Newest: s.isOnline, Progress: s.showProgress(), Confirm: s.confirmApproval(s.yes)}
	result, err := approver.Join(ctx, s.file, ownCopy)
	if err != nil {
		return err
	}
	// Join always sets Tally if it has the newest policy.
	if !s.isOnline || result.Tally.Missing > 0 {
		s.reportApproved(result)
		return nil
	}
	_, err = s.signApproved(ctx, s.file, approve.Signing{Dir: ".", File: ownCopy.File, Timeout: signTimeout})
	return failure.Advise(err, "%s has enough signatures; to try again, run `%s sign %s`", shellPath(s.file), s.commandPrefix(), signArguments(s.file, ownCopy.File))
}

// signArguments returns the arguments of reprosign sign. file is empty for a tag.
func signArguments(approval, file string) string {
	if file == "" {
		return shellPath(approval)
	}
	return shellPath(approval) + " " + shellPath(file)
}

package main

import (
	"cmp"
	"context"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/client/installcheck/apt"
	"github.com/reprosign/reprosign/internal/client/installcheck/pacman"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// installCommands returns the commands that manage the install-time check, in which apt or
// pacman runs this program as a hook to verify packages before it installs them.
func (a *app) installCommands() []*cobra.Command {
	return []*cobra.Command{a.enableCommand(), a.statusCommand(), a.allowCommand(), a.refreshCommand(), a.disableCommand(), a.hookCommand()}
}

// withMachine adds the flag --state to cmd, and makes cmd call action with an
// [installcheck.Machine], which manages the check's configuration and saved state in that
// directory. It returns cmd.
func (a *app) withMachine(cmd *cobra.Command, action func(context.Context, *installcheck.Machine, []string) error) *cobra.Command {
	state := cmd.Flags().String("state", installcheck.DefaultState, "directory with the configuration and the saved state of each repository")
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		if err := console.RefuseEmpty(cmd, "state"); err != nil {
			return failure.New(failure.Usage, err)
		}
		dir, err := filepath.Abs(*state)
		if err != nil {
			return err
		}
		program, err := installcheck.FindProgram()
		if err != nil {
			return err
		}
		scratch := installcheck.Scratch{State: dir}
		debug.SetGCPercent(400) // the heap is small, so the default collects after every few packages
		return action(ctx, &installcheck.Machine{
			State: dir, Program: program, Now: time.Now,
			Waiting: func(why string) { a.Say(installcheck.OwnPackage, why) },
			Warning: func(err error) { a.Warnf("%v", failure.InlineAdvice(err)) },
			Managers: map[policy.IndexFormat]installcheck.Manager{
				policy.IndexApt:    apt.Manager{Scratch: scratch},
				policy.IndexPacman: pacman.Manager{Scratch: scratch},
			},
		}, args)
	})
	return cmd
}

func (a *app) enableCommand() *cobra.Command {
	var s installcheck.Settings
	var trustFile string
	cmd := &cobra.Command{
		Use:   "enable NAME (--apt URL | --pacman REPOSITORY) --trust FILE",
		Short: "Have apt or pacman verify a repository's packages before it installs them",
		Long: `Install a hook that verifies a repository's index, and the evidence of each of its packages, before anything is
unpacked. Repositories that are signed with other keys are left alone. Add the repository to apt or pacman first.

NAME is your own name for the repository. Get the trust file from the repository's admins, never from its server, and
compare the checksum that this command prints with theirs. Later trust files come from the repository, and count only
if they follow from your trust file.

Run the command again to change the settings. This also removes the exceptions that you made with reprosign-verify
allow.`,
		Example: `  reprosign-verify enable example --apt https://repo.example.org/ --trust trust.json
  reprosign-verify enable example --pacman example --suite stable --trust trust.json --operators 2`,
		Args: namedArgs("NAME"),
	}
	cmd.Flags().StringVar(&s.Location, "apt", "", "URL of the repository, as in apt's sources")
	cmd.Flags().StringVar(&s.Location, "pacman", "", "name of the repository, as in pacman.conf")
	cmd.Flags().StringVar(&s.Suite, "suite", "", "the policy's suite that the repository must belong to (default the only suite with an index for this package manager)")
	cmd.Flags().StringVar(&trustFile, "trust", "", "trust file: the admins' trust.json or signed policy")
	cmd.Flags().IntVar(&s.Operators, "operators", 0, "minimum number of operators who built each package (default what the newest policy requires)")
	cmd.Flags().BoolVar(&s.Witnessed, "witnessed", false, "require that independent witnesses have cosigned the log")
	cmd.Flags().StringVar((*string)(&s.RefuseExempt), "refuse-exempt", "", "`names|all`: refuse packages that the admins have exempted by name, or all exempt packages")
	cmd.Flags().BoolVar(&s.Warn, "warn", false, "warn about packages that fail the check, but install them anyway")
	return a.withMachine(cmd, func(ctx context.Context, m *installcheck.Machine, args []string) error {
		isSet := cmd.Flags().Changed
		switch {
		// Both flags set s.Location, and exactly one of them must be used.
		case isSet("apt") == isSet("pacman") || s.Location == "":
			return failure.Usagef("pass either --apt URL or --pacman REPOSITORY")
		case trustFile == "":
			return failure.Usagef("pass --trust with the trust file that the repository's admins publish")
		case isSet("operators") && s.Operators < 1:
			return failure.Usagef("--operators is %d, must be at least 1", s.Operators)
		case isSet("refuse-exempt") && s.RefuseExempt != installcheck.RefuseNames && s.RefuseExempt != installcheck.RefuseAll:
			return failure.Usagef("--refuse-exempt is %q, must be names or all", s.RefuseExempt)
		case isSet("apt"):
			s.Manager = policy.IndexApt
		default:
			s.Manager = policy.IndexPacman
		}
		trust, err := verify.ReadTrust(trustFile)
		if err != nil {
			return err
		}
		status, err := m.Enable(ctx, args[0], s, trust)
		if err != nil {
			return err
		}
		a.printStatus(status)
		err = a.printChecksum(trust)
		if err != nil {
			return err
		}
		return checkProblems(status)
	})
}

// printChecksum prints the checksum of the trust file that the user passed, which holds the
// policy to start from. It can differ from the checksum in the status, because the machine
// may already trust a later policy.
func (a *app) printChecksum(trust evidence.Trust) error {
	pinned, _, err := trust.Pinned()
	if err != nil {
		return err
	}
	checksum, err := verify.TrustChecksum(trust)
	if err != nil {
		return err
	}
	a.Printf("the trust file has policy %d with the checksum %v", pinned.Serial, checksum)
	a.Hintf("compare the checksum with what the repository's admins publish; if it differs, disable the repository")
	return nil
}

func (a *app) allowCommand() *cobra.Command {
	return a.withMachine(&cobra.Command{
		Use:   "allow NAME SHA256",
		Short: "Let one file be installed even if it does not verify",
		Long: `Let the package with this SHA-256 be installed from the repository NAME, without any check of its evidence. Use it
only for a file that you have reason to trust. The index must still verify. The permission lasts until you run enable again.`,
		Args: namedArgs("NAME", "SHA256"),
	}, func(ctx context.Context, m *installcheck.Machine, args []string) error {
		file, err := userfile.ParseDigest(args[1])
		if err != nil {
			return failure.Usagef("%.80q is not a SHA-256; sha256sum FILE prints it", args[1])
		}
		if err := m.Allow(ctx, args[0], file); err != nil {
			return err
		}
		a.PrintStep("ok", args[0]+": the file "+file.String()+" is allowed; install it again")
		return nil
	})
}

func (a *app) refreshCommand() *cobra.Command {
	return a.withMachine(&cobra.Command{
		Use:   "refresh",
		Short: "Verify the stored indexes, and get the newest trust files, withdrawals and evidence",
		Long: `Get the newest trust file, withdrawals and exemptions of each enabled repository. Then verify the indexes that apt or
pacman has stored, and replace an index that fails by the last index that verified. Also store the evidence of
downloaded and upgradable packages, so that they can be installed while the repository is unreachable.

apt update runs this command, and so does apt-get --download-only. pacman runs no hook when it only downloads, so
run this command yourself after pacman -Syw.`,
		Args: namedArgs(),
	}, func(ctx context.Context, m *installcheck.Machine, _ []string) error {
		a.Program = installcheck.OwnPackage // prefixes messages, which appear amid the output of apt update
		return a.ReportButWorst(m.Refresh(ctx), failure.StatusOf)
	})
}

func (a *app) disableCommand() *cobra.Command {
	return a.withMachine(&cobra.Command{
		Use:   "disable NAME",
		Short: "Stop verifying a repository's packages",
		Long:  "Stop verifying a repository's packages, and forget its trust file, withdrawals and keys. Disabling the last repository removes the hook.",
		Args:  namedArgs("NAME"),
	}, func(ctx context.Context, m *installcheck.Machine, args []string) error {
		if err := m.Disable(ctx, args[0]); err != nil {
			return err
		}
		a.PrintStep("ok", args[0]+": its packages are no longer verified")
		return nil
	})
}

// namedArgs returns a validator that requires exactly one argument for each of names.
func namedArgs(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == len(names) {
			return nil
		}
		return failure.Usagef("%s takes %s, and got %s", cmd.Name(), cmp.Or(strings.Join(names, " and "), "no argument"), words.Count(len(args), "argument"))
	}
}

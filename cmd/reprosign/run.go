package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/program"
)

// app is one run of the command.
type app struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	environ        []string

	config       string // --config
	settings     settings
	settingFlags *pflag.FlagSet
	begun        bool // the arguments were understood

	deadline time.Time // of --timeout; zero if the command does not wait
	reasons  reasons

	noSourceCheck bool // --no-source-check
}

// run runs the command with what a process would be given, and returns its
// exit status.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer, environ []string) int {
	a := &app{stdin: stdin, stdout: stdout, stderr: stderr, environ: environ, settings: defaults()}
	root, err := a.root()
	if err == nil {
		program.Prepare(root, args)
		root.SetArgs(args)
		root.SetIn(stdin)
		root.SetOut(stdout)
		root.SetErr(stderr)
		err = root.ExecuteContext(ctx)
	}
	if err == nil {
		return failure.OK
	}
	if !a.begun {
		err = failure.New(failure.Usage, err)
	}
	a.report(err)
	return exitCode(err)
}

func (a *app) root() (*cobra.Command, error) {
	if err := a.defineSettings(); err != nil {
		return nil, err
	}
	root := &cobra.Command{
		Use:   "reprosign",
		Short: "Submit, follow and verify releases that are signed by quorum",
		Long: `Submit, follow and verify releases that are signed by quorum.

Settings are read from a file, then from REPROSIGN_ variables, then from flags; later ones override earlier ones. The file is
--config, or $REPROSIGN_CONFIG, or $XDG_CONFIG_HOME/reprosign/config.toml, or /etc/reprosign/config.toml. The
setting url in the table [nats], for example, is the variable REPROSIGN_NATS_URL and the flag --nats-url.`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          program.NoArguments,
		RunE:          func(*cobra.Command, []string) error { return failure.Usagef("no command; reprosign --help lists them") },
	}
	root.PersistentFlags().StringVar(&a.config, "config", "", "configuration file (TOML)")
	root.PersistentFlags().AddFlag(a.settingFlags.Lookup("color"))
	root.AddCommand(
		a.initCommand(), a.runCommand(), a.upgradeCommand(), a.inviteCommand(), a.joinCommand(), a.suiteCommand(), a.approvalsCommand(), a.secureBootCommand(), a.signerCommand(), a.hsmCommand(),
		a.buildCommand(), a.submitCommand(), a.importCommand(), a.listCommand(), a.installedCommand(), a.statusCommand(), a.explainCommand(), a.waitCommand(), a.fetchCommand(), a.retryCommand(), a.withdrawCommand(),
		a.approveCommand(), a.signCommand(),
		a.withIndexChanges(a.indexCommand()), a.publishCommand(), a.hookCommand(), a.signstarCommand(),
		a.attachCommand(), a.verifyCommand(), a.evidenceCommand(), a.trustCommand(),
		a.policyCommand(), a.keygenCommand(), a.natsConfigCommand(), a.recipeCommand(),
		a.logCommand(), a.witnessCommand(),
		a.addressCommand(),
		a.doctorCommand(),
		a.backupCommand(),
		a.restoreCommand(),
		a.sealCommand(), a.unsealCommand(), a.shareCommand(),
		a.versionCommand(), exitCodesTopic(),
	)
	return root, nil
}

// do makes a command's action of a function that has the settings. What fails
// before it is a matter of usage.
func (a *app) do(action func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := a.loadSettings(); err != nil {
			return err
		}
		if err := checkSecretFiles(cmd); err != nil {
			return err
		}
		a.begun = true
		return action(cmd.Context(), args)
	}
}

// group is a command that only holds others.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{
		Use: use, Short: short, Args: program.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return failure.Usagef("no command; %s --help lists them", cmd.CommandPath())
		},
	}
	g.AddCommand(commands...)
	return g
}

// takes gives a command the flags of these settings.
func (a *app) takes(cmd *cobra.Command, settings ...string) {
	for _, name := range settings {
		f := a.settingFlags.Lookup(name)
		if f == nil {
			panic(fmt.Sprintf("reprosign %s takes a setting %q that does not exist", cmd.Name(), name))
		}
		cmd.Flags().AddFlag(f)
	}
}

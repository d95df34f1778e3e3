package main

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/service/about"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// app holds the state of one invocation of reprosign.
type app struct {
	console.Console

	stdin       io.Reader
	environ     []string
	commandLine []string // the arguments, with the flags

	config   string // --config
	settings settings.CLI
	// settingFlags has one flag for each setting. A command adds those that it accepts with
	// [app.addSettingFlags].
	settingFlags *pflag.FlagSet
	argsParsed   bool // the arguments are valid, so later errors are not syntax errors
	newConfig    bool // the command creates the configuration file that was named

	downloaded atomic.Pointer[policy.Policy] // the coordinator's newest policy, for hints in errors; nil until it is fetched

	deadline time.Time // when --timeout expires; zero if the command does not wait
	progress progress

	display *submit.Display // nil unless standard error is a terminal that can move its cursor

	noSourceCheck bool // --no-source-check
}

// run runs reprosign with the given arguments, streams and environment, and returns its
// exit status.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer, environ []string) int {
	a := &app{Console: console.Console{Stdout: stdout, Stderr: stderr}, stdin: stdin, environ: environ, settings: defaultSettings()}
	a.NoColor = a.getenv("NO_COLOR") != ""
	if a.getenv("TERM") != "dumb" {
		a.display = submit.NewDisplay(stderr)
		a.Above = a.display.Above
	}
	err := a.execute(ctx, args)
	if err == nil {
		return failure.OK
	}
	a.Report(err)
	return exitCode(err)
}

func (a *app) execute(ctx context.Context, args []string) error {
	root, err := a.root()
	if err != nil {
		return err
	}
	about.Prepare(root, args)
	shortenHelp(root)
	a.commandLine = args
	root.SetArgs(args)
	root.SetIn(a.stdin)
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if err != nil {
		return a.explainMistake(cmd, args, err)
	}
	return nil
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
		Example: `  reprosign init
  reprosign submit hello_2.10-3.dsc --suite stable --wait --out dist
  reprosign verify --dir dist --trust trust.json`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          daemon.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			fmt.Fprint(a.Stderr, overview)
			return failure.Usagef("no command")
		},
	}
	root.PersistentFlags().StringVar(&a.config, "config", "", "configuration file (TOML)")
	root.PersistentFlags().AddFlag(a.settingFlags.Lookup("color"))
	addSection(root, "First steps:", a.initCommand(), a.submitCommand(), a.verifyCommand())
	addSection(root, "For publishers of releases:",
		a.buildCommand(), a.waitCommand(), a.statusCommand(), a.listCommand(), a.explainCommand(), a.fetchCommand(), a.attachCommand(),
		a.retryCommand(), a.withdrawCommand(), a.recipeCommand(), a.ciSecretCommand())
	addSection(root, "For maintainers of repositories:",
		a.publishCommand(), a.rollbackCommand(), a.indexCommand(), a.hookCommand(), a.importCommand(), a.signstarCommand())
	addSection(root, "For users and auditors:", a.installedCommand(), a.evidenceCommand(), a.trustCommand(), a.logCommand())
	addSection(root, "For admins and approvers:",
		a.policyCommand(), a.countersignCommand(), a.suiteCommand(), a.inviteCommand(), a.keygenCommand(), a.secureBootCommand(), a.approvalsCommand(),
		a.approveCommand(), a.signCommand())
	addSection(root, "For operators of machines:",
		withDirFlag(a.runCommand()), a.joinCommand(), a.leaveCommand(), withDirFlag(a.doctorCommand()), a.backupCommand(), a.restoreCommand(),
		a.upgradeCommand(), a.addressCommand(), a.busCommand(), a.natsConfigCommand(), a.witnessCommand())
	addSection(root, "For administrators of the HSM and holders of its secrets:",
		a.hsmCommand(), a.signerCommand(), a.sealCommand(), a.unsealCommand(), a.shareCommand())
	root.AddCommand(a.versionCommand(), exitCodesTopic())
	groupFlags(root)
	a.addCompletions(root)
	return root, nil
}

// runE wraps action as the RunE function of a cobra command. The wrapper loads the settings
// into a.settings and validates the command line before it calls action. It also sets
// a.argsParsed. A command that does not use runE must set that field itself, or
// [app.explainMistake] reports its errors as usage errors.
func (a *app) runE(action func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a.newConfig = a.describeCommand(cmd).CreatesConfig(systemConfig)
		if err := a.loadSettings(); err != nil {
			return err
		}
		if err := checkSecretFiles(cmd); err != nil {
			return err
		}
		a.argsParsed = true
		if err := console.CheckOutput(cmd); err != nil {
			return err
		}
		if err := a.describeCommand(cmd).CheckFirstArgument(); err != nil {
			return err
		}
		if err := a.checkRepeatedFlags(cmd); err != nil {
			return err
		}
		return action(cmd.Context(), args)
	}
}

// group returns a command that has no action of its own, only the given subcommands.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{
		Use: use, Short: short, Args: daemon.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return failure.Usagef("no command; %s --help lists them", cmd.CommandPath())
		},
	}
	g.AddCommand(commands...)
	return g
}

// addSettingFlags adds the flags of the named settings to cmd. It panics if a setting does
// not exist.
func (a *app) addSettingFlags(cmd *cobra.Command, settings ...string) {
	for _, name := range settings {
		f := a.settingFlags.Lookup(name)
		if f == nil {
			panic(fmt.Sprintf("reprosign %s takes a setting %q that does not exist", cmd.Name(), name))
		}
		cmd.Flags().AddFlag(f)
	}
}

// busAnnotation marks the flags that configure the connection to the bus. Their names do
// not identify them, because some commands define their own --name or --role.
const busAnnotation = "bus"

// init turns off cobra's sorting of commands, which can be set only for the whole process.
func init() {
	cobra.EnableCommandSorting = false // the most used commands come first
}

// addSection adds commands that the help lists under a title, in this order.
func addSection(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
	}
	root.AddCommand(commands...)
}

// checkCommandFor returns the "check" subcommand of a long-running command whose settings
// have type S. The subcommand loads the settings and passes them to check.
func checkCommandFor[S any](a *app, example, short string, defaults S, check func(context.Context, *daemon.Checkup, S)) *cobra.Command {
	cmd := daemon.CheckCommand(environOf(a, defaults), short, defaults, func(ctx context.Context, c *daemon.Checkup, s S) {
		a.argsParsed = true
		check(ctx, c, s)
	})
	cmd.Example = example
	return cmd
}

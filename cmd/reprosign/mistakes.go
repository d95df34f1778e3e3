package main

// This file turns ordinary mistakes into messages that name the next step, for all commands.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// usualConfig is the file that init creates for a user who gives no --dir.
const usualConfig = "reprosign/config.toml"

// explainMistake adds what only the command line knows to the error of a command.
func (a *app) explainMistake(cmd *cobra.Command, err error) error {
	if !a.argsParsed {
		return failure.New(failure.Usage, console.ExplainUsage(cmd, err))
	}
	// Somebody who only verifies files needs no configuration.
	usesBus := cmd.Flags().Lookup("nats-url") != nil
	if errors.Is(err, verifycmd.ErrNoTrust) && usesBus && a.unconfigured() {
		return noConfiguration("no trust file", "--trust FILE")
	}
	return a.adviseSuites(cmd, err)
}

// unconfigured reports whether there is no configuration file, and no variable or flag names a bus.
func (a *app) unconfigured() bool {
	file, err := a.configFile()
	return err == nil && file == "" && a.settings.NATS.URL == ""
}

// noConfiguration is the error of a command that lacks a setting because no file was found.
func noConfiguration(lack, flags string) error {
	err := failure.Usagef("no configuration found, so there is %s", lack)
	err = failure.Advise(err, "without a configuration file, give %s", flags)
	for _, file := range []string{usualConfig, filepath.Base(usualConfig)} {
		path, absErr := filepath.Abs(file)
		if absErr == nil && setup.DirOfSettings(path) != "" && osfile.NameExists(path) {
			return failure.Advise(err, "to use the installation that is here, run: export %s=%s", config.FileVariable, words.Shell(path))
		}
	}
	return failure.Advise(err, "set %s to the config.toml of your installation, or put that file at ~/.config/reprosign/config.toml", config.FileVariable)
}

// createsConfig reports whether a command is about to create the configuration file that was named.
func (a *app) createsConfig(cmd *cobra.Command) bool {
	if !slices.Contains([]string{"reprosign init", "reprosign join", "reprosign restore"}, cmd.CommandPath()) {
		return false
	}
	named, err := a.configFile()
	if err != nil || osfile.NameExists(named) {
		return false
	}
	created := []string{usualConfig, systemConfig}
	if dir := flagValue(cmd, "dir"); dir != "" {
		created = []string{filepath.Join(dir, filepath.Base(usualConfig))}
	}
	return slices.ContainsFunc(created, func(file string) bool { return samePath(file, named) })
}

// samePath compares the names of files that need not exist.
func samePath(first, second string) bool {
	first, firstErr := filepath.Abs(first)
	second, secondErr := filepath.Abs(second)
	return firstErr == nil && secondErr == nil && first == second
}

// flagValue returns the value of a flag, or "" if the command has no such flag.
func flagValue(cmd *cobra.Command, name string) string {
	if f := cmd.Flags().Lookup(name); f != nil {
		return f.Value.String()
	}
	return ""
}

// startAdvice says how to start the installation that the configuration file belongs to. It is empty
// unless that installation is in a directory, and none of its processes runs.
func (a *app) startAdvice() string {
	file, _ := a.configFile() // its error has ended the command before
	dir := setup.DirOfSettings(file)
	if dir == "" {
		return ""
	}
	processes, err := setup.ReadProcesses(dir)
	// The soft HSM has neither health checks nor a settings file, so MayRun cannot tell.
	mayRun := func(p setup.Process) bool { return p.Health != "" && p.MayRun(dir) }
	if err != nil || slices.ContainsFunc(processes, mayRun) {
		return ""
	}
	return "the installation is not running; start it with: reprosign run " + shellPath(dir)
}

// adviseSuites names the suites if --suite is unknown or missing. It compares texts, because the
// error may come from a coordinator.
func (a *app) adviseSuites(cmd *cobra.Command, err error) error {
	suite := flagValue(cmd, "suite")
	unknown := strings.Contains(err.Error(), fmt.Sprintf("suite %q: %v", suite, policy.ErrUnknown))
	if !unknown && !strings.HasPrefix(err.Error(), "--suite is required") {
		return err
	}
	serial, suites := a.knownSuites(cmd)
	if len(suites) == 0 || slices.Contains(suites, suite) {
		return failure.Advise(err, "reprosign policy show lists the suites; give it the admins' newest trust file")
	}
	return failure.Advise(err, "policy %d has these suites: %s", serial, strings.Join(suites, ", "))
}

// knownSuites returns the serial and the suites of the policy that the command has downloaded,
// or else of the policy in its --policy or its trust file. Signatures of files are not verified.
func (a *app) knownSuites(cmd *cobra.Command) (serial uint64, suites []string) {
	p := a.downloaded.Load()
	if p == nil {
		p = readPolicyAgain(cmp.Or(flagValue(cmd, "policy"), a.settings.Trust))
	}
	if p == nil {
		return 0, nil
	}
	for _, s := range p.Suites {
		suites = append(suites, words.Plain(s.Name))
	}
	return p.Serial, suites
}

// readPolicyAgain returns nil unless a regular file holds a policy. A pipe cannot be read twice.
func readPolicyAgain(file string) *policy.Policy {
	if !isRegular(file) {
		return nil
	}
	draft, err := policyedit.Read(file)
	if err != nil {
		return nil
	}
	return &draft.Policy
}

func isRegular(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().IsRegular()
}

// textArgument describes the first argument of a command, which is a text if it is a file.
type textArgument struct{ what, advice string }

var (
	policyArgument   = textArgument{"a policy", "name a policy or a trust file, such as trust.json"}
	evidenceArgument = textArgument{"evidence", "name the file's evidence, which ends in .evidence.json; reprosign verify FILE checks the file itself"}

	// textArguments has the commands to which people give a package by mistake.
	textArguments = map[string]textArgument{
		"reprosign submit": {"a source", "submit the .dsc, Git tag or recipe that it was built from, and name your build with --claim FILE"},
		"reprosign sign": {
			"an approval",
			"to have a package rebuilt and signed, give its source to reprosign submit; a file that cannot be rebuilt needs reprosign approve first",
		},
		"reprosign evidence show":    evidenceArgument,
		"reprosign evidence extract": evidenceArgument,
		"reprosign policy show":      policyArgument,
		"reprosign policy check":     policyArgument,
		"reprosign policy sign":      policyArgument,
		"reprosign trust new":        policyArgument,
		"reprosign nats-config":      policyArgument,
	}
)

// checkTextArgument refuses a package in place of a text, before a parser complains about its bytes.
func checkTextArgument(cmd *cobra.Command, args []string) error {
	want, ok := textArguments[cmd.CommandPath()]
	if !ok || len(args) == 0 || !isBinary(args[0]) {
		return nil
	}
	return failure.Advise(failure.Usagef("%s is a package or another binary file, not %s", args[0], want.what), "%s", want.advice)
}

// binaryProbe is the number of bytes at the start of a file in which isBinary looks for a zero.
const binaryProbe = 4096

// isBinary reports whether a regular file is no text. The parsers have their own message for UTF-16.
func isBinary(file string) bool {
	if !isRegular(file) {
		return false
	}
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	start, err := io.ReadAll(io.LimitReader(f, binaryProbe))
	utf16 := bytes.HasPrefix(start, []byte("\xff\xfe")) || bytes.HasPrefix(start, []byte("\xfe\xff"))
	return err == nil && !utf16 && bytes.IndexByte(start, 0) >= 0
}

// withDirFlag lets a command take its first argument as --dir, as init does.
func withDirFlag(cmd *cobra.Command) *cobra.Command {
	dir := cmd.Flags().String("dir", "", "directory of the installation, in place of the argument DIRECTORY")
	withDir := func(args []string) []string {
		if *dir == "" {
			return args
		}
		return append([]string{*dir}, args...)
	}
	check, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error { return check(cmd, withDir(args)) }
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, withDir(args)) }
	return cmd
}

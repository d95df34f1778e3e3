// Package usage turns common command-line mistakes into messages that name the cause and
// the next step. [Command.Explain] improves the error of a command that has failed, and
// [Command.CheckFirstArgument] catches a few mistakes before the command runs.
package usage

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/release/submit"
)

// Command describes the command line that the user typed, and the context in which it ran.
type Command struct {
	Path  string // such as "reprosign policy show"
	Args  []string
	Flags map[string]string // the values of all flags, by name
	Line  []string          // all words after the name of the program, in their order

	Config, Trust, Key string         // the files that flags or settings name; each may be empty
	Downloaded         *policy.Policy // the coordinator's newest policy, if the command has fetched it
	Owner              setup.KeyOwner // the party that the settings name
}

// explanations are tried in order by [Command.Explain]. Each returns an improved error if
// it recognizes the mistake, and nil otherwise. The first match wins.
var explanations = []func(Command, error) error{
	Command.explainGuess, Command.explainDirFlag, Command.explainBucketAsDirectory,
	Command.explainSuite, Command.explainArchitecture, Command.explainPermission,
	Command.explainKey, Command.explainMissingKey, Command.explainForeignAdminKey,
	Command.explainConfig, Command.explainDirectory,
	Command.explainSourceDirectory, Command.explainBuiltFile, Command.explainPublish, Command.explainVerify, Command.explainRestore, Command.explainRequest,
	Command.explainMissingTrust, Command.explainExposedKeys, Command.explainReadOnly, Command.explainEmptyConfig,
	Command.explainMissingFile, Command.explainDamagedDocument, Command.explainDocument, Command.explainTextArgument,
}

// Explain returns err with a better message or with advice if it recognizes the mistake,
// and err unchanged otherwise. The exit status stays the same.
func (c Command) Explain(err error) error {
	for _, explain := range explanations {
		if explained := explain(c, err); explained != nil {
			return explained
		}
	}
	return err
}

// replaceMessage returns a new error with the given message and the exit status of err. Use
// it when the text of err would mislead.
func replaceMessage(err error, format string, args ...any) error {
	return failure.Newf(failure.StatusOf(err), format, args...)
}

// explainSuite lists the policy's suites if --suite is unknown or missing. If it has no
// helpful list, it names the command that shows one.
func (c Command) explainSuite(err error) error {
	suite := c.Flags["suite"]
	unknown := suite != "" && reason.OfError(err) == bus.CodeUnknownSuite
	if !unknown && !errors.Is(err, submit.ErrNoSuite) {
		return nil
	}
	serial, suites := c.Suites()
	if len(suites) == 0 || slices.Contains(suites, suite) {
		return failure.Advise(err, "reprosign policy show lists the suites")
	}
	return failure.Advise(err, "policy %d has these suites: %s", serial, strings.Join(suites, ", "))
}

// explainArchitecture lists the policy's architectures if no rebuilder supports the value
// of --arch.
func (c Command) explainArchitecture(err error) error {
	if c.Flags["arch"] == "" || reason.OfError(err) != bus.CodeTooFewOperators {
		return nil
	}
	p := c.policy()
	if p == nil {
		return nil
	}
	var known []string
	for _, r := range p.Rebuilders {
		known = append(known, r.Architectures...)
	}
	if len(known) == 0 || slices.Contains(known, c.Flags["arch"]) {
		return nil
	}
	slices.Sort(known)
	return failure.Advise(err, "pass --arch as policy %d spells it: %s", p.Serial, strings.Join(slices.Compact(known), ", "))
}

// Suites returns the serial and the suites of the policy that the command has downloaded, or else
// of the policy in its --policy or its trust file. Signatures of files are not verified.
func (c Command) Suites() (serial uint64, suites []string) {
	p := c.policy()
	if p == nil {
		return 0, nil
	}
	for _, s := range p.Suites {
		suites = append(suites, words.Plain(s.Name))
	}
	return p.Serial, suites
}

// policy returns the downloaded policy, or else the unverified policy in the file of
// --policy or in the trust file. It returns nil if none is available.
func (c Command) policy() *policy.Policy {
	if c.Downloaded != nil {
		return c.Downloaded
	}
	file := cmp.Or(c.Flags["policy"], c.Trust)
	if !isRegular(file) { // a pipe cannot be read twice
		return nil
	}
	draft, err := policyedit.Read(file)
	if err != nil {
		return nil
	}
	return &draft.Policy
}

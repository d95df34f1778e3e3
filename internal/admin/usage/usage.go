package usage

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Guess is a task for which people type commands that do not exist.
type Guess struct {
	Typed   []string // the commands that people try, without the name of the program
	Task    string
	Command string // the real command, without the name of the program
}

// Guesses returns the everyday tasks whose commands have another name than people expect. For most
// of them, the command with the most similar name would be the wrong one.
func Guesses() []Guess {
	return []Guess{
		{[]string{"renew", "policy renew", "policy extend"}, "renew the policy", "policy edit --renew --key KEY"},
		{[]string{"edit", "policy change", "policy update", "policy set"}, "change the policy", "policy edit --key KEY"},
		{[]string{"policy add", "accept"}, "accept a request to join", "policy edit --add REQUEST --key KEY"},
		{[]string{"policy remove", "policy revoke"}, "see the flags that remove a party or a key", "policy edit --help"},
		{[]string{"policy submit", "policy apply"}, "submit a signed policy", "submit --policy FILE"},
		{[]string{"policy list", "policy get", "suite list", "suite show"}, "see the policy with its suites", "policy show"},
		{[]string{"release", "rebuild", "request"}, "have a release rebuilt and signed", "submit SOURCE --suite SUITE"},
		{[]string{"add", "upload", "push"}, "add a signed package to a repository", "publish DIRECTORY FILE"},
		{[]string{"remove", "delete", "unpublish"}, "remove a package from a repository", "publish DIRECTORY --remove FILE"},
		{[]string{"revert", "undo", "downgrade"}, "offer the previous version of a package again", "rollback NAME"},
		{[]string{"cancel", "revoke"}, "stop a release", "withdraw RELEASE --reason TEXT --as publisher --key KEY"},
		{[]string{"ls", "releases", "search"}, "list releases", "list"},
		{[]string{"show", "info"}, "see the state of a release", "status RELEASE"},
		{[]string{"get", "download"}, "download the files of a release", "fetch RELEASE"},
		{[]string{"setup", "install"}, "create an installation", "init"},
		{[]string{"start", "serve"}, "start the installation in a directory", "run DIRECTORY"},
		{[]string{"check", "health"}, "check an installation", "doctor"},
	}
}

// explainGuess recognizes a command in [Guesses], and returns an error that names the real
// command. Otherwise it returns nil.
func (c Command) explainGuess(err error) error {
	if len(c.Args) == 0 {
		return nil
	}
	typed := strings.TrimPrefix(c.Path+" "+c.Args[0], "reprosign ")
	for _, guess := range Guesses() {
		if slices.Contains(guess.Typed, typed) {
			err = replaceMessage(err, "unknown command %q for %q", c.Args[0], c.Path)
			return failure.Advise(err, "to %s, run `reprosign %s`", guess.Task, guess.Command)
		}
	}
	return nil
}

// explainDirFlag advises using --config if the user passed an installation's directory as
// --dir to a command that has no such flag. Otherwise it returns nil.
func (c Command) explainDirFlag(err error) error {
	if _, defined := c.Flags["dir"]; defined {
		return nil
	}
	line := c.splitLine()
	at := slices.Index(line, "--dir")
	if at < 0 || at+1 == len(line) {
		return nil
	}
	file := filepath.Join(line[at+1], configName)
	if !isRegular(file) {
		return nil
	}
	return failure.Advise(err, "this command finds the installation through its configuration file; pass `--config %s`, or set %s",
		words.Shell(file), config.FileVariable)
}

// AdviseSeveralValues adds advice to err if an unexpected argument follows the value of a
// repeatable flag, as when the shell has expanded a pattern. repeatable lists the flags
// that may be given several times, with their dashes.
func (c Command) AdviseSeveralValues(err error, repeatable []string) error {
	for line := c.splitLine(); len(line) >= 3; line = line[1:] {
		flag, value, next := line[0], line[1], line[2]
		if !slices.Contains(repeatable, flag) || !slices.Contains(c.Args, next) {
			continue
		}
		if flag == "--claim" { // This flag expands patterns itself.
			pattern := filepath.Join(filepath.Dir(value), "*"+filepath.Ext(value))
			err = failure.Advise(err, "or quote a pattern, so that the shell does not expand it, as in `--claim %s`", words.ShellQuote(pattern))
		}
		return failure.Advise(err, "%s takes one value; repeat it for each value, as in `%s`", flag, words.Shell(flag, value, flag, next))
	}
	return err
}

// splitLine returns the words of the command line, with --flag=VALUE as two words.
func (c Command) splitLine() []string {
	var split []string
	for _, word := range c.Line {
		if strings.HasPrefix(word, "--") {
			split = append(split, strings.SplitN(word, "=", 2)...)
		} else {
			split = append(split, word)
		}
	}
	return split
}

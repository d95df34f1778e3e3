package main

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/mistake"
	"github.com/reprosign/reprosign/internal/service/program/about"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// allCommands returns every command of reprosign, by its path.
func allCommands(t *testing.T) map[string]*cobra.Command {
	t.Helper()
	root, err := (&app{settings: defaults()}).root()
	testkit.Check(t, err)
	all := map[string]*cobra.Command{}
	for left := []*cobra.Command{root}; len(left) > 0; left = slices.Concat(left[1:], left[0].Commands()) {
		left[0].InitDefaultHelpFlag()
		all[left[0].CommandPath()] = left[0]
	}
	return all
}

func TestHelpFitsEightyColumns(t *testing.T) {
	t.Parallel()
	for path, cmd := range allCommands(t) {
		for line := range strings.SplitSeq(about.Help(cmd, 80), "\n") {
			if utf8.RuneCountInString(line) > 80 {
				t.Errorf("%s: too long: %s", path, line)
			}
		}
	}
}

func TestHelpBeginsWithPurposeUsageAndUnchangedExamples(t *testing.T) {
	t.Parallel()
	joined := func(text string) string {
		return strings.Join(strings.Fields(strings.ReplaceAll(text, "\\\n", "")), " ")
	}
	for path, cmd := range allCommands(t) {
		if cmd.Example == "" || cmd.HasSubCommands() {
			continue
		}
		want := joined(cmd.Short + " Usage: " + cmd.UseLine() + " Examples: " + cmd.Example)
		if got := joined(about.Help(cmd, 80)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: help is\n%s\nwant it to begin with\n%s", path, got, want)
		}
	}
}

func TestTextArgumentsBelongToCommandsThatExist(t *testing.T) {
	t.Parallel()
	all := allCommands(t)
	for _, path := range mistake.CommandsWithTextArgument() {
		if all[path] == nil {
			t.Errorf("there is no command %s", path)
		}
	}
}

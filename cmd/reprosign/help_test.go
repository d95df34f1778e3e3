package main

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/usage"
	"github.com/reprosign/reprosign/internal/service/about"
	"github.com/reprosign/reprosign/internal/service/about/abouttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// allCommands returns every command of reprosign, by its path.
func allCommands(t *testing.T) map[string]*cobra.Command {
	t.Helper()
	root, err := (&app{settings: defaultSettings()}).root()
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

func TestOverviewFitsOneScreen(t *testing.T) {
	t.Parallel()
	lines := slices.Collect(strings.Lines(overview))
	if len(lines) > 22 { // A screen has 24, and also shows an error and the prompt.
		t.Errorf("the overview has %d lines", len(lines))
	}
	for _, line := range lines {
		if len(line) > 80 {
			t.Errorf("too long: %s", line)
		}
	}
}

func TestOverviewNamesCommandsThatExist(t *testing.T) {
	t.Parallel()
	all := allCommands(t)
	_, table, _ := strings.Cut(overview, "commands:\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.SplitSeq(table, "\n") {
		names, _, _ := strings.Cut(strings.TrimSpace(row), "  ")
		for name := range strings.SplitSeq(names, ", ") {
			if all["reprosign "+name] == nil {
				t.Errorf("there is no command %q", name)
			}
		}
	}
}

func TestHelpGroupsLongListsOfFlags(t *testing.T) {
	t.Parallel()
	abouttest.WantShortGroups(t, allCommands(t)["reprosign"])
}

func TestGuessesAreNoCommandsAndLeadToCommandsThatExist(t *testing.T) {
	t.Parallel()
	for _, guess := range usage.Guesses() {
		all := allCommands(t)
		for _, typed := range guess.Typed {
			if all["reprosign "+typed] != nil {
				t.Errorf("%s is a command", typed)
			}
		}
		cmd, rest, err := all["reprosign"].Find(strings.Fields(guess.Command))
		testkit.Check(t, err)
		if err := cmd.ParseFlags(rest); err != nil {
			t.Errorf("%s: %v", guess.Command, err)
		}
		if err := cmd.ValidateArgs(cmd.Flags().Args()); err != nil {
			t.Errorf("%s: %v", guess.Command, err)
		}
		if err := cmd.ValidateRequiredFlags(); err != nil {
			t.Errorf("%s: %v", guess.Command, err)
		}
	}
}

func TestTextArgumentsBelongToCommandsThatExist(t *testing.T) {
	t.Parallel()
	all := allCommands(t)
	for _, path := range usage.CommandsWithTextArgument() {
		if all[path] == nil {
			t.Errorf("there is no command %s", path)
		}
	}
}

package daemon_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

func TestExitStatusTellsMistakesFromFailures(t *testing.T) {
	failed := errors.New("disk full")
	for _, test := range []struct {
		args   []string
		ends   error
		status int
	}{
		{nil, nil, 0},
		{nil, failed, failure.Failed},
		{nil, daemon.CheckRequired(daemon.Required{Setting: "name", What: "the key"}), failure.Usage},
		{[]string{"--listne", "x"}, nil, failure.Usage},
		{[]string{"--listen"}, nil, failure.Usage},
	} {
		cmd := daemon.Command(nil, "reprosign-test", "Test", options{}, func(context.Context, options) error { return test.ends })
		cmd.SetErr(&bytes.Buffer{})
		cmd.SetArgs(append([]string{}, test.args...))
		if status := daemon.Main(cmd); status != test.status {
			t.Errorf("%q, %v: status %d, want %d", test.args, test.ends, status, test.status)
		}
	}
}

func TestAnErrorCannotMoveTheCursor(t *testing.T) {
	file := filepath.Join(t.TempDir(), "escape.toml")
	if err := os.WriteFile(file, []byte(`"na\u001b[31mme" = 1`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := daemon.Command(nil, "reprosign-test", "Test", options{}, func(context.Context, options) error { return nil })
	var said bytes.Buffer
	cmd.SetErr(&said)
	cmd.SetArgs([]string{"--config", file})
	daemon.Main(cmd)
	if !strings.HasSuffix(said.String(), `no such setting: na\x1b[31mme`+"\n") {
		t.Errorf("got %q", said.String())
	}
}

func TestAnInterruptedCommandExitsAsAShellExpects(t *testing.T) {
	cmd := &cobra.Command{RunE: func(cmd *cobra.Command, _ []string) error {
		if err := syscall.Kill(os.Getpid(), syscall.SIGINT); err != nil {
			return err
		}
		<-cmd.Context().Done()
		return errors.New("not finished")
	}, SilenceErrors: true, SilenceUsage: true}
	cmd.SetErr(&bytes.Buffer{})
	cmd.SetArgs([]string{})
	if status := daemon.Main(cmd); status != failure.Interrupted {
		t.Errorf("status %d", status)
	}
}

func TestAMistypedCommandIsAnsweredWithTheRightOne(t *testing.T) {
	t.Parallel()
	nothing := func(context.Context, options) error { return nil }
	cmd := daemon.Command(nil, "reprosign-test", "Test", options{}, nothing)
	cmd.AddCommand(daemon.Command(nil, "check", "Check", options{}, nothing))
	for typed, want := range map[string]string{
		"chekc": `unknown command "chekc" for "reprosign-test"; did you mean check?`,
		"other": `unknown command "other" for "reprosign-test"`,
	} {
		cmd.SetArgs([]string{typed})
		if err := cmd.ExecuteContext(t.Context()); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestAllMissingSettingsAreNamedAtOnce(t *testing.T) {
	t.Parallel()
	err := daemon.CheckRequired(
		daemon.Required{Setting: "name", What: "the key"},
		daemon.Required{Setting: "policy", Value: "policy.json", What: "the policy"},
		daemon.Required{Setting: "nats.seed", What: "the seed"},
	)
	if want := "setting name is missing: it names the key\nsetting nats.seed is missing: it names the seed"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestACheckupGoesOnAfterAFailure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for output, want := range map[string][]string{
		"text": {"FAILED  policy: reading the pinned policy: ", "ok      state: " + dir + "/new/state, which will be created\n", "FAILED  spool: stat " + file + "/spool: not a directory\n"},
		"json": {`"schema": "reprosign/check/v1"`, `"ok": false`, `"found": "` + dir + `/new/state, which will be created"`},
	} {
		cmd := daemon.CheckCommand(nil, "Check", options{}, func(_ context.Context, c *daemon.Checkup, _ options) {
			c.Policy("")
			c.Directory("state", filepath.Join(dir, "new/state"))
			c.Directory("spool", filepath.Join(file, "spool"))
		})
		var said bytes.Buffer
		cmd.SetOut(&said)
		cmd.SetArgs([]string{"-o", output})
		if err := cmd.ExecuteContext(t.Context()); err == nil || err.Error() != "2 checks failed" {
			t.Errorf("%s: got %v", output, err)
		}
		for _, line := range want {
			if !strings.Contains(said.String(), line) {
				t.Errorf("%s: no %q in\n%s", output, line, &said)
			}
		}
	}
}

func TestACommandWithSettingsHasAnExampleAndCompletesChoices(t *testing.T) {
	for want, args := range map[string][]string{
		"reprosign-test check --config test.toml": {"check", "--help"},
		"text\njson\n": {"__complete", "check", "--output", ""},
	} {
		cmd := daemon.Command(nil, "reprosign-test", "Test", options{}, func(context.Context, options) error { return nil })
		cmd.AddCommand(daemon.CheckCommand(nil, "Check", options{}, func(context.Context, *daemon.Checkup, options) {}))
		var said bytes.Buffer
		cmd.SetOut(&said)
		cmd.SetErr(&said)
		cmd.SetArgs(args)
		daemon.Main(cmd)
		if !strings.Contains(said.String(), want) {
			t.Errorf("%q printed %q, want %q", args, &said, want)
		}
	}
}

package pacman

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func writeConfig(t *testing.T, text string) commandLine {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pacman.conf")
	testkit.Check(t, os.WriteFile(path, []byte(text), 0o644))
	return commandLine{known: true, config: path}
}

func TestEachRepositoryHasTheSettingsThatPacmanUses(t *testing.T) {
	c, err := readConfig(t.Context(), writeConfig(t, `[options]
SigLevel = Required DatabaseNever
DisableDownloadTimeout
[inherited]
[database]
SigLevel = DatabaseOptional
[packages]
SigLevel = PackageOptional
[inherited]
SigLevel = Never
`))
	testkit.Check(t, err)
	if !c.noDownloadTimeout {
		t.Error("DisableDownloadTimeout is ignored")
	}
	if want := []string{"inherited", "database", "packages"}; !slices.Equal(c.repositories, want) {
		t.Errorf("the repositories are %q, want %q", c.repositories, want)
	}
	for _, name := range c.repositories {
		if got := c.ignoresDatabaseSignature(name); got != (name != "database") {
			t.Errorf("[%s] ignores the signature of its database: %t", name, got)
		}
		if got := c.acceptsUnsignedPackages(name); got != (name == "packages") {
			t.Errorf("[%s] accepts unsigned packages: %t", name, got)
		}
	}
}

func TestASignatureThatPacmanIgnoresIsNoPartOfTheIndex(t *testing.T) {
	for level, want := range map[string]string{"DatabaseNever": "", "DatabaseOptional": "core.db.sig"} {
		dir := t.TempDir()
		testkit.Check(t, os.CopyFS(dir, fstest.MapFS{"sync/core.db": {}, "sync/core.db.sig": {Data: []byte("<html>")}}))
		c := parseConfig("[options]\nDBPath = " + dir + "\n[core]\nSigLevel = " + level + "\n")
		s := &store{config: c, names: c.repositories}
		if got := s.Indexes()[0].Signature; got != want {
			t.Errorf("with %s, the signature is %q, want %q", level, got, want)
		}
	}
}

// newPipe returns a named pipe. A program that opens it waits until another program opens the other end.
func newPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	testkit.Check(t, syscall.Mkfifo(path, 0o600))
	return path
}

func TestAProgramThatDoesNotAnswerIsNamed(t *testing.T) {
	_, err := outputWithin(t.Context(), time.Millisecond, process.Tool{Program: "pacman-conf", Args: []string{"--config", newPipe(t)}})
	if want := "pacman-conf did not answer within 1ms"; fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestAQueryEndsEvenIfAChildKeepsItsOutputOpen(t *testing.T) {
	started, never := newPipe(t), newPipe(t)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		_, _ = os.ReadFile(started)
	}()
	_, err := new(commandLine).query(ctx, "sh", "-c", `cat "$1" & : >"$0"; wait`, started, never)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func TestBeginEndsEvenIfItsInputStaysOpen(t *testing.T) {
	input, writer := io.Pipe()
	defer writer.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := (Manager{}).Begin(ctx, input); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

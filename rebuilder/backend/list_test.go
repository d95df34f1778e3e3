package backend_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestNamesAreSortedAndUnique(t *testing.T) {
	names := backend.Names()
	if !slices.IsSorted(names) || len(slices.Compact(slices.Clone(names))) != len(names) || !slices.Contains(names, "debian") {
		t.Errorf("names: %q", names)
	}
}

func TestEveryIndexFormatNamesAKnownBackend(t *testing.T) {
	for _, format := range indexformat.All() {
		if format.Backend != "" && !slices.Contains(backend.Names(), format.Backend) {
			t.Errorf("%s: back-end %q is not in the list", format.Name, format.Backend)
		}
	}
}

func TestAPublisherLearnsWhatEveryRebuilderWouldRefuse(t *testing.T) {
	for _, name := range append(backend.Names(), "of-a-later-version") {
		err := backend.CheckRecipe(attest.Request{Recipe: attest.Recipe{Backend: name, Parameters: map[string]string{"misspelt": "x"}}})
		refused := err != nil && strings.Contains(err.Error(), `unknown parameter "misspelt"`)
		if want := name != "command" && name != "of-a-later-version"; refused != want {
			t.Errorf("%s: got %v, want refused: %v", name, err, want)
		}
	}
}

func TestEachBackendIsEnabledByItsOwnSetting(t *testing.T) {
	enable := map[string]func(*backend.Config){
		"archlinux": func(a *backend.Config) { a.Environments = true },
		"command":   func(a *backend.Config) { a.Commands = []settings.Command{pinned(t, "build")} },
		"debian":    func(a *backend.Config) { a.Debian.Enabled = true },
		"git":       func(a *backend.Config) { a.Environments = true },
		"golang":    func(a *backend.Config) { a.Golang.Go = "/usr/bin/go" },
	}
	for _, name := range backend.Names() {
		agent := backend.Config{Backends: backend.DefaultSettings()}
		if enable[name] == nil {
			t.Fatalf("this test does not know the setting that enables %s", name)
		}
		enable[name](&agent)
		want := []string{name}
		if agent.Environments { // these need nothing else
			want = []string{"archlinux", "git"}
		}
		got, err := agent.Enabled()
		if err != nil || !slices.EqualFunc(got, want, func(b backend.Backend, name string) bool { return b.Name() == name }) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestSettingsThatCouldNotWorkAreRefused(t *testing.T) {
	changed := pinned(t, "build")
	changed.SHA256[0] ^= 1
	for _, c := range []struct {
		commands []settings.Command
		want     string
	}{
		{nil, "no back-end is configured"},
		{[]settings.Command{pinned(t, "")}, "unique name"},
		{[]settings.Command{pinned(t, "build"), pinned(t, "build")}, "unique name"},
		{[]settings.Command{changed}, "not the pinned"},
	} {
		_, err := backend.Config{Backends: settings.Backends{Commands: c.commands}}.Enabled()
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want …%s…", err, c.want)
		}
	}
}

// pinned installs an executable.
func pinned(t *testing.T, name string) settings.Command {
	t.Helper()
	path, content := filepath.Join(t.TempDir(), "executable"), []byte("#!/bin/sh\n")
	if err := os.WriteFile(path, content, 0o755); err != nil {
		t.Fatal(err)
	}
	return settings.Command{Name: name, Path: path, SHA256: attest.SHA256(content)}
}

package config_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/config"
)

// pipe returns a named pipe through which the text comes once.
func pipe(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	go func() {
		if err := os.WriteFile(path, []byte(text), 0); err != nil {
			t.Error(err)
		}
	}()
	return path
}

func TestAPipeCanBeReadLikeAFile(t *testing.T) {
	t.Parallel()
	if got, err := config.ReadFile(pipe(t, "hello"), 5); err != nil || string(got) != "hello" {
		t.Errorf("got %q, %v", got, err)
	}
	f, err := config.Open(pipe(t, "hello"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, r := range []io.Reader{f, io.NewSectionReader(f, 0, 100)} {
		got, err := io.ReadAll(r)
		if err != nil || string(got) != "hello" {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

func TestWhatIsNoFileIsCalledWhatItIs(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]string{t.TempDir(): "a directory", "/dev/null": "a device", "/nonexistent/file": "open /nonexistent/file"} {
		if _, err := config.Open(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q in it", path, err, want)
		}
	}
	if _, err := config.ReadFile(write(t, "123456"), 5); err == nil || !strings.Contains(err.Error(), "more than 5 bytes") {
		t.Errorf("too large: got %v", err)
	}
	if _, err := config.ReadText(write(t, "\xff\xfeb\x00a\x00"), 100); err == nil || !strings.Contains(err.Error(), "UTF-8") {
		t.Errorf("UTF-16: got %v", err)
	}
}

func TestAPolicyIsReadHoweverItWasSaved(t *testing.T) {
	t.Parallel()
	world := evidencetest.New(t, evidencetest.Options{})
	exact, err := world.Envelope.Encode()
	if err != nil {
		t.Fatal(err)
	}
	pretty := strings.NewReplacer(`{"payload":`, "{\n  \"payload\": ", `,"payloadType"`, ",\n  \"payloadType\"", "}]}", "}\n  ]\n}\n").Replace(string(exact))
	for name, text := range map[string]string{
		"line end": string(exact) + "\n", "blank lines": "\n" + string(exact) + "\n\n", "pretty": pretty,
		"Windows": "\ufeff" + strings.ReplaceAll(pretty, "\n", "\r\n"),
	} {
		chain, err := config.LoadPolicy(write(t, text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !bytes.Equal(chain.Newest().Envelope.Payload, world.Envelope.Payload) {
			t.Errorf("%s: what was signed is not the same", name)
		}
	}
	yaml, err := world.Policy.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := config.LoadPolicy(write(t, string(yaml))); err == nil || !strings.Contains(err.Error(), "not signed") {
		t.Errorf("without signatures: %v", err)
	}
}

func TestJSONThatIsLargeOnlyInMemoryIsRefused(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"deep":   strings.Repeat("[", 1<<20),
		"values": "[" + strings.Repeat("{},", 1<<20) + "{}]",
		"broken": `{"a":"\`,
		"twice":  `{"a":1,"a":2}`,
	} {
		if _, err := config.CanonicalJSON([]byte(text)); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if got, err := config.CanonicalJSON([]byte(`{"b":"[{\"[",  "a":[1]}`)); err != nil || string(got) != `{"a":[1],"b":"[{\"["}` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestTildeIsTheHomeDirectory(t *testing.T) {
	t.Parallel()
	type key struct {
		File string `toml:"file"`
	}
	type settings struct {
		Seed  string   `toml:"seed" help:"seed"`
		Other string   `toml:"other" help:"other"`
		Dirs  []string `toml:"dirs" help:"directories"`
		Keys  []key    `toml:"key"`
	}
	file := write(t, "seed = '~/seed'\nother = 'a~/b'\ndirs = ['/x', '~/y']\n[[key]]\nfile = '~/key.pem'\n")
	got, err := config.Load(config.Source{File: file, Environ: []string{"HOME=/home/ann"}}, settings{})
	if err != nil || got.Seed != "/home/ann/seed" || got.Other != "a~/b" || got.Dirs[1] != "/home/ann/y" || got.Keys[0].File != "/home/ann/key.pem" {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := config.Load(config.Source{File: file}, settings{}); err == nil || !strings.Contains(err.Error(), "HOME is not set") {
		t.Errorf("without HOME: %v", err)
	}
}

package checksums_test

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/checksums"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// check returns the refusal of a build with these files, or "".
func check(t *testing.T, files map[string]string) string {
	t.Helper()
	var set attest.Artifacts
	for name, content := range files {
		a, _, err := attest.HashArtifact(strings.NewReader(content), name, "file")
		testkit.Check(t, err)
		set = append(set, a)
	}
	set.Sort()
	err := checksums.Check(set, checksums.AllText, func(name string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(files[name])), nil })
	if refusal, ok := errors.AsType[*checksums.Error](err); ok {
		return refusal.Error()
	}
	testkit.Check(t, err)
	return ""
}

// run runs a script beside the file app, and returns what it prints.
func run(t *testing.T, script, input string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script)
	cmd.Dir = t.TempDir()
	cmd.Stdin = strings.NewReader(input)
	testkit.Check(t, os.WriteFile(filepath.Join(cmd.Dir, "app"), []byte("built"), 0o600))
	out, err := cmd.Output()
	if err != nil {
		t.Errorf("%s on %.100q: %v", script, input, err)
	}
	return string(out)
}

// wantChecked requires that a list passes only beside the file app that it was made for.
func wantChecked(t *testing.T, name, list string) {
	t.Helper()
	if got := check(t, map[string]string{name: list, "app": "built"}); got != "" {
		t.Errorf("%.100q: %s", list, got)
	}
	if check(t, map[string]string{name: list, "app": "other"}) == "" || check(t, map[string]string{name: list}) == "" {
		t.Errorf("%.100q passes without its file", list)
	}
}

var digest = attest.SHA256([]byte("built")).String()

func TestListsOfTheUsualProgramsAreChecked(t *testing.T) {
	t.Parallel()
	for _, program := range []string{
		"md5sum", "sha1sum", "sha224sum", "sha256sum -b", "sha384sum --tag", "sha512sum", "b2sum", "b2sum -l 256 --tag",
		"sha256sum <", "openssl sha256", "openssl sha3-256 <", "openssl sha512-256 -r",
	} {
		wantChecked(t, "notes", run(t, program+" ./app", ""))
	}
	wantChecked(t, "SHA256", run(t, `echo "SHA256 (app) = $(openssl sha256 -binary app | base64)"`, ""))
	wantChecked(t, "app.sha256", digest)
	wantChecked(t, "notes", "\ufeff"+digest+"  dist/linux/app\n")
	wantChecked(t, "SHA256SUMS", "\x00\n"+digest+"  app\n")
}

func TestEveryLineThatSha256sumTakesIsChecked(t *testing.T) {
	t.Parallel()
	padding := strings.Repeat(" \t", checksums.MaxLine)
	text := strings.Repeat("x", 2*checksums.MaxLine) + "\n"
	for _, list := range []string{
		digest + "  app\r\n", digest + " app", digest + "\t*app\n", `\` + digest + "  app\n", strings.ToUpper(digest) + "  app\n",
		"# Release\n\nSome text.\n    " + digest + "  app\nMore.\n", padding + digest + "  app\n", text + digest + " app\x00 b/c\n",
		"SHA256(app)" + padding + "=" + digest + "\r\n",
	} {
		run(t, "sha256sum -c", list)
		wantChecked(t, "notes", list)
	}
	wantChecked(t, "notes", text+"SHA256 (app) = "+digest+"\x00x\n") // coreutils 9.1 takes it, and 9.7 does not
}

func TestARefusalNamesLineAndCause(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		digest + "  app\n" + digest + "  copy\n": `doc.sha256:2: this list of checksums names "copy", which is not an output`,
		digest + "  doc\n":                       `wrong digest or an unknown algorithm for "doc"`,
		digest + "\n":                            `for "doc"`,
		digest[:36] + "  app\n":                  `for "app"`,
		"SHA256 (app\x00" + strings.Repeat("x", checksums.MaxLine) + ") = " + digest: "doc.sha256:1:",
	} {
		if got := check(t, map[string]string{"doc.sha256": list, "app": "built", "doc": ""}); !strings.Contains(got, want) {
			t.Errorf("got %q, want …%s…", got, want)
		}
	}
}

func TestOtherFilesWithDigestsAreNoLists(t *testing.T) {
	t.Parallel()
	if got := check(t, map[string]string{
		"requirements.txt": "six==1.16.0 \\\n    --hash=sha256:" + digest + "\n",
		"go.sum":           "golang.org/x/mod v0.1.0 h1:" + strings.Repeat("A", 43) + "=\n",
		"Cargo.lock":       `checksum = "` + digest + `"`,
		"ChangeLog":        digest[:40] + " Release\n" + digest + " Fix a fault\n",
		"COMMIT":           digest[:40] + "\n",
		"hello.changes":    "Checksums-Sha256:\n " + digest + " 5 hello.deb\n",
		"hello.tar":        "hello/\x00\x00\n" + digest + "  app\n",
		"empty":            "",
	}); got != "" {
		t.Error(got)
	}
}

func FuzzNothingBeforeAnEntryHidesIt(f *testing.F) {
	f.Add("SHA256 (a) = \x00\\")
	f.Fuzz(func(t *testing.T, before string) {
		if check(t, map[string]string{"SHA256SUMS": before + "\n" + digest + "  app\n"}) == "" {
			t.Error("the list passes")
		}
	})
}

package gitsource_test

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
)

func pointerTo(content string) string {
	return fmt.Sprintf("version https://git-lfs.github.com/spec/v1\noid sha256:%v\nsize %d\n", attest.SHA256([]byte(content)), len(content))
}

func withLFS(t *testing.T, files map[string]string) *gitsourcetest.Repository {
	t.Helper()
	files[".gitattributes"] = attributes
	r := gitsourcetest.New(t, files)
	r.Tag("v1")
	return r
}

// refusalOf fetches a tag whose build file has inputs with these contents, and requires a refusal.
func refusalOf(t *testing.T, r *gitsourcetest.Repository, inputs ...string) error {
	t.Helper()
	var selection gitsource.Selection
	for _, content := range inputs {
		selection.Inputs = append(selection.Inputs, attest.SHA256([]byte(content)))
	}
	options := gitsource.Options{Select: func(fs.FS) (gitsource.Selection, error) { return selection, nil }}
	_, err := gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir, Tag: "v1"}, t.TempDir(), options)
	if !errors.Is(err, gitsource.ErrMalformed) {
		t.Fatalf("got %v, want a refusal", err)
	}
	return err
}

func linesOf(t *testing.T, err error) []string {
	t.Helper()
	lacking, ok := errors.AsType[interface {
		error
		LinesToPaste() []string
	}](err)
	if !ok {
		t.Fatalf("%v has no lines to paste", err)
	}
	return lacking.LinesToPaste()
}

func TestTheInputForAnLFSPointerNamesTheFileAtItsForge(t *testing.T) {
	t.Parallel()
	r := withLFS(t, map[string]string{"d/a #1.bin": pointerTo("a")})
	for origin, files := range map[string]string{
		"git@github.com:o/r.git":                    "https://github.com/o/r/raw/" + r.Head(),
		"https://user:secret@gitlab.com/o/g/r.git":  "https://gitlab.com/o/g/r/-/raw/" + r.Head(),
		"ssh://git@gitlab.example.org:2222/o/r.git": "https://gitlab.example.org/o/r/-/raw/" + r.Head(),
		"https://codeberg.org/o/r":                  "https://codeberg.org/o/r/media/commit/" + r.Head(),
		"https://git.example.org/r":                 "https://SERVER",
	} {
		r.Git("config", "remote.origin.url", origin)
		lines := linesOf(t, refusalOf(t, r))
		if want := "    url: " + files + "/d/a%20%231.bin"; !slices.Contains(lines, want) {
			t.Errorf("%s: got %q, want the line %q", origin, lines, want)
		}
	}
}

func TestOnlyTheMissingInputsAreProposedAndEachOnce(t *testing.T) {
	t.Parallel()
	r := withLFS(t, map[string]string{"a.bin": pointerTo("a"), "b.bin": pointerTo("b"), "copy.bin": pointerTo("b")})
	digest := attest.SHA256([]byte("b")).String()
	want := []string{"  - name: lfs-" + digest[:16], "    url: https://SERVER/b.bin", "    sha256: " + digest}
	if got := linesOf(t, refusalOf(t, r, "a")); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoLinesAreProposedThatABuildFileCannotHold(t *testing.T) {
	t.Parallel()
	r := withLFS(t, map[string]string{"a.bin": pointerTo("a")})
	err := refusalOf(t, r, make([]string, gitsource.MaxInputs)...)
	if lines := linesOf(t, err); lines != nil {
		t.Errorf("got %q", lines)
	}
	if advice := fmt.Sprint(failure.Advice(err)); !strings.Contains(advice, "at most 128 inputs") {
		t.Errorf("the advice is %s", advice)
	}
}

func TestNoInputStandsInForAPointerThatMayMeanAnotherFile(t *testing.T) {
	t.Parallel()
	extension := "\next-0-zip sha256:" + attest.SHA256(nil).String() + "\noid"
	for cause, other := range map[string]string{
		"with an extension": strings.Replace(pointerTo("a"), "\noid", extension, 1),
		"outdated form":     strings.Replace(pointerTo("a"), "git-lfs", "hawser", 1),
		"different sizes":   strings.Replace(pointerTo("a"), "size 1", "size 2", 1),
	} {
		r := withLFS(t, map[string]string{"a.bin": pointerTo("a"), "b.bin": other})
		if err := refusalOf(t, r, "a"); !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want %q in it", err, cause)
		}
	}
}

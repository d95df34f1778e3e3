package wiretest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// EachReleased runs a test on the lines of a file that each released version has
// in internal/test/testdata/released; files is their pattern. What the file would be today
// is kept with the artifacts of the test, for the next version.
func EachReleased(t *testing.T, files, today string, test func(t *testing.T, then []string)) {
	t.Helper()
	testkit.Check(t, os.WriteFile(filepath.Join(t.ArtifactDir(), filepath.Base(files)), []byte(today), 0o644))
	found, err := filepath.Glob(files)
	if err != nil || len(found) == 0 {
		t.Fatalf("no released version has %s: %v", files, err)
	}
	for _, file := range found {
		data, err := os.ReadFile(file)
		testkit.Check(t, err)
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) { test(t, strings.Split(strings.TrimSpace(string(data)), "\n")) })
	}
}

// WantAnswers checks that answers, given with all members set, have those that
// they had in each released version. There may be more: their readers ignore
// what they do not know.
func WantAnswers(t *testing.T, files string, answers ...any) {
	t.Helper()
	now := map[string][]byte{}
	var today bytes.Buffer
	for _, answer := range answers {
		text, err := json.Marshal(answer)
		testkit.Check(t, err)
		_, name, _ := strings.Cut(fmt.Sprintf("%T", answer), ".")
		now[name] = text
		fmt.Fprintf(&today, "%s %s\n", name, text)
	}
	EachReleased(t, files, today.String(), func(t *testing.T, then []string) {
		for _, line := range then {
			name, answer, _ := strings.Cut(line, " ")
			WantMembers(t, name, []byte(answer), now[name])
		}
	})
}

// WantMembers checks that a JSON text has the members that it had, of the same kinds.
func WantMembers(t *testing.T, name string, then, now []byte) {
	t.Helper()
	had, err := Members(then)
	testkit.Check(t, err)
	has, err := Members(now)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	for member, kind := range had {
		if has[member] != kind {
			t.Errorf("%s: member %s is %q, was %q", name, member, has[member], kind)
		}
	}
}

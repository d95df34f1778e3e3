package wiretest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// EachReleased runs a subtest for each file that a released version of reprosign recorded
// in internal/test/testdata/released. files is a glob pattern that selects them, and the
// function test gets the lines of one file. today is the content that the current version
// would record. It is saved in the test's artifact directory, for the next release.
func EachReleased(t *testing.T, files, today string, test func(t *testing.T, recorded []string)) {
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

// WantAnswers checks that the responses in answers, which must have all members set, still
// have the JSON members that the files of [EachReleased] record. Each line of such a file
// has the name of a Go type and a response of that type. New members are allowed, because
// readers of responses ignore unknown members.
func WantAnswers(t *testing.T, files string, answers ...any) {
	t.Helper()
	current := map[string][]byte{}
	var today bytes.Buffer
	for _, answer := range answers {
		text, err := json.Marshal(answer)
		testkit.Check(t, err)
		_, name, _ := strings.Cut(fmt.Sprintf("%T", answer), ".")
		current[name] = text
		fmt.Fprintf(&today, "%s %s\n", name, text)
	}
	EachReleased(t, files, today.String(), func(t *testing.T, recorded []string) {
		for _, line := range recorded {
			name, answer, _ := strings.Cut(line, " ")
			WantMembers(t, name, []byte(answer), current[name])
		}
	})
}

// removedMembers matches the members whose removal is an upgrade step in the changelog. It
// is applied to the name of a response, followed by a space and the member's path.
var removedMembers = regexp.MustCompile(`^(PolicyPage|/api/v1/policies/\d+) (gone|added|keys)(\[\])?$`)

// WantMembers checks that the JSON text current has every member of recorded, with the same
// kind of value, except for removedMembers.
func WantMembers(t *testing.T, name string, recorded, current []byte) {
	t.Helper()
	had, err := Members(recorded)
	testkit.Check(t, err)
	has, err := Members(current)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	for member, kind := range had {
		if has[member] != kind && !removedMembers.MatchString(name+" "+member) {
			t.Errorf("%s: member %s is %q, was %q", name, member, has[member], kind)
		}
	}
}

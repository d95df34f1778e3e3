package lookalike_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
)

const (
	emptyTree = "4b825dc642cb6eb9a060e54bf8d69288fbee4904"
	person    = " A <a@example.org> 1700000000 +0000\n"
	gitTag    = "object " + emptyTree + "\ntype tree\ntag v1\ntagger" + person + "\ntext\n"
)

// gitVerifies reports why Git takes a signed file neither for a tag nor for a commit.
func gitVerifies(t *testing.T, file string) error {
	t.Helper()
	dir := treeWithKeyring(t, map[string]string{})
	must(t, dir, "", "git", "init", "-q")
	verify := func(kind, object string) error {
		id := must(t, dir, object, "git", "hash-object", "--literally", "-w", "--stdin", "-t", kind)
		_, err := run(t, dir, "", "git", "verify-"+kind, strings.TrimSpace(id))
		return err
	}
	signature := string(openpgp.Armor(sign(t, file)))
	if header, message, _ := strings.Cut(file, "\n\n"); strings.HasPrefix(file, "tree ") {
		return verify("commit", header+"\ngpgsig "+strings.ReplaceAll(strings.TrimSpace(signature), "\n", "\n ")+"\n\n"+message)
	}
	return verify("tag", file+signature)
}

func TestWhatGitVerifiesIsRefused(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ file, want string }{
		"a tag":                    {gitTag, "Git would read"},
		"a commit":                 {"tree " + emptyTree + "\nauthor" + person + "committer" + person + "\ntext\n", "Git would read"},
		"a tagger after any text":  {"Read me.\n" + strings.Repeat("x", 9000) + "\ntagger" + person, "tagger"},
		"a tag after a blank line": {"\n" + gitTag, ""},
		"a tag in a later part":    {"Read me.\n\n" + gitTag, ""},
		"a tag after a zero byte":  {"\x7fELF\x00\n" + gitTag, ""},
		"a list of words":          {"tag 1\ntagger 2\n", ""},
		"text about trees":         {"tree of life\n\ntext\n", ""},
		"text about objects":       {"object Main {\n}\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantAgreement(t, test.file, test.want, gitVerifies)
		})
	}
}

func TestOtherPayloadsOfGitAreRefused(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"certificate version 0.1\npusher" + person, "tree " + strings.Repeat("Ab", 32) + "\n", "object " + emptyTree + "\n"} {
		if check(t, file) == nil {
			t.Errorf("%q passes", file)
		}
	}
}

package setup

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newTagKey returns a value for --tag-key.
func newTagKey(t *testing.T) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	testkit.Check(t, exec.CommandContext(t.Context(), "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", file).Run())
	return []string{"widget=" + file + ".pub"}
}

func newGitInstallation(t *testing.T, tagKeys []string) Installation {
	t.Helper()
	in := newInstallation(t)
	o := InitOptions{Answers: in.Answers, TagKeys: tagKeys}
	in.tagKeys = testkit.Must(o.readTagKeys())
	in.Answers = o.Answers
	return in
}

func TestTagKeysMakeAStrictFirstSuiteWithAnyOtherAnswers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change   func(*Answers)
		filesKey KeyType
		rule     attest.IndexRule
	}{
		"apt":              {func(*Answers) {}, RSA4096, attest.IndexAll},
		"pacman":           {func(a *Answers) { a.Repository = "pacman" }, RSA4096, attest.IndexAll},
		"no repository":    {func(a *Answers) { a.Repository = "" }, RSA4096, ""},
		"no signer":        {func(a *Answers) { a.HSM = NoHSM }, RSA4096, attest.IndexAll},
		"apt, imported":    {func(a *Answers) { a.Imported = true }, RSA4096, attest.IndexAll},
		"pacman, imported": {func(a *Answers) { a.Repository, a.Imported = "pacman", true }, "", attest.IndexAll},
		"rule":             {func(a *Answers) { a.Rule = "report" }, RSA4096, attest.IndexReport},
		"key type":         {func(a *Answers) { a.KeyType = Ed25519 }, Ed25519, attest.IndexAll},
	} {
		in := newGitInstallation(t, newTagKey(t))
		in.Repository = "apt"
		c.change(&in.Answers)
		if _, err := in.Plan().Make(t.Context()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		s := testkit.Must(config.LoadPolicy(in.PolicyFile())).Newest().Suites[0]
		for fact, holds := range map[string]bool{
			"only signed tags": s.RequiresSignedTags(),
			"confirmed builds": s.ConfirmedBuilds,
			"rpm headers":      s.RPMHeaders,
			"the key's type":   in.FilesKey().Type == c.filesKey,
			"the rule":         c.rule == "" || s.Indexes[0].Rule == c.rule,
		} {
			if !holds {
				t.Errorf("%s: the suite lacks %s", name, fact)
			}
		}
	}
}

func TestInitAsksNothingMoreWithATagKey(t *testing.T) {
	t.Parallel()
	i := Installer{Ask: func(_ context.Context, question string) (string, error) {
		t.Errorf("init asks: %s", question)
		return "", nil
	}}
	dir := filepath.Join(t.TempDir(), "new")
	answers := Answers{Name: "log.example.org", UserID: "Example", HSM: SoftwareHSM}
	_, _, err := i.Init(t.Context(), InitOptions{Answers: answers, TagKeys: newTagKey(t), Dir: dir, DryRun: true})
	testkit.Check(t, err)
	if _, err := os.Stat(dir); err == nil {
		t.Error("the dry run has created the directory")
	}
}

func TestInitRefusesATagKeyForASourceThatNoProjectCanHave(t *testing.T) {
	t.Parallel()
	file := strings.TrimPrefix(newTagKey(t)[0], "widget=")
	for source, wantRefusal := range map[string]bool{
		"widget": false, "Ping_exporter": false, "tools-*": false, "*": false,
		"example/widget": true, "https://github.com/example/widget": true, "my widget": true, "*-tools": true,
	} {
		o := InitOptions{TagKeys: []string{source + "=" + file}}
		if _, err := o.readTagKeys(); (err != nil) != wantRefusal {
			t.Errorf("%s: got %v, want a refusal: %t", source, err, wantRefusal)
		}
	}
}

func TestARepeatedInitNeitherLosesNorIgnoresTagKeys(t *testing.T) {
	t.Parallel()
	keys := newTagKey(t)
	complete := newGitInstallation(t, keys)
	testkit.Must(complete.Plan().Make(t.Context()))
	interrupted := newGitInstallation(t, keys)
	interrupted.Certify = func(context.Context, SigningKey) ([]byte, error) { return nil, context.Canceled }
	if _, err := interrupted.Plan().Make(t.Context()); err == nil {
		t.Fatal("init was not interrupted")
	}
	for name, c := range map[string]struct {
		in      Installation
		keys    []string
		refusal string
	}{
		"interrupted, with the key": {interrupted, keys, ""},
		"interrupted, without":      {interrupted, nil, "pass the flag again"},
		"complete, with the key":    {complete, keys, ""},
		"complete, without":         {complete, nil, ""},
		"complete, another key":     {complete, newTagKey(t), "--tag-key differs"},
		"created without a key":     {installed(t), keys, "created without --tag-key"},
	} {
		_, _, err := Installer{}.Init(t.Context(), InitOptions{Dir: c.in.Dir, TagKeys: c.keys, DryRun: true})
		if c.refusal == "" && err == nil {
			continue
		}
		if c.refusal == "" || err == nil || !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", name, err, c.refusal)
		}
	}
}

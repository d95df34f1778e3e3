package policy_test

import (
	"bytes"
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var tagRule = evidencetest.TagRule

// gitPolicy lets its publisher request every source, from Git too.
func gitPolicy(rules ...policy.TagRule) policy.Policy {
	p := newPolicy(2, 0, "alpha", "beta", "gamma")
	p.Publishers[0].Sources = []string{"*"}
	s := &p.Suites[0]
	s.Backends, s.Tags = append(s.Backends, attest.GitBackend), rules
	return p
}

func TestTheNarrowestTagRuleCountsForEverySpelling(t *testing.T) {
	t.Parallel()
	rules := []policy.TagRule{tagRule("*", "ann"), tagRule("hello*", "ann"), tagRule("Hello_World", "ann"), tagRule("hello.world*", "ann"), tagRule("oslo.*", "ann")}
	for range 2 { // whatever their order
		slices.Reverse(rules)
		s := policy.Suite{Tags: rules}
		for source, want := range map[string]string{
			"hello-world": "Hello_World", "HELLO._.world": "Hello_World", "hello-worlds": "hello.world*", "hello": "hello*",
			"oslo_config": "oslo.*", "oslo": "*", "other": "*",
		} {
			if got := s.TagRule(source); got == nil || got.Source != want {
				t.Errorf("%s: rule %v, want %s", source, got, want)
			}
		}
	}
	if keys := (&policy.Suite{Tags: []policy.TagRule{tagRule("hello", "ann")}}).TagKeys("hello2"); keys != nil {
		t.Errorf("another source needs %v", keys)
	}
}

func TestTagRulesAndImagesDecideAdmission(t *testing.T) {
	t.Parallel()
	image := evidencetest.Git().Image
	other := strings.Replace(image, "1a", "2b", 1)
	p := gitPolicy(tagRule("hello-world", "ann"))
	p.Suites[0].Images = []string{image}
	for _, c := range []struct{ source, backend, image, want string }{
		{"hello-world", "git", "", ""},
		{"hello-world", "git", image, ""},
		{"hello", "golang", "", ""},
		{"hello", "command", other, ""}, // the parameter means something else there
		{"hello-world", "golang", "", "only from a signed Git tag"},
		{"Hello_World", "command", "", `tag rule "hello-world"`},
		{"hello.world", "command", "", "submit git+URL@TAG"},
		{"hello", "git", other, "reprosign policy edit --suite stable --image " + other + " --key KEY"},
		{"hello", "git", "example.org/builder:latest", "a tag can be moved"},
		{"hello", "git", "example.org/$(id)@sha256:" + strings.Repeat("1a", 32), "expected REGISTRY/NAME"},
	} {
		err := p.Admit(attest.Request{
			Publisher: "builds", Suite: "stable", Source: c.source, Architecture: "amd64",
			Recipe: attest.Recipe{Backend: c.backend, Parameters: map[string]string{"image": c.image}},
		})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestASuiteOfSignedTagsAdmitsNoSourceWithoutARule(t *testing.T) {
	t.Parallel()
	closed := gitPolicy(tagRule("hello", "ann"))
	closed.Suites[0].SignedTagsOnly = true
	p := testkit.Must(policy.ParseYAML(testkit.Must(closed.YAML())))
	p = testkit.Must(policy.Parse(testkit.Must(p.Encode())))
	if p.Format() != 4 {
		t.Errorf("format %d, want 4", p.Format())
	}
	admit := func(source, backend string) error {
		return p.Admit(attest.Request{Publisher: "builds", Suite: "stable", Source: source, Architecture: "amd64", Recipe: attest.Recipe{Backend: backend}})
	}
	testkit.Check(t, admit("Hello", "git"))
	for _, backend := range p.Suites[0].Backends {
		if err := admit("hello-extras", backend); err == nil || !strings.Contains(err.Error(), "--suite stable --tag-key") {
			t.Errorf("another source with %s: %v", backend, err)
		}
	}
	p.Suites[0].Tags = nil
	if err := p.Check(); err != nil || admit("hello", "git") == nil {
		t.Errorf("without its last rule the suite is open or invalid: %v", err)
	}
}

func TestATagRuleReservesTheFileNamesOfItsSources(t *testing.T) {
	t.Parallel()
	s := policy.Suite{Tags: []policy.TagRule{
		tagRule("hello", "ann", "bob"), tagRule("hello-cli", "ann"), tagRule("lib*", "cem"), tagRule("libz", "dan"), tagRule("mixed", "ann", "dan"),
	}}
	for _, c := range []struct {
		source, file string
		allowed      bool
	}{
		{"Hello", "hello-1.2.tar.gz", true},
		{"hello-cli", "hello_v1.2_linux_amd64", true}, // ann could release hello anyway
		{"hello-extras", "hello_extras-1.0-py3-none-any.whl", true},
		{"libz", "libz-1.0.tar", true},
		{"libz", "libfoo-1.0.tar", false},
		{"other", "hello", false},
		{"other", "other@1@amd64@hello-1.2.tar.gz", false},
		{"other", "other@1@amd64@libfoo.so", false},
		{"other", "third@1@amd64@SHA256SUMS", false},
		{"other", "other@1@amd64@SHA256SUMS", true},
		{"other", "Hello_v1.2_linux_amd64", false},
		{"hello-1", "hello-1.2.tar.gz", false},
		{"mixed", "hello-1.2.tar.gz", false},
		{"hello", "libfoo.so", false},
		{"libfoo", "libz-1.0.tar", false},
	} {
		if err := s.CheckFileName(c.source, c.file); (err == nil) != c.allowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestTheNarrowestRuleThatReservesAFileNameCounts(t *testing.T) {
	t.Parallel()
	s := policy.Suite{Tags: []policy.TagRule{tagRule("*", "ann"), tagRule("hello-*", "cem"), tagRule("hello", "bob"), tagRule("helloctl*", "bob")}}
	for file, allowed := range map[string]bool{
		"hello-1.2.tar.gz": true, "helloctl_v1.2_linux_amd64": true, "nova-30.0.tar.gz": false, "hello-cli-1.2.tar.gz": false,
		"SHA256SUMS": false, "hello@1@amd64@SHA256SUMS": true, "hello@1@amd64@tool_Linux_x86_64.tar.gz": true,
		"hello@1@amd64@nova-30.0.tar.gz": false, "hello@1@amd64@nova-30.tar.gz": false,
	} {
		if err := s.CheckFileName("hello", file); (err == nil) != allowed {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestMalformedTagRulesAndImagesAreRefused(t *testing.T) {
	t.Parallel()
	key := func(k policy.TagKey) func(*policy.Suite) { return func(s *policy.Suite) { s.Tags[0].Keys[0] = k } }
	ssh := evidencetest.TagKey("ann").SSH
	for want, change := range map[string]func(*policy.Suite){
		"require the back-end git":  func(s *policy.Suite) { s.Backends = []string{"golang"} },
		"tags: 0 entries":           func(s *policy.Suite) { s.Tags = s.Tags[:0] },
		"keys: 0 entries":           func(s *policy.Suite) { s.Tags[0].Keys = nil },
		"keys: 65 entries":          func(s *policy.Suite) { s.Tags[0].Keys = make([]policy.TagKey, policy.MaxTagKeys+1) },
		"for the same sources":      func(s *policy.Suite) { s.Tags = append(s.Tags, tagRule("Hello.World", "bob")) },
		"is listed twice":           func(s *policy.Suite) { s.Tags[0] = tagRule("hello", "ann", "ann") },
		"asterisk":                  func(s *policy.Suite) { s.Tags[0].Source = "*-world" },
		"expected REGISTRY/NAME":    func(s *policy.Suite) { s.Images = []string{"python@sha256:" + strings.Repeat("1a", 32)} },
		"either openpgp or ssh":     key(policy.TagKey{SSH: ssh, OpenPGP: []byte{1}}),
		"OpenPGP key of 32769":      key(policy.TagKey{OpenPGP: make([]byte, policy.MaxTagKey+1)}),
		"without a comment":         key(policy.TagKey{SSH: ssh + " ann@example.org"}),
		"its type, one space and b": key(policy.TagKey{SSH: strings.Replace(ssh, "ssh-ed25519", "ssh-rsa", 1)}),
	} {
		p := gitPolicy(tagRule("hello-world", "ann"))
		change(&p.Suites[0])
		if err := p.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want …%s…", err, want)
		}
	}
}

func TestOnlyTagRulesAndImagesNeedFormat3(t *testing.T) {
	t.Parallel()
	plain, tags, images := gitPolicy(), gitPolicy(tagRule("*", "ann")), gitPolicy()
	images.Suites[0].Images = []string{evidencetest.Git().Image}
	if got := []uint64{plain.Format(), tags.Format(), images.Format()}; !slices.Equal(got, []uint64{1, 3, 3}) {
		t.Errorf("formats %v", got)
	}
}

// The last line of base64 may look like a number or like true.
func TestEveryKeySurvivesYAML(t *testing.T) {
	t.Parallel()
	survives := func(key []byte) {
		p := gitPolicy(tagRule("*", "ann"))
		p.Suites[0].Tags[0].Keys = append(p.Suites[0].Tags[0].Keys, policy.TagKey{OpenPGP: key})
		p.Suites[0].Images = []string{"[::1]:5000/builder:3.13@sha256:" + strings.Repeat("1a", 32)}
		again, err := policy.ParseYAML(testkit.Must(p.YAML()))
		if err != nil || !bytes.Equal(testkit.Must(p.Encode()), testkit.Must(again.Encode())) {
			t.Errorf("key %x: %v", key, err)
		}
	}
	for _, line := range []string{"1234", "true", "null", "0x10", "1e10", "+123", "0o17", "NULL", "////"} {
		survives(append(make([]byte, 57), testkit.Must(base64.StdEncoding.DecodeString(line))...))
	}
	survives(bytes.Repeat([]byte{0xd7, 0x5d, 0x75}, policy.MaxTagKey/3)) // lines of digits
}

func TestAdminsSeeWhoseKeyItIs(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "key")
	if out, err := exec.CommandContext(t.Context(), "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", file).CombinedOutput(); err != nil {
		t.Fatalf("ssh-keygen: %v: %s", err, out)
	}
	listed := strings.Fields(string(testkit.Must(exec.CommandContext(t.Context(), "ssh-keygen", "-l", "-f", file).Output())))
	ann, bob := evidencetest.Certify(t, "ann"), evidencetest.Certify(t, "bob")
	p := gitPolicy(policy.TagRule{Source: "hello", Keys: []policy.TagKey{
		{OpenPGP: ann.Binary()}, {SSH: strings.TrimSpace(string(testkit.Must(os.ReadFile(file + ".pub"))))},
	}})
	want := []string{
		"  Source hello is released only from a Git tag that is signed by OpenPGP key " + ann.Fingerprint() + ` ("ann <ann@example.org>") or SSH key ` + listed[1] + " (ssh-ed25519).",
		"  For a source without tag keys, the publisher chooses the commit.",
	}
	if diff := cmp.Diff(want, slices.DeleteFunc(p.Sentences(), func(s string) bool { return !strings.Contains(s, " tag ") })); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	misleading := bytes.Replace(testkit.Must(p.YAML()), []byte(ann.Fingerprint()), []byte(bob.Fingerprint()), 1)
	if _, err := policy.ParseYAML(misleading); err == nil || !strings.Contains(err.Error(), "does not belong to this OpenPGP key "+ann.Fingerprint()) {
		t.Errorf("YAML with the fingerprint of another key: %v", err)
	}
	if both := (policy.TagKey{OpenPGP: slices.Concat(ann.Binary(), bob.Binary())}).String(); !strings.Contains(both, bob.Fingerprint()) {
		t.Errorf("a second certificate hides in %s", both)
	}
}

func TestAReleaseFromGitSaysWhyAnAgentDidNotBuild(t *testing.T) {
	t.Parallel()
	c := newCase(gitPolicy())
	c.Request.Recipe = evidencetest.GitRecipe(attest.GitSource{Commit: "c0"})
	refusal := report("beta", attest.BuildFailed)
	refusal.Environment = map[string]string{attest.EnvironmentFound: "tag v1 is not signed"}
	c.Votes = []policy.Vote{faultReport("alpha", attest.InfraError, attest.CauseConfiguration, "configure the back-end git", 0), refusal}
	c.Votes = append(c.Votes, faultReport("gamma", attest.InfraError, attest.CauseConfiguration, "upgrade reprosign-rebuilder to the publisher's version", 0))
	got := policy.Evaluate(c, c.Opening.Opened+1).Progress
	for _, want := range []string{"alpha could not build: the rebuilder is not set up for it (fix: let the rebuilder install", "beta failed to build: tag v1 is not signed", "gamma could not build"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in: %s", want, got)
		}
	}
}

func TestWhatABuildFromGitHasMadeOrPrintedIsQuotedOnlyAfterTheEmbargo(t *testing.T) {
	t.Parallel()
	c := newCase(gitPolicy())
	c.Request.Recipe = evidencetest.GitRecipe(attest.GitSource{Commit: "c0"})
	failed := faultReport("alpha", attest.BuildFailed, attest.CauseSource, "rename secret.deb", 0)
	failed.Environment[attest.EnvironmentFound] = `output "secret.deb" is damaged`
	failed.Log = attest.SHA256([]byte("log"))
	c.Votes = []policy.Vote{failed}
	verdict := policy.Evaluate(c, c.Opening.Opened+1)
	if want := `output "secret.deb" is damaged (fix: rename secret.deb)`; !strings.Contains(verdict.Explanation, want) {
		t.Errorf("no %q in: %s", want, verdict.Explanation)
	}
	if shown := verdict.Progress + verdict.ProgressCode.Detail; strings.Contains(shown, "secret") {
		t.Errorf("the progress names a built file: %s", shown)
	}
}

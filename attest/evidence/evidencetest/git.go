package evidencetest

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// Git returns the Git source of the test releases in a [World] that is built with
// [FromGit].
func Git() attest.GitSource {
	return attest.GitSource{
		Repository: "https://example.org/hello.git", Tag: "v" + Version, Commit: strings.Repeat("c0", 20),
		Image: "example.org/builder@sha256:" + strings.Repeat("1a", 32), Subdirectory: "tools/hello",
	}
}

// GitRecipe returns a recipe of the back-end git.
func GitRecipe(from attest.GitSource) attest.Recipe {
	r := attest.Recipe{
		Backend:    attest.GitBackend,
		Parameters: map[string]string{"repository": from.Repository, "tag": from.Tag, "commit": from.Commit},
		Sources:    []attest.Source{{Name: from.Commit + ".pack", SHA256: attest.SHA256([]byte("source")), Size: 6}},
	}
	if from.Image != "" {
		r.Parameters["image"] = from.Image
	}
	if from.Subdirectory != "" {
		r.Parameters["subdirectory"] = from.Subdirectory
	}
	return r
}

// TagKey returns a made-up public SSH key for the named holder. It has no private key.
func TagKey(holder string) policy.TagKey {
	point := attest.SHA256([]byte("tags of " + holder))
	blob := append([]byte("\x00\x00\x00\x0bssh-ed25519\x00\x00\x00\x20"), point[:]...)
	return policy.TagKey{SSH: "ssh-ed25519 " + base64.StdEncoding.EncodeToString(blob)}
}

// TagRule returns a tag rule, which requires that the Git tags of source are signed with
// the [TagKey] of one of holders. source is a name, or a prefix followed by *.
func TagRule(source string, holders ...string) policy.TagRule {
	rule := policy.TagRule{Source: source}
	for _, holder := range holders {
		rule.Keys = append(rule.Keys, TagKey(holder))
	}
	return rule
}

// FromGit returns the options for a world that releases from Git, with the given tag rules.
func FromGit(rules ...policy.TagRule) Options {
	return Options{Recipe: GitRecipe(Git()), Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		s.Backends, s.Images, s.Tags = append(s.Backends, attest.GitBackend), []string{Git().Image}, rules
	}}
}

// fromSignedTags is [FromGit] for a suite that releases no other source than [Source].
func fromSignedTags() Options {
	o := FromGit(TagRule(Source, "ann"))
	addRule := o.Change
	o.Change = func(p *policy.Policy) {
		addRule(p)
		p.Suites[0].SignedTagsOnly = true
	}
	return o
}

// withQualifiedName is [FromGit] with a file that has a qualified name,
// source@version@architecture@SHA256SUMS. The prefix distinguishes it from the SHA256SUMS
// of sources with other tag keys.
func withQualifiedName() Options {
	o := FromGit(TagRule("*", "ann"), TagRule(Source, "bob"))
	o.Files = []string{Source + "@" + Version + "@" + Architecture + "@SHA256SUMS"}
	return o
}

// soundGit returns the test cases for valid evidence of releases from Git.
func soundGit() []Sound {
	return []Sound{
		{Name: "with a qualified name", World: withQualifiedName(), Unwitnessed: true},
		{Name: "from a suite of signed tags", World: fromSignedTags(), Unwitnessed: true},
		{Name: "from a commit that the publisher chose", World: FromGit(TagRule("other", "ann")), Unwitnessed: true},
		{Name: "from a signed tag", World: FromGit(TagRule("*", "ann"), TagRule("hello-*", "dan"), TagRule("Hello", "bob", "cem")), Unwitnessed: true},
	}
}

// spoiledGit returns the test cases whose request or file names violate the suite's rules
// for Git.
func spoiledGit() []Spoil {
	request := func(change func(*attest.Request)) func(testing.TB, *Release, *evidence.Bundle) {
		return func(tb testing.TB, r *Release, b *evidence.Bundle) {
			request, err := attest.ParseRequest(r.Request.Payload)
			if err != nil {
				tb.Fatal(err)
			}
			change(&request)
			b.Request = seal(tb, r.World.Publisher, request)
		}
	}
	return []Spoil{
		{Name: "an image that the suite has not", World: FromGit(), Step: "request", Why: "--image", Spoil: request(func(r *attest.Request) {
			r.Recipe.Parameters["image"] = "example.org/builder@sha256:" + strings.Repeat("2b", 32)
		})},
		{Name: "another back-end for a source with tag keys", World: FromGit(TagRule(Source, "ann")), Step: "request", Why: "signed Git tag", Spoil: request(func(r *attest.Request) {
			r.Source, r.Recipe.Backend = strings.ToUpper(Source), "command"
		})},
		{Name: "a source without tag keys in a suite of signed tags", World: fromSignedTags(), Step: "request", Why: "no tag key", Spoil: request(func(r *attest.Request) {
			r.Source += "-extras"
		})},
		{Name: "a qualified name of another source", World: withQualifiedName(), Step: "artifacts", Why: "another source", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Artifacts[0].Name = "other@1.0@amd64@SHA256SUMS"
		}},
		{Name: "the file name of another source", World: FromGit(TagRule("*", "ann"), TagRule(Source, "bob")), Step: "artifacts", Why: "reserved", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Artifacts[len(b.Artifacts)-1].Name = "other_1.0_amd64.deb"
		}},
	}
}

// gitChanges returns changes to the suite's rules for Git, with their effect on earlier
// evidence. The files of a release are named hello-0000_…, so a rule for "hello-0*"
// reserves their names for other sources.
func gitChanges() []policyChange {
	tags := func(rules ...policy.TagRule) step {
		return editRules(func(_ *policy.Policy, s *policy.Suite) { s.Tags = rules })
	}
	requireSignedTags := editRules(func(_ *policy.Policy, s *policy.Suite) { s.SignedTagsOnly = true })
	const whyUnsigned = "may lack a signature"
	return []policyChange{
		{name: "one more tag key", world: FromGit(TagRule(Source, "ann")), step: tags(TagRule("*", "ann", "bob"))},
		{name: "the first tag key", world: FromGit(), step: tags(TagRule(Source, "ann")), needsProof: whyUnsigned},
		{name: "a tag key removed", world: FromGit(TagRule(Source, "ann", "bob")), step: tags(TagRule(Source, "ann")), needsProof: whyUnsigned},
		{name: "a narrower rule for the file name", world: FromGit(TagRule("*", "ann")), step: tags(TagRule("*", "ann"), TagRule(Source+"-0*", "bob")), needsProof: "reserved"},
		{name: "a file name reserved", world: FromGit(), step: tags(TagRule(Source+"-0*", "ann")), needsProof: "reserved"},
		{name: "only signed tags", world: FromGit(TagRule("other", "ann")), step: requireSignedTags, needsProof: "no tag key"},
		{name: "an image removed", world: FromGit(), step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Images = nil }), needsProof: "image"},
	}
}

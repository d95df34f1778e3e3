package policyedit

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// ForGit returns a copy of model that releases only from Git tags. It allows all kinds of
// files, because a project's build commands can produce any kind.
func ForGit(model policy.Suite) policy.Suite {
	model.Backends = []string{attest.GitBackend}
	model.Recipes = nil
	model.Kinds = slices.Clone(kinds)
	return model
}

// TagKeyFile is a file of tag keys: the public keys of maintainers, one of whom must have
// signed a Git tag before it is released. A tag rule in the policy lists the tag keys for a
// source, which is the name of a project.
type TagKeyFile struct {
	// Source is the name of a source, or a pattern. If it is empty, a key that the suite
	// already has keeps its sources, and a new key applies to all sources.
	Source string
	Keys   []policy.TagKey
}

// ReadTagKeys reads the files that arguments of the form [SOURCE=]FILE name.
func ReadTagKeys(args []string) ([]TagKeyFile, error) {
	var all []TagKeyFile
	for _, arg := range args {
		source, file, found := strings.Cut(arg, "=")
		// The name of an existing file may itself contain "=".
		if _, err := os.Stat(arg); err == nil || !found {
			source = ""
			file = arg
		} else if source == "" {
			return nil, failure.Usagef("--tag-key %s: the source before = is empty; * stands for all sources", arg)
		}
		data, err := userfile.ReadDecoded(file, openpgp.MaxKeyring)
		if err != nil {
			return nil, fmt.Errorf("--tag-key: %w", err)
		}
		keys, err := gitsource.ReadKeys(data)
		if err != nil {
			return nil, failure.Advise(failure.Usagef("--tag-key %s: %w", file, err),
				"pass the output of gpg --export FINGERPRINT, or the .pub file of an SSH key")
		}
		all = append(all, TagKeyFile{source, keys})
	}
	return all, nil
}

// Git is a change of how one suite releases from Git: its tag keys, and the container
// images and Debian release that its builds use.
type Git struct {
	Suite          string // may be empty if only one suite has the back-end git
	TagKeys        []TagKeyFile
	RemoveTagKeys  []string // [SOURCE=]FINGERPRINT
	RemoveTagRules []string // sources, as the rules name them
	Images         []string
	RemoveImages   []string
	SignedTagsOnly *bool // nil changes nothing
	// Archives are the archives of a Debian release. They replace the suite's apt archives.
	Archives []policy.Archive
}

// IsZero reports whether nothing is to be changed.
func (g Git) IsZero() bool {
	return len(g.TagKeys) == 0 && g.SignedTagsOnly == nil && g.Archives == nil &&
		len(slices.Concat(g.RemoveTagKeys, g.RemoveTagRules, g.Images, g.RemoveImages)) == 0
}

// Apply is a [Change]. A tag key replaces every key with the same fingerprint in the whole
// policy, so that a renewal or a revocation takes effect everywhere.
//
// Apply rejects a tag key that the policy also uses to sign built files or indexes. The
// policy format allows that, but such a key ends up in a file of tag keys only by mistake.
// A key for approved files and tags is accepted, because it signs tags.
func (g Git) Apply(p *policy.Policy) error {
	if g.IsZero() {
		return nil
	}
	s, err := gitSuite(p, g.Suite)
	if err != nil {
		return err
	}
	if g.SignedTagsOnly != nil {
		s.SignedTagsOnly = *g.SignedTagsOnly
	}
	if g.Archives != nil {
		useArchives(p, s, g.Archives)
	}
	for _, step := range []struct {
		args  []string
		apply func(*policy.Suite, string) error
	}{
		{g.RemoveTagKeys, removeTagKey},
		{g.RemoveTagRules, removeTagRule},
		{g.RemoveImages, removeImage},
		{g.Images, addImage},
	} {
		for _, arg := range step.args {
			if err := step.apply(s, arg); err != nil {
				return err
			}
		}
	}
	for _, file := range g.TagKeys {
		for _, key := range file.Keys {
			if suites, indexes := p.Uses(key.Fingerprint()); suites+indexes > 0 {
				return failure.Advise(failure.Usagef("--tag-key: %v signs files or indexes in this policy, so it cannot be a tag key", key),
					"export only the maintainer's key, with gpg --export FINGERPRINT; an address selects every key whose user id contains it")
			}
			renewTagKey(p, key)
			addTagKey(s, file.Source, key)
		}
	}
	for _, rule := range s.Tags {
		if len(rule.Keys) == 0 {
			return failure.Advise(failure.Usagef("the tag rule for %s would have no key left", rule.Source),
				"add another key with --tag-key '%[1]s=FILE'; or remove the rule with --remove-tag-rule '%[1]s', which may let the publisher choose the commit", rule.Source)
		}
	}
	return nil
}

// gitSuite returns the named suite, which must have the Git back-end. If name is empty, it
// returns the only such suite.
func gitSuite(p *policy.Policy, name string) (*policy.Suite, error) {
	var names []string
	for i := range p.Suites {
		if slices.Contains(p.Suites[i].Backends, attest.GitBackend) {
			names = append(names, p.Suites[i].Name)
		}
	}
	switch {
	case len(names) == 0:
		return nil, failure.Advise(failure.Usagef("no suite has the back-end git"), "add one with reprosign suite add NAME --git")
	case name == "" && len(names) == 1:
		return p.Suite(names[0])
	case slices.Contains(names, name):
		return p.Suite(name)
	}
	return nil, failure.Usagef("--suite must name a suite with the back-end git: %s", strings.Join(names, ", "))
}

func sameKey(fingerprint string) func(policy.TagKey) bool {
	return func(k policy.TagKey) bool { return k.Fingerprint() == fingerprint }
}

func ruleFor(source string) func(policy.TagRule) bool {
	return func(r policy.TagRule) bool { return policy.NormalName(r.Source) == policy.NormalName(source) }
}

func renewTagKey(p *policy.Policy, key policy.TagKey) {
	same := sameKey(key.Fingerprint())
	for i := range p.Suites {
		for _, rule := range p.Suites[i].Tags {
			if at := slices.IndexFunc(rule.Keys, same); at >= 0 {
				rule.Keys[at] = key
			}
		}
	}
}

func addTagKey(s *policy.Suite, source string, key policy.TagKey) {
	has := func(r policy.TagRule) bool { return slices.ContainsFunc(r.Keys, key.Equal) }
	if source == "" {
		if slices.ContainsFunc(s.Tags, has) {
			return // a renewal must not give a key more sources
		}
		source = "*"
	}
	switch at := slices.IndexFunc(s.Tags, ruleFor(source)); {
	case at < 0:
		s.Tags = append(s.Tags, policy.TagRule{Source: source, Keys: []policy.TagKey{key}})
	case !has(s.Tags[at]):
		s.Tags[at].Keys = append(s.Tags[at].Keys, key)
	}
}

func removeTagKey(s *policy.Suite, arg string) error {
	source, fingerprint, found := strings.Cut(arg, "=")
	if !found {
		source = ""
		fingerprint = arg
	}
	if !strings.HasPrefix(fingerprint, "SHA256:") { // an OpenPGP fingerprint, which gpg prints with spaces
		fingerprint = strings.ToUpper(strings.ReplaceAll(fingerprint, " ", ""))
	}
	removed := false
	for i := range s.Tags {
		if rule := &s.Tags[i]; source == "" || ruleFor(source)(*rule) {
			before := len(rule.Keys)
			rule.Keys = slices.DeleteFunc(rule.Keys, sameKey(fingerprint))
			removed = removed || len(rule.Keys) < before
		}
	}
	if !removed {
		return failure.Advise(failure.Usagef("--remove-tag-key: suite %s has no tag key %s", s.Name, arg), "it has %s", tagKeyNames(s))
	}
	return nil
}

func removeTagRule(s *policy.Suite, source string) error {
	if !slices.ContainsFunc(s.Tags, ruleFor(source)) {
		return failure.Advise(failure.Usagef("--remove-tag-rule: suite %s has no tag rule for %s", s.Name, source), "it has %s", tagKeyNames(s))
	}
	s.Tags = without(s.Tags, ruleFor(source))
	return nil
}

// tagKeyNames lists the tag keys of a suite as --remove-tag-key takes them.
func tagKeyNames(s *policy.Suite) string {
	var all []string
	for _, rule := range s.Tags {
		for _, key := range rule.Keys {
			all = append(all, rule.Source+"="+key.Fingerprint())
		}
	}
	return cmp.Or(strings.Join(all, ", "), "none")
}

func addImage(s *policy.Suite, image string) error {
	if err := policy.CheckImage(image); err != nil {
		return failure.Usagef("--image: %w", err)
	}
	s.Images = appendUnique(s.Images, image)
	return nil
}

func removeImage(s *policy.Suite, image string) error {
	if !slices.Contains(s.Images, image) {
		return failure.Advise(failure.Usagef("--remove-image: suite %s has no image %s", s.Name, image), "it has %s", cmp.Or(strings.Join(s.Images, ", "), "none"))
	}
	s.Images = without(s.Images, func(other string) bool { return other == image })
	return nil
}

// without is like [slices.DeleteFunc], but returns nil instead of an empty list, because a
// policy omits empty lists.
func without[T any](list []T, remove func(T) bool) []T {
	list = slices.DeleteFunc(list, remove)
	if len(list) == 0 {
		return nil
	}
	return list
}

package policy

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// TagRule requires that the matching sources are released only from Git tags that are
// signed with one of Keys.
type TagRule struct {
	Keys []TagKey `json:"keys"`
	// Source is a source name, or a prefix followed by *. It covers every spelling with the
	// same [NormalName].
	Source string `json:"source"`
}

var separators = regexp.MustCompile(`[-_.]+`)

// NormalName returns a name as Python compares the names of projects (PEP 503): in lower
// case, with one hyphen for each run of hyphens, underscores and dots.
func NormalName(name string) string {
	return separators.ReplaceAllString(strings.ToLower(name), "-")
}

// TagRule returns the rule that applies to source: the rule with its name, or else the rule
// with the longest matching prefix. Names are compared by [NormalName]. It returns nil if
// no rule matches.
func (s *Suite) TagRule(source string) *TagRule { return s.narrowestTagRule(source, matchesSource) }

// narrowestTagRule returns the most specific rule for which covers returns true, or nil.
// Exact patterns take precedence over prefixes, and longer patterns over shorter ones.
// covers is called with the rule's pattern and with name, both normalized with
// [NormalName].
func (s *Suite) narrowestTagRule(name string, covers func(pattern, name string) bool) *TagRule {
	if s.Tags == nil {
		return nil
	}
	var best *TagRule
	name = NormalName(name)
	highest := 0
	for i := range s.Tags {
		pattern := NormalName(s.Tags[i].Source)
		rank := len(pattern)
		if !strings.HasSuffix(pattern, "*") {
			rank += attest.MaxText // no prefix is longer, so an exact rule outranks all prefixes
		}
		if rank > highest && covers(pattern, name) {
			best = &s.Tags[i]
			highest = rank
		}
	}
	return best
}

// TagKeys returns the keys that may sign the tags of source; a signature by any of them is
// enough. If there are none, the publisher chooses the commit, unless the suite sets
// SignedTagsOnly.
func (s *Suite) TagKeys(source string) []TagKey {
	if rule := s.TagRule(source); rule != nil {
		return rule.Keys
	}
	return nil
}

// RequiresSignedTags reports whether the suite requires a signed tag for every source,
// through SignedTagsOnly or a rule for *. If not, a publisher may be able to release some
// source without a signed tag, and that source's packages can declare any package name.
func (s *Suite) RequiresSignedTags() bool {
	return s.SignedTagsOnly || slices.ContainsFunc(s.Tags, func(r TagRule) bool { return r.Source == "*" })
}

// checkGitRequest refuses a request that the suite's tag rules or images forbid.
func (s *Suite) checkGitRequest(r *attest.Request) error {
	git, isGit := r.Recipe.Git()
	rule := s.TagRule(r.Source)
	if rule == nil && s.SignedTagsOnly {
		return fmt.Errorf("suite %q releases only signed Git tags, and has no tag key for source %q; "+
			"the admins add one with: reprosign policy edit --suite %[1]s --tag-key SOURCE=FILE --key KEY", s.Name, clip(r.Source))
	}
	if rule != nil && !isGit {
		return fmt.Errorf("suite %q releases source %q only from a signed Git tag (tag rule %q), not with back-end %q; submit git+URL@TAG",
			s.Name, clip(r.Source), rule.Source, clip(r.Recipe.Backend))
	}
	// A recipe of another back-end has no image here.
	if git.Image == "" || slices.Contains(s.Images, git.Image) {
		return nil
	}
	if err := CheckImage(git.Image); err != nil {
		return fmt.Errorf("suite %q does not allow the image of this recipe: %w", s.Name, err)
	}
	return fmt.Errorf("suite %q does not allow the image of this recipe; the admins add it with: reprosign policy edit --suite %s --image %s --key KEY",
		s.Name, s.Name, git.Image)
}

// CheckFileName returns an error if a release of source may not contain a file with the
// name file.
//
// A user who verifies a signature with gpg sees only the file's name, not its source. A
// tag rule therefore also reserves the file names that look like those of its sources. For
// example, a rule for hello reserves hello-1.0.tar.gz. If several rules reserve a name,
// the most specific applies. A source may use the name only if it has tag keys, and that
// rule lists all of them.
//
// A qualified name, such as hello@1.2@amd64@SHA256SUMS, begins with a source and ends with
// the name that the build gave the file (docs/spec/git-backend.md). Its first part must
// equal source, and the rules apply to its last part. The rule for * does not reserve a
// last part that has no version in it.
func (s *Suite) CheckFileName(source, file string) error {
	// From here on, file is the last part. qualifier is "" if the name is not qualified.
	qualifier, file := artifactname.Split(file)
	if qualifier != "" && qualifier != source {
		return fmt.Errorf("suite %q: the file name %q is qualified for another source, %s", s.Name, file, qualifier)
	}
	rule := s.narrowestTagRule(file, reservesFileName)
	if rule != nil && rule.Source == "*" && qualifier != "" && !versionInside.MatchString(file) {
		return nil // the rule * reserves no name such as SHA256SUMS, which every project has
	}
	// The name is not reserved, or every key that may tag source is a key of the rule.
	if rule == nil || rule.HasAll(s.TagKeys(source)) {
		return nil
	}
	return fmt.Errorf("suite %q: the file name %q is reserved by tag rule %q; rename the file, or have the admins give "+
		"this source's keys a narrower rule for the name: reprosign policy edit --tag-key 'PREFIX*=FILE'", s.Name, file, rule.Source)
}

var (
	// versionAtStart matches the rest of a normalized name that is empty or begins with a
	// version, such as "-1-0-tar-gz".
	versionAtStart = regexp.MustCompile(`^(-v?[0-9]|$)`)
	// versionInside matches a file name that contains a version, such as hello-1.0.tar.gz
	// or hello-v2.zip.
	versionInside = regexp.MustCompile(`[0-9]\.[0-9]|-v?[0-9]+\.`)
)

// reservesFileName reports whether file looks like a file of a source that pattern matches.
// Both must be normalized with [NormalName]. An exact pattern must be followed by a version
// or by nothing, so hello reserves hello-1.0.tar.gz but not hello-extras-1.0.tar.gz.
func reservesFileName(pattern, file string) bool {
	if strings.HasSuffix(pattern, "*") {
		return matchesSource(pattern, file)
	}
	rest, ok := strings.CutPrefix(file, pattern)
	return ok && versionAtStart.MatchString(rest)
}

// HasAll reports whether keys is not empty and each of them is in r.Keys. A tag signed with
// any of keys then satisfies the rule.
func (r *TagRule) HasAll(keys []TagKey) bool {
	for _, k := range keys {
		if !slices.ContainsFunc(r.Keys, k.Equal) {
			return false
		}
	}
	return len(keys) > 0
}

// A label of a host name, and a part of a repository's name in the OCI distribution specification.
const hostLabel, namePart = `[a-z0-9]+(-+[a-z0-9]+)*`, `[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*`

var imageReference = regexp.MustCompile(`^(localhost|` + hostLabel + `(\.` + hostLabel + `)+|\[[0-9a-f:]+\])(:[0-9]{1,5})?` +
	`(/` + namePart + `)+(:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?@sha256:[0-9a-f]{64}$`)

// CheckImage returns nil if reference names a container image as REGISTRY/NAME[:TAG]@sha256:DIGEST
// in at most [MaxImageReference] bytes, else an error that wraps [attest.ErrMalformed].
func CheckImage(reference string) error {
	if len(reference) > MaxImageReference || !imageReference.MatchString(reference) {
		return malformed("image %q: expected REGISTRY/NAME@sha256:DIGEST, because a tag can be moved; "+
			"skopeo inspect --format '{{.Name}}@{{.Digest}}' docker://NAME:TAG prints it", clip(reference))
	}
	return nil
}

// usesGit reports whether a suite has tag rules or images.
func (p *Policy) usesGit() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.Tags != nil || s.Images != nil })
}

// checkGit validates the suite's settings that only the back-end git uses.
func (s *Suite) checkGit() error {
	if (s.SignedTagsOnly || s.Tags != nil || s.Images != nil) && !slices.Contains(s.Backends, attest.GitBackend) {
		return malformed("signed_tags_only, tags and images require the back-end %s", attest.GitBackend)
	}
	if s.Images != nil {
		if err := checkList("image", s.Images, CheckImage); err != nil {
			return err
		}
	}
	if s.Tags == nil {
		return nil
	}
	if err := checkCount("tags", len(s.Tags), 1, MaxEntries); err != nil {
		return err
	}
	seen := map[string]string{}
	for _, rule := range s.Tags {
		if err := rule.check(); err != nil {
			return fmt.Errorf("tag rule %q: %w", clip(rule.Source), err)
		}
		name := NormalName(rule.Source)
		if other, taken := seen[name]; taken {
			return malformed("tag rules %q and %q are for the same sources; list all keys in one of them", other, rule.Source)
		}
		seen[name] = rule.Source
	}
	return nil
}

func (r *TagRule) check() error {
	if err := checkSourcePattern(r.Source); err != nil {
		return fmt.Errorf("source: %w", err)
	}
	if err := checkCount("keys", len(r.Keys), 1, MaxTagKeys); err != nil {
		return err
	}
	for i, k := range r.Keys {
		if err := k.check(); err != nil {
			return fmt.Errorf("key %d: %w", i+1, err)
		}
		if slices.ContainsFunc(r.Keys[:i], k.Equal) {
			return malformed("%v is listed twice", k)
		}
	}
	return nil
}

// sentence describes the rule in English, for the explanation of a policy.
func (r *TagRule) sentence() string {
	sources := "Source " + r.Source
	prefix, isPrefix := strings.CutSuffix(r.Source, "*")
	switch {
	case r.Source == "*":
		sources = "Each source without a rule of its own"
	case isPrefix:
		sources = "Each source that begins with " + prefix + " and has no narrower rule"
	}
	keys := make([]string, len(r.Keys))
	for i, k := range r.Keys {
		keys[i] = k.String()
	}
	return fmt.Sprintf("%s is released only from a Git tag that is signed by %s.", sources, strings.Join(keys, " or "))
}

// TagKey is a public key that may sign Git tags. Exactly one field is set.
//
// Policy validation checks only the size of a key and the encoding of an SSH key, so that a
// policy's validity does not depend on the algorithms that a reader supports. If a
// rebuilder cannot parse a key, it accepts no tag signed with that key.
type TagKey struct {
	OpenPGP []byte `json:"openpgp,omitzero"` // one binary certificate, at most [MaxTagKey] bytes
	SSH     string `json:"ssh,omitzero"`     // type, one space and base64, as in a .pub file without its comment
}

// Equal reports whether k and other have the same bytes. A renewed OpenPGP key is not equal
// to its earlier version, although it has the same fingerprint.
func (k TagKey) Equal(other TagKey) bool {
	return k.SSH == other.SSH && bytes.Equal(k.OpenPGP, other.OpenPGP)
}

// Fingerprint returns the fingerprint as gpg or ssh-keygen -l prints it, or "" if the key
// cannot be read. If OpenPGP holds several certificates, their fingerprints are joined with
// "+".
func (k TagKey) Fingerprint() string {
	if k.SSH != "" {
		blob, ok := sshBlob(k.SSH)
		if !ok {
			return ""
		}
		sum := sha256.Sum256(blob)
		return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
	}
	// The result names every certificate, so that a second certificate cannot hide behind the first.
	all, err := openpgp.Fingerprints(k.OpenPGP)
	if err != nil {
		return ""
	}
	return strings.Join(all, "+")
}

// String describes the key for people: its kind, its fingerprint, and its user ids or its
// type. The text has no control characters.
func (k TagKey) String() string {
	if k.SSH != "" {
		kind, _, _ := strings.Cut(k.SSH, " ")
		return fmt.Sprintf("SSH key %s (%s)", k.Fingerprint(), attest.CleanReason(kind))
	}
	ids, err := openpgp.UserIDs(k.OpenPGP)
	if err != nil || len(ids) == 0 {
		return "unreadable OpenPGP key with SHA-256 " + attest.SHA256(k.OpenPGP).String()
	}
	for i, id := range ids {
		ids[i] = fmt.Sprintf("%q", clip(id))
	}
	return fmt.Sprintf("OpenPGP key %s (%s)", k.Fingerprint(), attest.CleanReason(strings.Join(ids, ", ")))
}

func (k TagKey) check() error {
	if (k.OpenPGP == nil) == (k.SSH == "") {
		return malformed("expected either openpgp or ssh")
	}
	if k.SSH == "" {
		n := len(k.OpenPGP)
		if n < 1 || n > MaxTagKey {
			return malformed("OpenPGP key of %d bytes, 1 to %d allowed; export it with gpg --export-options export-minimal", n, MaxTagKey)
		}
		return nil
	}
	if len(k.SSH) > maxSSHKey {
		return malformed("SSH key of %d bytes, at most %d allowed", len(k.SSH), maxSSHKey)
	}
	if _, ok := sshBlob(k.SSH); !ok {
		return malformed("SSH key %q: expected its type, one space and base64, without a comment", clip(k.SSH))
	}
	return nil
}

// sshBlob decodes an SSH public key of the form "TYPE BASE64". ok is false unless the
// base64 is canonical and the decoded bytes begin with the same type (RFC 4253, section
// 6.6).
func sshBlob(key string) (blob []byte, ok bool) {
	kind, text, _ := strings.Cut(key, " ")
	blob, err := base64.StdEncoding.DecodeString(text)
	if err != nil || checkWord(kind) != nil || base64.StdEncoding.EncodeToString(blob) != text {
		return nil, false
	}
	head := append(binary.BigEndian.AppendUint32(nil, uint32(len(kind))), kind...)
	return blob, bytes.HasPrefix(blob, head)
}

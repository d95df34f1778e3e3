package gitsource

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest"
)

// MaxPin limits an encoded [Pin], in bytes. That is room for about 50,000 tags.
const MaxPin = 4 << 20

// Pin fixes the parts of a public Git repository that a build sees: some commits with their
// whole history, one branch, and tags. Unlike the packs of [Fetch], it holds only IDs, and
// rebuilders download the objects themselves. It is used for the Git sources of a PKGBUILD,
// Arch Linux's build script.
type Pin struct {
	URL string `json:"url"`
	// Commit is what the build checks out. In the repository that [Pin.Fetch] creates, HEAD
	// and Branch point to it.
	Commit string `json:"commit"`
	Branch string `json:"branch"`
	// Tag is the tag by which the build refers to Commit, or empty. It must not move on the
	// server.
	Tag string `json:"tag"`
	// Tags has the id of each tag, by its name.
	Tags map[string]string `json:"tags"`
	// Objects are the sorted ids of further commits and tag objects.
	Objects []string `json:"objects"`
}

// publicURL matches URLs without credentials, whose protocols start no other program. It is
// compiled on first use, because that would otherwise take a third of a program's startup
// time.
var publicURL = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(https?|git)://[\w\[][\w.:\[\]-]*/[\w.~%+/@:=,-]{0,1000}$`)
})

// IsPublicURL reports whether url is allowed in a [Pin]: a plain https, http or git URL
// without credentials.
func IsPublicURL(url string) bool { return publicURL().MatchString(url) }

// ParsePin reads what [Pin.Encode] writes. Its errors wrap [ErrMalformed].
func ParsePin(data []byte) (Pin, error) {
	var p Pin
	if err := attest.UnmarshalStrict(data, MaxPin, &p); err != nil {
		return Pin{}, malformed("%w", err)
	}
	return p, p.check()
}

// Encode returns the pin as canonical JSON.
func (p Pin) Encode() ([]byte, error) {
	data, err := attest.MarshalCanonical(p)
	if err != nil {
		return nil, err
	}
	_, err = ParsePin(data)
	return data, err
}

func (p Pin) check() error {
	if !IsPublicURL(p.URL) {
		return malformed("the repository has no plain https, http or git URL")
	}
	if p.Tag != "" && p.Tags[p.Tag] == "" {
		return malformed("tag %.200q has no id", p.Tag)
	}
	for _, id := range p.ids() {
		if !objectID.MatchString(id) {
			return malformed("%.100q is not the full id of an object", id)
		}
	}
	for name := range p.Tags {
		if err := checkTagName(name); err != nil {
			return err
		}
	}
	if checkTagName(p.Branch) != nil {
		return malformed("%.200q is not a valid name of a branch", p.Branch)
	}
	return nil
}

// ids returns the IDs of the pinned commits and tags. Every object that the build sees is
// reachable from them.
func (p Pin) ids() []string {
	return slices.Concat([]string{p.Commit}, p.Objects, slices.Sorted(maps.Values(p.Tags)))
}

// Fetch downloads the repository, and creates a bare repository in dir with only the pinned
// objects and references. Anything that was added on the server since is left out. If the
// server has lost a pinned object, or Tag has moved, the error wraps [ErrContradiction].
func (p Pin) Fetch(ctx context.Context, dir string) (*Mirror, error) {
	download := dir + ".download"
	defer os.RemoveAll(download) //nolint:errcheck // the caller removes the directory around it
	clone, err := Clone(ctx, p.URL, download)
	if err != nil {
		return nil, err
	}
	if err := clone.checkPin(ctx, p); err != nil {
		return nil, err
	}
	m, err := newMirror(dir, p)
	if err != nil {
		return nil, err
	}
	if _, err := m.git(ctx, "", "init", "--quiet", "--bare", "--template=", "--object-format="+string(formatOf(p.Commit)), "--initial-branch="+p.Branch); err != nil {
		return nil, err
	}
	pack := filepath.Join(m.repository.dir, "objects", "pack", "pack")
	if _, err := clone.git(ctx, lines(p.ids()), "pack-objects", "--revs", "--quiet", "--delta-base-offset", pack); err != nil {
		return nil, err
	}
	commands := []string{"create refs/heads/" + p.Branch + " " + p.Commit}
	for name, id := range p.Tags {
		commands = append(commands, "create refs/tags/"+name+" "+id)
	}
	if _, err := m.git(ctx, lines(commands), "update-ref", "--stdin"); err != nil {
		return nil, err
	}
	return m, nil
}

// checkPin checks that m, a fresh clone, has all objects of p, and that p.Tag has not
// moved.
func (m *Mirror) checkPin(ctx context.Context, p Pin) error {
	if p.Tag != "" {
		ref := "refs/tags/" + p.Tag
		current, err := m.lookUp(ctx, []string{ref, ref + "^{commit}"})
		if err != nil {
			return err
		}
		if current[0] == "" {
			return contradiction("tag %q was deleted from %s", p.Tag, p.URL)
		}
		if current[0] != p.Tags[p.Tag] || current[1] != p.Commit {
			return contradiction("tag %q of %s has moved: it is %s, and the request names %s", p.Tag, p.URL, current[0], p.Tags[p.Tag])
		}
	}
	ids := p.ids()
	found, err := m.lookUp(ctx, ids)
	if err != nil {
		return err
	}
	for i, id := range found {
		if id != ids[i] {
			return contradiction("%s no longer has object %s, which the request names: a branch or tag was rewritten", p.URL, ids[i])
		}
	}
	return nil
}

// Choose selects the commit that a build checks out, and the branch and tag that the pin
// gives it. The revision is a tag, a branch, HEAD or an id, which may be abbreviated.
func (m *Mirror) Choose(ctx context.Context, revision string) error {
	revision = strings.TrimSuffix(revision, "^{}")
	if checkTagName(revision) != nil {
		return malformed("%.200q is not a tag, a branch or the id of a commit", revision)
	}
	tag := strings.TrimPrefix(strings.TrimPrefix(revision, "refs/"), "tags/")
	branch := strings.TrimPrefix(revision, "refs/heads/")
	found, err := m.lookUp(ctx, []string{revision, revision + "^{commit}", "refs/tags/" + tag, "refs/heads/" + branch})
	if err != nil {
		return err
	}
	object, commit, isTag, isBranch := found[0], found[1], found[2] != "", found[3] != ""
	if commit == "" {
		return contradiction("%s has no tag, branch or commit %q", m.pin.URL, revision)
	}
	m.pin.Commit = commit
	if object != commit { // revision names a tag object, so pin that object too
		m.pin.Objects = append(m.pin.Objects, object)
	}
	if isTag {
		m.pin.Tag = tag
	}
	// Unless revision names only a branch, use the repository's default branch.
	if isTag || !isBranch {
		branch, err = m.git(ctx, "", "branch", "--show-current")
	}
	m.pin.Branch = cmp.Or(branch, "master")
	return err
}

// abbreviatedID matches a full or abbreviated commit ID.
var abbreviatedID = regexp.MustCompile(`^[0-9a-f]{7,64}$`)

// Include pins each commit that an element of words names, by a tag or by an id of at least
// seven hex digits. Git resolves such a hex word, so it can also match a branch of that name.
// Include ignores other words, so the caller can pass all words of a PKGBUILD. It returns the
// commits that were not pinned before.
func (m *Mirror) Include(ctx context.Context, words []string) ([]string, error) {
	var names []string
	for _, word := range words {
		if abbreviatedID.MatchString(word) {
			names = append(names, word+"^{commit}")
		}
		if checkTagName(word) == nil {
			names = append(names, "refs/tags/"+word+"^{commit}")
		}
	}
	found, err := m.lookUp(ctx, names)
	if err != nil {
		return nil, err
	}
	var added []string
	for _, id := range found {
		if id != "" && id != m.pin.Commit && !slices.Contains(m.pin.Objects, id) {
			m.pin.Objects = append(m.pin.Objects, id)
			added = append(added, id)
		}
	}
	return added, nil
}

// HasAny reports whether the repository has an object with one of these ids.
func (m *Mirror) HasAny(ctx context.Context, ids []string) (bool, error) {
	found, err := m.lookUp(ctx, ids)
	return slices.ContainsFunc(found, func(id string) bool { return id != "" }), err
}

// Submodules returns the commits that the tree of a commit names for its submodules.
func (m *Mirror) Submodules(ctx context.Context, commit string) ([]string, error) {
	// With -d, git lists only directories and submodules.
	entries, err := m.git(ctx, "", "ls-tree", "-r", "-d", commit)
	if err != nil {
		return nil, err
	}
	var commits []string
	for entry := range strings.Lines(entries) {
		if rest, ok := strings.CutPrefix(entry, "160000 commit "); ok {
			id, _, _ := strings.Cut(rest, "\t")
			commits = append(commits, id)
		}
	}
	return commits, nil
}

// Pin returns the pin for the commits selected by [Mirror.Choose] and [Mirror.Include]. It
// adds the tags of these commits and their ancestors, because git describe reads them, but
// skips tags with invalid names.
func (m *Mirror) Pin(ctx context.Context) (Pin, error) {
	p := m.pin
	p.Objects = slices.Sorted(slices.Values(p.Objects))
	args := []string{"for-each-ref", "--format=%(objectname) %(refname:strip=2)", "--merged=" + p.Commit}
	for _, id := range p.Objects {
		args = append(args, "--merged="+id)
	}
	list, err := m.git(ctx, "", append(args, "refs/tags")...)
	if err != nil {
		return Pin{}, fmt.Errorf("listing the tags of %s: %w", p.URL, err)
	}
	p.Tags = map[string]string{}
	for line := range strings.SplitSeq(list, "\n") {
		id, name, _ := strings.Cut(line, " ")
		if checkTagName(name) == nil {
			p.Tags[name] = id
		}
	}
	return p, nil
}

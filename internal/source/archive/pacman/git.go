package pacman

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// GitPin is the suffix that turns a repository's name into the file name of its pin among a
// recipe's sources.
//
// A PKGBUILD's Git source reaches the rebuilders in one of two forms. The user may put a
// Git bundle beside the PKGBUILD. Otherwise the recipe gets a pin ([gitsource.Pin]), which
// lists the IDs of the commits and tags that rebuilders download themselves.
const GitPin = ".git.refs"

// repository returns the directory in which makepkg looks for a Git source.
func (s source) repository() string { return strings.TrimSuffix(s.name, gitBundle) }

// needsPin reports whether s is a Git source for which dir has no bundle.
func (s source) needsPin(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, s.name))
	return s.git && errors.Is(err, fs.ErrNotExist)
}

// revisionOf returns what makepkg checks out for the URL of a Git source. The query "signed" may
// come before or after the fragment.
func revisionOf(url string) (string, error) {
	_, fragment, _ := strings.Cut(url, "#")
	fragment, _, _ = strings.Cut(fragment, "?")
	kind, value, _ := strings.Cut(fragment, "=")
	switch kind {
	case "":
		return "HEAD", nil
	case "tag", "commit":
		return value, nil
	case "branch":
		return "refs/heads/" + value, nil
	}
	return "", fmt.Errorf("#%.100s is not a tag, a commit or a branch", fragment)
}

// clonesDir returns the directory for cloned repositories. They are removed as soon as the
// plan is complete.
func (p *planner) clonesDir() string {
	return filepath.Join(p.scratch, "git-"+strconv.Itoa(os.Getpid()))
}

// pinRepositories adds a pin to plan for each Git source that has no bundle in dir. It
// returns the clones of those repositories by their names.
func (p *planner) pinRepositories(ctx context.Context, plan *archive.Plan, sources []source, dir string) (map[string]*gitsource.Mirror, error) {
	mirrors := map[string]*gitsource.Mirror{}
	var names []string
	for _, s := range sources {
		if !s.needsPin(dir) {
			continue
		}
		m, err := p.cloneSource(ctx, s, dir)
		if err != nil {
			return nil, fmt.Errorf("source %s: %w", s.repository(), err)
		}
		mirrors[s.repository()] = m
		names = append(names, s.repository())
	}
	script, err := readSmall(dir, pkgbuildName, maxPackaging)
	if err != nil {
		return nil, err
	}
	// Check the submodules only if there is no bundle, because a bundle may hold them and
	// is not opened here.
	hasBundle := slices.ContainsFunc(sources, func(s source) bool { return s.git && !s.needsPin(dir) })
	if names != nil && !hasBundle {
		if err := p.refuseOrWarn(checkSubmodules(ctx, string(script), mirrors[names[0]], mirrors)); err != nil {
			return nil, err
		}
	}
	if err := includeCommits(ctx, mirrors, wordsOf(string(script))); err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := p.addPin(ctx, plan, name, mirrors[name]); err != nil {
			return nil, fmt.Errorf("source %s: %w", name, err)
		}
	}
	return mirrors, nil
}

// cloneSource downloads a repository, and chooses the commit that makepkg would check out.
func (p *planner) cloneSource(ctx context.Context, s source, dir string) (*gitsource.Mirror, error) {
	if !gitsource.IsPublicURL(s.url) {
		return nil, fmt.Errorf("%w: the repository has no plain https, http or git URL; give it to the rebuilders as a file: git clone --mirror URL %s && git -C %[2]s bundle create %s --all",
			archive.ErrUnbuildable, filepath.Join(dir, s.repository()), filepath.Join("..", s.name))
	}
	if p.config.Waiting != nil {
		p.config.Waiting("downloading the Git repository " + s.url)
	}
	m, err := gitsource.Clone(ctx, s.url, filepath.Join(p.clonesDir(), s.name))
	if err != nil {
		return nil, err
	}
	if err := m.Choose(ctx, s.revision); err != nil {
		return nil, err
	}
	return m, s.checkCommit(ctx, m)
}

// checkCommit verifies the chosen commit of m against the PKGBUILD's checksums, if there
// are any. Since version 6.1, makepkg computes them over the output of git archive. Its
// first such releases applied the repository's Git attributes, so the archive is accepted
// with or without them.
func (s source) checkCommit(ctx context.Context, m *gitsource.Mirror) error {
	if len(s.treeSums) == 0 {
		return nil
	}
	tree := source{name: s.repository(), sums: s.treeSums}
	var err error
	// Export applies the attributes, and Archive does not.
	for _, write := range []func(context.Context, io.Writer) error{m.Export, m.Archive} {
		r, w := io.Pipe()
		go func() { w.CloseWithError(write(ctx, w)) }()
		_, err = tree.verify(r)
		if !errors.Is(err, errChecksum) {
			return err
		}
	}
	return fmt.Errorf("%s is now commit %s, and has probably moved since the package was built; ask its packager: %w", s.revision, m.Commit(), err)
}

// includeCommits pins the additional commits that a build may use: commits that words name,
// for example for git cherry-pick, and the commits of submodules at any depth. words are
// the words of the PKGBUILD.
//
// A PKGBUILD lists submodules as separate sources, and only its prepare() function maps
// them to their paths. So each commit is looked up in each repository.
func includeCommits(ctx context.Context, mirrors map[string]*gitsource.Mirror, words []string) error {
	commits, err := submodulesOf(ctx, mirrors)
	if err != nil {
		return err
	}
	// The first round looks up the PKGBUILD's words and the submodules of the chosen
	// commits. Each later round looks up the submodules of the commits that were just pinned.
	words = append(words, commits...)
	for len(words) > 0 {
		var next []string
		for _, m := range mirrors {
			added, err := m.Include(ctx, words)
			if err != nil {
				return err
			}
			for _, commit := range added {
				submodules, err := m.Submodules(ctx, commit)
				if err != nil {
					return err
				}
				next = append(next, submodules...)
			}
		}
		words = next
	}
	return nil
}

// submodulesOf returns the commits that the chosen commits of the repositories name for their submodules.
func submodulesOf(ctx context.Context, mirrors map[string]*gitsource.Mirror) ([]string, error) {
	var all []string
	for _, m := range mirrors {
		commits, err := m.Submodules(ctx, m.Commit())
		if err != nil {
			return nil, err
		}
		all = append(all, commits...)
	}
	return all, nil
}

// revisionWord matches a word that may be a tag or a commit ID. It ends before the dots of
// a range.
var revisionWord = regexp.MustCompile(`\w[\w+/-]*(?:\.[\w+/-]+)*`)

// wordsOf returns the words of a PKGBUILD outside its comments, each once.
func wordsOf(script string) []string {
	words := revisionWord.FindAllString(comment.ReplaceAllString(script, ""), -1)
	slices.Sort(words)
	return slices.Compact(words)
}

// addPin adds the pin of m, the clone of repository, to the sources of plan.
func (p *planner) addPin(ctx context.Context, plan *archive.Plan, repository string, m *gitsource.Mirror) error {
	pin, err := m.Pin(ctx)
	if err != nil {
		return err
	}
	data, err := pin.Encode()
	if err != nil {
		return err
	}
	// Rebuilders that do not support pins reject this parameter, instead of starting a
	// build that must fail.
	plan.Recipe.Parameters["git"] = "fixed"
	name := EscapeName(repository + GitPin)
	if name != repository+GitPin {
		// This parameter tells rebuilders to unescape the names of sources.
		plan.Recipe.Parameters["escaped"] = "yes"
	}
	return p.addData(plan, name, data)
}

package gitsource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Options configures [Fetch].
type Options struct {
	// Commit is the full id of the commit that the tag must name. Empty accepts any.
	Commit string
	// Untagged permits a checkout whose HEAD has no tag, if the target does not name a tag.
	Untagged bool
	// Select decides which submodules and histories are packed.
	Select Selector
	// Progress gets one line before each download. It may be nil.
	Progress io.Writer
}

// Source is a commit that [Fetch] has packed and checked.
type Source struct {
	*Tree
	// Repository is the public name of the commit's repository, without credentials. For a
	// local repository, it is the URL of its origin. If there is no origin on a server, it
	// is the file URL that the user gave, or else the name of the directory.
	Repository string
	// Subdirectory is the path of the project in the tree, or empty for its top.
	Subdirectory string
	// Name is the last element of Subdirectory, or else of Repository without ".git".
	Name string
	// Packs are sorted by name, and have no URLs.
	Packs []attest.Source
	// Dirty is true if the commit is the HEAD of a checkout with uncommitted changes or
	// untracked files. These are not in the packs.
	Dirty bool
	// Warnings describe how the tag and the history may differ from what the user expects.
	Warnings []string
}

// Fetch writes the packs of a target into the existing directory dir, and checks them as [Open]
// does. The same objects always give the same bytes. A checkout and its initialized submodules
// are read in place and not changed. From other repositories only the files of the one commit
// are downloaded, if the server can do that.
//
// The caller closes the source and removes dir, even after an error. Errors have a status of
// package failure, and those about the source also wrap [ErrMalformed] or [ErrContradiction].
func Fetch(ctx context.Context, t Target, dir string, o Options) (*Source, error) {
	o.Commit = strings.ToLower(o.Commit)
	if o.Commit != "" && !objectID.MatchString(o.Commit) {
		return nil, failure.Advise(failure.Usagef("%q is not the full id of a commit", o.Commit), "git rev-parse 'TAG^{commit}' prints it.")
	}
	if err := requireGit(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	downloads, err := os.MkdirTemp(dir, "git-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(downloads) //nolint:errcheck // the caller removes dir
	f := fetcher{Options: o, dir: dir, downloads: downloads, repositories: map[string]*repository{}}
	source, err := f.fetch(ctx, t)
	if errors.Is(err, ErrMalformed) || errors.Is(err, ErrContradiction) {
		err = failure.New(failure.Usage, err)
	}
	return source, err
}

// fetcher is the state of one [Fetch].
type fetcher struct {
	Options
	dir, downloads string
	repositories   map[string]*repository // by the commit that was packed from each
	warnings       []string
}

func (f *fetcher) fetch(ctx context.Context, t Target) (*Source, error) {
	top, name, err := f.open(ctx, t)
	if err != nil {
		return nil, err
	}
	resolved, err := top.resolve(ctx, t.Tag, f.Untagged)
	if err != nil {
		return nil, err
	}
	if f.Commit != "" && f.Commit != resolved.commit {
		return nil, failure.Advise(contradiction("tag %q names commit %s, not the expected %s: the tag was moved, or the expected commit is wrong", resolved.tag, resolved.commit, f.Commit),
			"Find out who moved the tag. Release another commit under a new tag.")
	}
	if resolved.isLightweight() && top.isCheckoutWithOrigin() {
		if resolved.tagObject, err = f.originalTagObject(ctx, top, resolved); err != nil {
			return nil, err
		}
	}
	s := &Source{Repository: name, Subdirectory: t.Subdirectory, Name: projectName(name), Dirty: top.isDirty(ctx, resolved.commit)}
	if t.Subdirectory != "" {
		s.Name = path.Base(t.Subdirectory)
	}
	f.repositories[resolved.commit] = top
	s.Tree, err = load(ctx, resolved.commit, resolved.tag, f.Select, func(ctx context.Context, want packRequest) (string, error) {
		pack, err := f.write(ctx, want, resolved)
		s.Packs = append(s.Packs, pack)
		return filepath.Join(f.dir, pack.Name), err
	})
	if err != nil {
		return nil, adviseOnLFS(err, name, t.Subdirectory)
	}
	if err := s.CheckProject(t.Subdirectory); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.Warnings = f.warnings
	slices.SortFunc(s.Packs, func(a, b attest.Source) int { return strings.Compare(a.Name, b.Name) })
	return s, nil
}

// write writes the pack that want requests: a history, the released commit, or a
// submodule's commit.
func (f *fetcher) write(ctx context.Context, want packRequest, release resolvedTag) (attest.Source, error) {
	switch {
	case want.historyOf != nil:
		return f.writeHistory(ctx, want, release)
	case want.parent == "":
		return f.repositories[want.commit].writeCommit(ctx, f.dir, want.commit, release.tagObject)
	}
	r, err := f.openSubmodule(ctx, want)
	if err != nil {
		err = fmt.Errorf("submodule %q: %w", want.path, err)
		if f.Select != nil {
			err = failure.Advise(err, "If the build does not require it, list it under skip_submodules in .reprosign.yaml.")
		}
		return attest.Source{}, err
	}
	f.repositories[want.commit] = r
	return r.writeCommit(ctx, f.dir, want.commit, "")
}

// open returns a repository with the target's tag, and its public name.
func (f *fetcher) open(ctx context.Context, t Target) (r *repository, name string, err error) {
	name = filepath.Base(t.Dir)
	if t.URL != "" {
		var ok bool
		name, ok = publicAddress(t.URL)
		if !ok {
			return nil, "", failure.Advise(failure.Usagef("the URL of the repository is invalid"), "If the URL contains a password, store the password in a credential helper of git instead.")
		}
	}
	var origin string
	switch {
	case t.Dir == "":
		r, err = f.downloadTag(ctx, t.URL, t.Tag)
	case isCheckout(t.Dir):
		r, err = openCheckout(ctx, t.Dir)
		if err == nil {
			origin = r.url
		}
	default:
		// Git may refuse to work in a bare repository (safe.bareRepository), but it fetches from one.
		r, err = f.downloadTag(ctx, fileURL(t.Dir), t.Tag)
		if err == nil {
			origin, err = r.output(ctx, "config", "--file", filepath.Join(t.Dir, "config"), "--default=", "--get", "remote.origin.url")
		}
	}
	if public, ok := publicAddress(origin); ok && !strings.HasPrefix(public, "file:") {
		name = public
	}
	return r, name, err
}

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
	// Select decides which submodules and histories are packed. If it is nil, Fetch packs
	// all submodules and no history.
	Select Selector
	// Progress gets lines that announce the downloads. It may be nil.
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
	// Packs has the name, digest and size of each pack file, sorted by name.
	Packs []attest.Source
	// Dirty is true if the commit is the HEAD of a checkout with uncommitted changes or
	// untracked files. These are not in the packs.
	Dirty bool
	// Warnings describe how the tag and the history may differ from what the user expects.
	Warnings []string
}

// Fetch writes the Git pack files of the target t, a tag in a repository, into the existing
// directory dir, and checks them as [Open] does. A publisher uploads these packs as the
// source of a release. Their bytes do not depend on git's version or settings.
//
// A checkout and its initialized submodules are read in place and not changed. From other
// repositories, the files of earlier commits are downloaded only for a full history, or if
// the server cannot omit them.
//
// The caller must close the returned source, and must remove dir even after an error. An
// error that wraps [ErrMalformed] or [ErrContradiction] has the exit status
// [failure.Usage].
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
	// dir receives the packs. Its subdirectory downloads holds the temporary repositories.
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
	// The checkout of a CI job may have replaced an annotated tag by a lightweight one. Get
	// the original from the origin.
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
	// load requests each pack when it needs it, so each is written and then checked at
	// once.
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
func (f *fetcher) write(ctx context.Context, want packRequest, tag resolvedTag) (attest.Source, error) {
	switch {
	case want.historyOf != nil:
		return f.writeHistory(ctx, want, tag)
	case want.parent == "":
		return f.repositories[want.commit].writeCommit(ctx, f.dir, want.commit, tag.tagObject)
	}
	r, err := f.openSubmodule(ctx, want)
	if err != nil {
		err = fmt.Errorf("submodule %q: %w", want.path, err)
		return attest.Source{}, failure.Advise(err, "If the build does not require it, list it under skip_submodules in .reprosign.yaml.")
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
	// Name a local repository after its origin, if that is on a server.
	if public, ok := publicAddress(origin); ok && !strings.HasPrefix(public, "file:") {
		name = public
	}
	return r, name, err
}

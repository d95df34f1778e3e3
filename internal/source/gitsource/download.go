package gitsource

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// These refspecs fetch all branches and all tags under their own names.
const (
	allBranches = "refs/heads/*:refs/heads/*"
	allTags     = "refs/tags/*:refs/tags/*"
)

// downloadTag returns a temporary repository with one tag of the repository at url. It does
// not request the history, if the server can omit it.
func (f *fetcher) downloadTag(ctx context.Context, url, tag string) (*repository, error) {
	f.announce("tag "+tag, url)
	ref := "refs/tags/" + tag
	r, err := f.download(ctx, url, formatSHA1, nil, ref+":"+ref)
	// Try SHA-1 first. Querying the object format in advance would cost every user a second
	// connection and a second password prompt.
	if gitFailedWith(err, "mismatched algorithms", "object format") {
		r, err = f.download(ctx, url, formatSHA256, nil, ref+":"+ref)
	}
	if gitFailedWith(err, "find remote ref") {
		return nil, failure.Advise(failure.Usagef("%s has no tag %q", redactedURL(url), tag), "Push the tag, or look for its name with git ls-remote --tags. A branch cannot be released.")
	}
	return r, downloadError(url, err)
}

// downloadCommit returns a temporary repository with the commit of a submodule.
func (f *fetcher) downloadCommit(ctx context.Context, url, commit string) (*repository, error) {
	f.announce("commit "+commit, url)
	// The URL comes from the repository, not from the user. This variable restricts git to
	// the protocols that it allows for submodules.
	env := []string{"GIT_PROTOCOL_FROM_USER=0"}
	r, err := f.download(ctx, url, formatOf(commit), env, commit)
	if gitFailedWith(err, "unadvertised object", "not our ref") {
		// This server does not allow fetching a commit by its ID.
		err = r.fetch(ctx, "--", url, allBranches, allTags)
		if err == nil && !r.hasCommit(ctx, commit) {
			return nil, failure.Advise(failure.Usagef("%s has no commit %s", redactedURL(url), commit), "Push the commit of the submodule.")
		}
	}
	if gitFailedWith(err, "' not allowed") {
		return nil, failure.Advise(failure.Usagef("downloading from %s: %w", redactedURL(url), err),
			"Git restricts the protocols of submodules (protocol.allow). Run git submodule update --init --recursive in a checkout, and release from there.")
	}
	return r, downloadError(url, err)
}

// download fetches refspec into a new repository, without history if the server supports
// that. It returns the repository even if the fetch fails.
func (f *fetcher) download(ctx context.Context, url string, hash format, env []string, refspec string) (*repository, error) {
	r, err := f.newRepository(ctx, url, hash, env)
	if err != nil {
		return nil, err
	}
	err = r.fetch(ctx, "--depth=1", "--", url, refspec)
	if gitFailedWith(err, "does not support shallow") {
		err = r.fetch(ctx, "--", url, refspec)
	}
	return r, err
}

// newRepository returns an empty repository for downloads from url.
func (f *fetcher) newRepository(ctx context.Context, url string, hash format, env []string) (*repository, error) {
	dir, err := os.MkdirTemp(f.downloads, "")
	if err != nil {
		return nil, err
	}
	r := &repository{dir: dir, temporary: true, url: url, fetchEnv: env}
	_, err = r.output(ctx, "init", "--quiet", "--bare", "--template=", "--object-format="+string(hash))
	return r, err
}

func (r *repository) fetch(ctx context.Context, args ...string) error {
	// Use --no-progress instead of --quiet, which would also hide git's message that the
	// server refuses a commit.
	return r.run(ctx, nil, nil, r.fetchEnv, slices.Concat([]string{"fetch", "--no-progress", "--no-tags", "--no-recurse-submodules"}, args)...)
}

func (r *repository) hasCommit(ctx context.Context, commit string) bool {
	_, err := r.commitOf(ctx, commit)
	return err == nil
}

func (f *fetcher) announce(what, url string) {
	if f.Progress != nil {
		fmt.Fprintf(f.Progress, "Downloading %s from %s\n", what, redactedURL(url))
	}
}

// redactedURL returns url without credentials, in a form that is safe to print.
func redactedURL(url string) string { return words.Plain(withoutCredentials(url)) }

// downloadError adds an exit status and advice to a failure of git during a download from
// url. It returns other errors, and nil, unchanged.
func downloadError(url string, err error) error {
	// The empty text matches any failure of git.
	if !gitFailedWith(err, "") {
		return err
	}
	err = fmt.Errorf("downloading from %s: %w", redactedURL(url), err)
	if gitFailedWith(err, "Authentication failed", "could not read Username", "could not read Password", "Permission denied", "Host key verification failed", "error: 403") {
		return failure.Advise(failure.New(failure.Denied, err),
			"Check the URL, and give git its credentials with a credential helper or an SSH agent. Without a terminal, git and ssh cannot ask for them.")
	}
	status := failure.Unavailable
	if gitFailedWith(err, "not found", "does not appear to be a git repository") {
		status = failure.Usage
	}
	return failure.Advise(failure.New(status, err), "Check that git ls-remote works with this URL, and retry.")
}

// openSubmodule returns a repository that contains the commit of a submodule. It uses the
// initialized submodule in the parent's checkout if that has the commit, and downloads the
// commit otherwise.
func (f *fetcher) openSubmodule(ctx context.Context, want packRequest) (*repository, error) {
	parent := f.repositories[want.parent]
	if dir := filepath.Join(parent.dir, want.path); !parent.temporary && isCheckout(dir) {
		r, err := openCheckout(ctx, dir)
		if err != nil || r.hasCommit(ctx, want.commit) {
			return r, err
		}
	}
	url, err := parent.submoduleURL(ctx, want)
	if err != nil {
		return nil, err
	}
	return f.downloadCommit(ctx, resolveAddress(parent.url, url), want.commit)
}

// submoduleURL reads the URL of a submodule from the .gitmodules in the parent commit.
func (r *repository) submoduleURL(ctx context.Context, want packRequest) (string, error) {
	list, err := r.output(ctx, "config", "--no-includes", "--null", "--list", "--blob", want.parent+":.gitmodules")
	if err != nil && !gitFailedWith(err, "unable to resolve config blob") {
		return "", err
	}
	var section string
	urls := map[string]string{}
	// Each setting is "KEY\nVALUE", with keys such as submodule.NAME.path and
	// submodule.NAME.url.
	for setting := range strings.SplitSeq(list, "\x00") {
		key, value, _ := strings.Cut(setting, "\n")
		if name, ok := strings.CutSuffix(key, ".url"); ok {
			urls[name] = value
		} else if name, ok := strings.CutSuffix(key, ".path"); ok && filepath.Clean(value) == want.path {
			section = name
		}
	}
	if !strings.HasPrefix(section, "submodule.") || urls[section] == "" {
		return "", failure.Advise(malformed(".gitmodules has no URL for it"),
			"Add it with git submodule add. If it was committed by mistake, remove it with git rm --cached.")
	}
	return urls[section], nil
}

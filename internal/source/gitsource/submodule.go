package gitsource

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// submodule returns a repository with the commit of a submodule: the initialized one in the
// parent's checkout, or else a download.
func (f *fetcher) submodule(ctx context.Context, want packRequest) (*repository, error) {
	parent := f.repositories[want.parent]
	if dir := filepath.Join(parent.dir, want.path); !parent.temporary && isCheckout(dir) {
		r, err := openCheckout(ctx, dir)
		if err != nil || r.has(ctx, want.commit) {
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

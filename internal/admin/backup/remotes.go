package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/remote"
)

// withRemotes calls restore with options whose Evidence also has a temporary copy of each of
// o.Remotes. Warnings and the result name the remotes in place of these copies.
func (o RestoreOptions) withRemotes(ctx context.Context, restore func(RestoreOptions) (Restored, error)) (Restored, error) {
	if len(o.Remotes) == 0 {
		return restore(o)
	}
	temp, err := os.MkdirTemp("", "reprosign-restore-")
	if err != nil {
		return Restored{}, err
	}
	defer func() { _ = os.RemoveAll(temp) }() // The remotes have everything that matters.
	var names []string
	for i, text := range o.Remotes {
		address, err := remote.Parse(text)
		if err != nil {
			return Restored{}, err
		}
		dir := filepath.Join(temp, strconv.Itoa(i), "copy")
		if err := o.download(ctx, address, dir); err != nil {
			return Restored{}, failure.Advise(err, "check --remote; nothing was changed")
		}
		o.Evidence = append(slices.Clip(o.Evidence), dir)
		names = append(names, dir, address.String())
	}
	o.remoteNames = strings.NewReplacer(names...)
	warn := o.Warn
	o.Warn = func(format string, args ...any) { warn("%s", o.display(fmt.Sprintf(format, args...))) }
	r, err := restore(o)
	r.renameFiles(o.display)
	return r, err
}

// download copies the repository at address into dir, without its packages. It fails if
// the repository has no trust file, because a mistyped address must not look like a
// repository in which nothing has happened.
func (o RestoreOptions) download(ctx context.Context, address remote.Address, dir string) error {
	o.Note("reading %s", address)
	c, err := remote.DownloadIndexes(ctx, address, dir)
	if err != nil {
		return err
	}
	if err := errors.Join(c.FetchEvidence(ctx), c.Close()); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	hasTrust := false
	err = fs.WalkDir(root.FS(), ".", func(file string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		hasTrust = hasTrust || isTrustFile(filepath.Join(dir, file))
		// The file is published, whatever the umask says. See [isPrivate].
		return root.Chmod(file, public)
	})
	if err == nil && !hasTrust {
		err = failure.Usagef("%s has no repository with a trust.json", address)
	}
	return err
}

// display returns text with the address of each remote in place of its temporary copy.
func (o RestoreOptions) display(text string) string {
	if o.remoteNames == nil {
		return text
	}
	return o.remoteNames.Replace(text)
}

// renameFiles applies rename to the names of all evidence files in r.
func (r *Restored) renameFiles(rename func(string) string) {
	r.Lost.SeenBy = rename(r.Lost.SeenBy)
	for i, file := range r.Lost.Evidence {
		r.Lost.Evidence[i] = rename(file)
		r.Lost.Titles[rename(file)] = r.Lost.Titles[file]
	}
	for i, file := range r.Lost.Withdrawn {
		r.Lost.Withdrawn[i] = rename(file)
	}
	for i, v := range r.Revocations {
		r.Revocations[i].Source = rename(v.Source)
	}
}

package publisher

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/userfile"
)

// maxUploads is what coordinators accept with one request, in bytes together.
const maxUploads = 1 << 30

// sourcesBeside returns the files for the sources of a recipe that have no URL. They are in the
// recipe's directory. One that is not there is returned too, since the coordinators may have it.
func sourcesBeside(recipe string, r attest.Recipe, cache string) ([]File, error) {
	if r.Backend == "golang" { // agents download the module from their proxy
		return nil, nil
	}
	dir := filepath.Dir(recipe)
	if userfile.IsPiped(recipe) {
		dir = "."
	}
	sources := slices.DeleteFunc(slices.Clone(r.Sources), func(s attest.Source) bool { return len(s.URLs) > 0 })
	if err := checkUploadSize(sources); err != nil {
		return nil, err
	}
	var files []File
	for _, s := range sources {
		f, err := sourceAt(filepath.Join(dir, s.Name), s)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
		// Packages for pacman are signed themselves, so their list names no further file.
		if s.Name == buildenv.SourceName && r.Backend != "archlinux" {
			indexes, err := indexesOf(f, cache)
			if err != nil {
				return nil, err
			}
			files = append(files, indexes...)
		}
	}
	return files, nil
}

func checkUploadSize(sources []attest.Source) error {
	left := int64(maxUploads)
	for _, s := range sources {
		if left -= s.Size; left < 0 {
			return failure.Advise(failure.Usagef("with %s, the sources to upload have more than %d MiB", s.Name, maxUploads>>20), "give large files a URL")
		}
	}
	return nil
}

// sourceAt returns the file for a source, after comparing them. If there is no file, the result
// holds the error to report if it has to be uploaded.
func sourceAt(path string, s attest.Source) (File, error) {
	f := File{RepositoryFile: bus.RepositoryFile{SHA256: s.SHA256, Size: s.Size}, Path: path}
	if s.Size == 0 && s.SHA256 != attest.SHA256(nil) {
		return f, failure.Usagef("source %q has the size 0, but not the SHA-256 of an empty file", s.Name)
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.absent = failure.Advise(failure.Usagef("source %q has no URL, there is no file %s, and the coordinators do not have it", s.Name, path),
			"put the file there, or give the source a URL")
		return f, nil
	case err != nil:
		return f, fmt.Errorf("source %q: %w", s.Name, err)
	case !info.Mode().IsRegular():
		return f, failure.Usagef("source %q: %s is not a regular file", s.Name, path)
	case info.Size() != s.Size:
		return f, failure.Usagef("source %q: %s has %d bytes, expected %d", s.Name, path, info.Size(), s.Size)
	}
	digest, err := userfile.Digest(path)
	if err == nil && digest != s.SHA256 {
		err = failure.Usagef("source %q: %s has SHA-256 %v, expected %v", s.Name, path, digest, s.SHA256)
	}
	return f, err
}

// indexesOf returns the signed indexes that a build environment names. Agents need them too. They
// are in the cache if this machine made the list.
func indexesOf(list File, cache string) ([]File, error) {
	if list.absent != nil {
		return nil, failure.Advise(failure.Usagef("source %q has no URL, and there is no file %s", buildenv.SourceName, list.Path),
			"put the file there; it names further files that agents require")
	}
	data, err := config.ReadFile(list.Path, buildenv.MaxList)
	if err != nil {
		return nil, err
	}
	l, err := buildenv.Parse(data)
	if err != nil {
		return nil, failure.Usagef("%s: %w", list.Path, err)
	}
	var files []File
	for _, x := range l.Indexes {
		for _, named := range append([]buildenv.PackageList{{File: x.Release, Name: "InRelease"}}, x.Lists...) {
			if named.Size == 0 {
				continue
			}
			s := attest.Source{Name: x.Archive + "/" + named.Name, SHA256: named.SHA256, Size: named.Size}
			f, err := sourceAt(filepath.Join(cache, s.SHA256.String()), s)
			if err != nil {
				return nil, err
			}
			if f.absent != nil {
				f.absent = failure.Advise(failure.Usagef("%s names the index %s, which the coordinators do not have", list.Path, s.Name), "put it at %s", f.Path)
			}
			files = append(files, f)
		}
	}
	return files, nil
}

// localPath returns the path of a source that has only file URLs, or "".
func localPath(s attest.Source) string {
	path := ""
	for _, from := range slices.Backward(s.URLs) {
		u, err := url.Parse(from)
		if err != nil || u.Scheme != "file" {
			return ""
		}
		path = u.Path
	}
	return path
}

// submitWithCopies is [Client.Submit] that also uploads the sources that have only file URLs, for
// the agents that cannot read those. They keep their URLs, which are all that older agents and
// coordinators know.
func (c *Client) submitWithCopies(ctx context.Context, r Request) (Submitted, error) {
	with, left := r, int64(maxUploads)
	for _, f := range r.Files {
		left -= f.Size
	}
	for _, s := range r.Statement.Recipe.Sources {
		path := localPath(s)
		if path == "" || s.Size == 0 {
			continue
		}
		if s.Size > left {
			c.warnOfLocal(s, fmt.Errorf("a request may upload %d MiB", maxUploads>>20))
			continue
		}
		f, err := sourceAt(path, s)
		if f.absent != nil {
			err = errors.New("it is not on this machine")
		}
		if err != nil {
			c.warnOfLocal(s, err)
			continue
		}
		with.Files, left = append(slices.Clip(with.Files), f), left-s.Size
	}
	s, refusal := c.Submit(ctx, with)
	if kind := bus.KindOf(refusal); len(with.Files) == len(r.Files) || kind != bus.KindInvalid && kind != bus.KindDenied {
		return s, refusal
	}
	s, err := c.Submit(ctx, r)
	if err == nil {
		c.Progress.Warnf("only rebuilders that can read %s can build it; for others, give a download URL. The upload was refused: %v",
			filepath.Dir(with.Files[len(r.Files)].Path), refusal)
	}
	return s, err
}

func (c *Client) warnOfLocal(s attest.Source, why error) {
	c.Progress.Warnf("only rebuilders that can read %s can build it; for others, give a download URL. It is not uploaded: %v", localPath(s), why)
}

package gitsource

import (
	"errors"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// A target is the command-line argument that names a Git tag to release. Its syntax follows
// pip's: git+URL@TAG#subdirectory=PATH.
const (
	targetPrefix     = "git+"
	subdirectoryMark = "#subdirectory="
)

// ErrNoRepository means that a directory is not inside a Git repository.
var ErrNoRepository = errors.New("not in a Git repository")

// Target is a tag in a repository.
type Target struct {
	// URL is for git, and may contain credentials. It is empty if the user gave a path.
	URL string
	// Dir is the absolute path of a repository on this machine, or empty.
	Dir string
	// Tag is empty for the tag at the HEAD of a checkout.
	Tag string
	// Subdirectory is the path of the project in the repository, or empty for its top.
	Subdirectory string
}

// ProjectDir returns the project's directory on this machine, or "" if there is no Dir.
func (t Target) ProjectDir() string {
	if t.Dir == "" {
		return ""
	}
	return filepath.Join(t.Dir, t.Subdirectory)
}

// IsTarget reports whether an argument is meant for [ParseTarget]: it begins with "git+", or it
// is a directory of a checkout, with or without "@TAG".
func IsTarget(arg string) bool {
	arg, _, _ = strings.Cut(arg, subdirectoryMark)
	dir, _, found := splitDirectory(arg)
	return strings.HasPrefix(arg, targetPrefix) || found && (isCheckout(dir) || targetAbove(dir).Dir != "")
}

// ParseTarget reads "git+URL@TAG", or the path of a repository, for which "git+" is
// optional. A checkout needs no "@TAG". Both the URL and the tag may contain "@". A project
// in a subdirectory is named by its path in a checkout, or by "#subdirectory=PATH" at the
// end. Errors about arg have the status [failure.Usage].
func ParseTarget(arg string) (Target, error) {
	t, err := parseWithSubdirectory(arg)
	if err != nil {
		return Target{}, err
	}
	arg, _, _ = strings.Cut(arg, subdirectoryMark)
	if t.Tag == "" {
		// Only a checkout may omit the tag, which then is the tag at its HEAD. A remote or
		// bare repository may not, and a trailing "@" announces a tag that is missing.
		if t.Dir == "" || !isCheckout(t.Dir) || strings.HasSuffix(arg, "@") {
			return Target{}, failure.Advise(failure.Usagef("%q names no tag", withoutCredentials(arg)),
				"Add the tag after an @, as in git+https://example.org/hello.git@v1.2.")
		}
		return t, nil
	}
	t.Tag = strings.TrimPrefix(t.Tag, "refs/tags/")
	if err := checkTagName(t.Tag); err != nil {
		return Target{}, failure.New(failure.Usage, err)
	}
	return t, nil
}

// parseWithSubdirectory is [ParseTarget] without the checks of the tag.
func parseWithSubdirectory(arg string) (Target, error) {
	arg, subdirectory, hasMark := strings.Cut(arg, subdirectoryMark)
	t, err := parseTarget(strings.TrimPrefix(arg, targetPrefix))
	if err != nil {
		return Target{}, err
	}
	if hasMark {
		t.Subdirectory = path.Join(t.Subdirectory, subdirectory)
	}
	if hasMark || t.Subdirectory != "" {
		if err := CheckSubdirectory(t.Subdirectory); err != nil {
			return Target{}, failure.New(failure.Usage, err)
		}
	}
	return t, nil
}

// parseTarget parses a target without "git+" and "#subdirectory=". An existing directory
// takes precedence over a remote address.
func parseTarget(text string) (Target, error) {
	local, isFileURL := strings.CutPrefix(text, "file://")
	if isFileURL {
		if decoded, err := url.PathUnescape(local); err == nil {
			local = decoded
		}
	}
	dir, tag, found := splitDirectory(local)
	if !found {
		if a, ok := parseAddress(text); ok && !isFileURL {
			return splitRemote(a), nil
		}
		return Target{}, failure.Advise(failure.Usagef("%q is neither a directory nor the URL of a repository", withoutCredentials(text)),
			"Name a tag as in git+https://example.org/hello.git@v1.2, or in a checkout as in .@v1.2.")
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Target{}, err
	}
	t := Target{Dir: dir}
	// A directory with a HEAD is taken to be a bare repository. Any other must be in a
	// checkout.
	if !isCheckout(dir) && !osfile.Exists(filepath.Join(dir, "HEAD")) {
		t = targetAbove(dir)
		if t.Dir == "" {
			return Target{}, failure.Advise(failure.Usagef("%q is %w", dir, ErrNoRepository),
				"Name a directory of a checkout, or make one with git init and commit the files.")
		}
	}
	t.Tag = tag
	if isFileURL {
		t.URL = fileURL(t.Dir)
	}
	return t, nil
}

// targetAbove returns the nearest checkout that has dir as a subdirectory, or the zero value.
func targetAbove(dir string) Target {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for below := ""; err == nil && dir != filepath.Dir(dir); {
		below = path.Join(filepath.Base(dir), below)
		dir = filepath.Dir(dir)
		if isCheckout(dir) {
			return Target{Dir: dir, Subdirectory: below}
		}
	}
	return Target{}
}

func fileURL(dir string) string { return (&url.URL{Scheme: "file", Path: dir}).String() }

// splitDirectory splits text into the longest prefix that is an existing directory, and the
// tag after the "@" that follows it. If all of text is a directory, tag is empty.
func splitDirectory(text string) (dir, tag string, found bool) {
	for end := len(text); end > 0; end = strings.LastIndexByte(text[:end], '@') {
		if info, err := os.Stat(text[:end]); err == nil && info.IsDir() {
			return text[:end], strings.TrimPrefix(text[end:], "@"), true
		}
	}
	return "", "", false
}

// splitRemote splits a into a URL and a tag. The separator is the "@" of ".git@", or else
// the first "@" that does not begin a path element.
func splitRemote(a address) Target {
	end := strings.Index(a.path, ".git@")
	if end >= 0 {
		end += len(".git")
	} else {
		// Mask the "@" of path elements such as /@scope, without changing the offsets.
		end = strings.IndexByte(strings.ReplaceAll(a.path, "/@", "//"), '@')
	}
	var tag string
	if end >= 0 {
		tag = a.path[end+1:]
		a.path = a.path[:end]
	}
	return Target{URL: a.String(), Tag: tag}
}

// isCheckout reports whether dir contains .git, which is a file in a linked worktree or a
// submodule.
func isCheckout(dir string) bool { return osfile.Exists(filepath.Join(dir, ".git")) }

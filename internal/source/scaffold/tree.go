package scaffold

import (
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/source/project"
)

// Limits on the bytes that are read from one file, and from a whole tree. The size of a
// tree does not bound the total, because many symlinks can lead to one large file.
const (
	MaxFile  = 4 << 20
	MaxTotal = 64 << 20
)

// tree gives convenient access to a [Source] for the templates, the functions that draft a
// build file for one build system. A file that cannot be read appears empty and sets err,
// so the creator of a tree must check err afterwards.
type tree struct {
	Source

	rules     project.Summary // what is built without a new build file
	procedure procedure       // how the project has released so far; set only by [Generate]
	// keyring has the formats of the project's package repository. It is the zero value if there is no repository.
	keyring Keyring
	// maintainer is the name and e-mail address for new packages, or empty.
	maintainer string
	// wantsNfpm is true if the user has chosen the template nfpm, which packs Go programs
	// into debs and rpms.
	wantsNfpm bool

	bytesRead int
	err       error
}

// needsPackages reports whether the release should have debs or rpms, for which the
// templates must compile the program.
func (t *tree) needsPackages() bool { return t.keyring != Keyring{} || t.wantsNfpm }

// has reports whether name is a regular file or a symlink to a regular file.
func (t *tree) has(name string) bool {
	info, err := fs.Stat(t.Tree, name)
	return err == nil && info.Mode().IsRegular()
}

// first returns the first of the files that the tree has, or "".
func (t *tree) first(names ...string) string {
	if at := slices.IndexFunc(names, t.has); at >= 0 {
		return names[at]
	}
	return ""
}

// text returns the content of a file without a leading byte order mark and with CRLF
// replaced by LF, or "" if there is no such file.
func (t *tree) text(name string) string {
	if !t.has(name) {
		return ""
	}
	data, err := t.readFile(name)
	if err != nil {
		t.recordError(fmt.Errorf("reading %q: %w", name, err))
		return ""
	}
	return strings.ReplaceAll(string(savedtext.Decode(data)), "\r\n", "\n")
}

func (t *tree) readFile(name string) ([]byte, error) {
	if t.bytesRead > MaxTotal {
		return nil, fmt.Errorf("the files of the build system have more than %d bytes", MaxTotal)
	}
	f, err := t.Tree.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxFile+1))
	t.bytesRead += len(data)
	if len(data) > MaxFile {
		return nil, fmt.Errorf("larger than the limit of %d bytes", MaxFile)
	}
	return data, err
}

// list returns the paths in one directory whose last elements match a pattern, sorted.
func (t *tree) list(dir, pattern string) []string {
	entries, _ := fs.ReadDir(t.Tree, dir) // there may be no such directory
	var paths []string
	for _, e := range entries {
		if ok, _ := path.Match(pattern, e.Name()); ok {
			paths = append(paths, path.Join(dir, e.Name()))
		}
	}
	return paths
}

// find returns the paths of the files whose base name matches one of patterns. It skips
// hidden directories and known third-party directories such as node_modules, and does not
// follow symlinks.
func (t *tree) find(patterns ...string) []string {
	foreign := []string{"node_modules", "subprojects", "third_party", "3rdparty", "gnulib"}
	var paths []string
	err := fs.WalkDir(t.Tree, ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
		case e.IsDir() && (e.Name()[0] == '.' || slices.Contains(foreign, e.Name())):
			return fs.SkipDir
		case !e.IsDir() && matchesAny(patterns, e.Name()):
			paths = append(paths, name)
		}
		return err
	})
	t.recordError(err)
	return paths
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(path.Clean(pattern), name)
		return ok
	})
}

var commentLine = regexp.MustCompile(`(?m)^[ \t]*(#|dnl\b).*`)

// code returns the concatenated text of the named files, with the comment lines that begin
// with # or m4's dnl blanked.
func (t *tree) code(names ...string) string {
	var all strings.Builder
	for _, name := range names {
		all.WriteString(commentLine.ReplaceAllString(t.text(name), "") + "\n")
	}
	return all.String()
}

// group returns the first capture group of the first match of expression in text, or "".
func group(expression *regexp.Regexp, text string) string {
	if m := expression.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// recordError stores err, which may be nil, unless there was an earlier error.
func (t *tree) recordError(err error) {
	if t.err == nil {
		t.err = err
	}
}

package project

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// maxPattern limits the length of an output pattern in bytes, and so the time to match one
// name. Output patterns are the entries of the build file's setting outputs. They select
// the files to release after the build file's command has run.
const maxPattern = 1024

func checkPattern(pattern string) error {
	if len(pattern) > maxPattern {
		return fmt.Errorf("a pattern has %d bytes, at most %d allowed", len(pattern), maxPattern)
	}
	if _, err := path.Match(pattern, ""); err != nil {
		return fmt.Errorf("%.100q: %w", pattern, err)
	}
	if !fs.ValidPath(path.Clean(pattern)) || slices.Contains(strings.Split(pattern, "/"), "..") {
		return fmt.Errorf("%.100q leaves the checkout; expected a relative path without .. in it", pattern)
	}
	if strings.Contains(pattern, "**") {
		return errors.New("** is not supported; write one * for each directory")
	}
	return nil
}

// expandPattern replaces $REPROSIGN_NAME and $REPROSIGN_VERSION in pattern, and cleans the
// path.
func expandPattern(pattern, name, version string) string {
	variables := strings.NewReplacer("$REPROSIGN_NAME", name, "${REPROSIGN_NAME}", name, "$REPROSIGN_VERSION", version, "${REPROSIGN_VERSION}", version)
	return path.Clean(variables.Replace(pattern))
}

// HasOutputs reports whether the build file names outputs.
func (p *Project) HasOutputs() bool { return p.outputs != nil }

// FindOutputs returns the sorted paths in built, the checkout after the build, that match
// the build file's outputs. Each is a regular file or a symlink to a regular file, and
// their base names are unique. built must refuse symlinks that leave it, as the file system
// of an [os.Root] does. Apart from the error of ctx, every error is the fault of the
// source.
func (p *Project) FindOutputs(ctx context.Context, built fs.FS, name, version string) ([]string, error) {
	metered := &meteredFS{ctx: ctx, tree: built}
	found, err := p.findOutputs(metered, name, version)
	if metered.err != nil {
		return nil, fmt.Errorf("matching the outputs of %s: %w", FileName, metered.err)
	}
	return found, err
}

func (p *Project) findOutputs(built fs.FS, name, version string) ([]string, error) {
	paths := map[string]string{} // by file name
	var found []string
	for _, pattern := range p.outputs {
		matches, err := p.glob(built, expandPattern(pattern, name, version))
		if err != nil {
			return nil, err
		}
		if len(matches) == 0 {
			if err := p.checkOtherVersion(built, pattern, name, version); err != nil {
				return nil, err
			}
			return nil, fmt.Errorf("the output %.100q matches no file after the build; fix outputs or command in %s", pattern, FileName)
		}
		for _, match := range matches {
			switch other := paths[path.Base(match)]; other {
			case match: // an earlier pattern has selected this file
				continue
			case "": // the file name is still free
			default:
				return nil, fmt.Errorf("the outputs %.100q and %.100q have the same file name; rename one in the command", other, match)
			}
			if err := checkOutput(built, match); err != nil {
				return nil, err
			}
			paths[path.Base(match)] = match
			found = append(found, match)
		}
	}
	slices.Sort(found)
	return found, nil
}

// maxMatches bounds the paths that one element of a pattern matches. Symlinks to a parent
// directory would multiply them with each element.
const maxMatches = 1 << 16

// glob returns the paths in built that match pattern, which is relative to the project's
// directory. As in a shell, a wildcard skips names that begin with a dot, because tools
// leave a .gitignore in their output directory.
func (p *Project) glob(built fs.FS, pattern string) ([]string, error) {
	matches := []string{path.Clean(p.Subdirectory)}
	for element := range strings.SplitSeq(pattern, "/") {
		var next []string
		for _, dir := range matches {
			if info, err := fs.Stat(built, dir); err != nil || !info.IsDir() {
				continue // also skips a symlink that leaves the checkout
			}
			entries, _ := fs.ReadDir(built, dir) // what cannot be read matches nothing
			for _, e := range entries {
				if ok, _ := path.Match(element, e.Name()); ok && (e.Name()[0] != '.' || element[0] == '.') {
					next = append(next, path.Join(dir, e.Name()))
				}
			}
			if len(next) > maxMatches {
				return nil, fmt.Errorf("the output %.100q matches more than %d paths", pattern, maxMatches)
			}
		}
		matches = next
	}
	return matches, nil
}

func checkOutput(built fs.FS, name string) error {
	info, err := fs.Stat(built, name)
	switch {
	case err != nil:
		return fmt.Errorf("the output %.100q is a link that leaves the checkout or leads to nothing; let the command copy the file", name)
	case info.IsDir():
		return fmt.Errorf("the output %.100q is a directory; name the files in it, or let the command make an archive", name)
	case !info.Mode().IsRegular() || info.Mode()&0o400 == 0:
		return fmt.Errorf("the output %.100q is not a readable regular file", name)
	}
	return nil
}

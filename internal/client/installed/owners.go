package installed

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// maxLinks is how many symbolic links are followed in one path, as in Linux.
const maxLinks = 40

// owners returns the packages that have installed the file at the path arg. For a symlink
// it also returns the owners of its targets, since the target is the code that runs.
func (s System) owners(arg string) ([]Package, error) {
	if s.root == "" {
		return nil, failure.Usagef("%s: a status file does not list the files of packages; name the package, or use --root", arg)
	}
	file, err := s.pathInSystem(arg)
	if err != nil {
		return nil, err
	}
	chain := s.symlinkChain(file)
	diverted, err := s.diversions()
	if err != nil {
		return nil, err
	}
	var found []Package
	for _, p := range s.Packages {
		files, err := s.filesOf(p, diverted)
		if err != nil {
			return nil, fmt.Errorf("reading the files of %s: %w", p.Name, err)
		}
		// Debian 12 lists /bin/ls for what is /usr/bin/ls, so symlinks in the listed
		// directory must be resolved. The base names are compared first, because that needs
		// no file system access.
		if slices.ContainsFunc(files, func(listed string) bool {
			return slices.ContainsFunc(chain, func(f string) bool { return filepath.Base(f) == filepath.Base(listed) && f == s.resolveDir(listed) })
		}) {
			found = append(found, p)
		}
	}
	if len(found) == 0 {
		return nil, adviseOnFile(failure.Usagef("%s belongs to no installed package", arg), arg)
	}
	return found, nil
}

// pathInSystem returns the absolute path that file has inside the system. For a system in
// /mnt, both /mnt/bin/ls and /bin/ls become /bin/ls.
func (s System) pathInSystem(file string) (string, error) {
	file, err := filepath.Abs(file)
	if err != nil {
		return "", err
	}
	if below, err := filepath.Rel(s.root, file); err == nil && filepath.IsLocal(below) {
		return filepath.Join("/", below), nil
	}
	return file, nil
}

// symlinkChain returns the location of a file and, if the file is a symbolic link, the location of each target.
func (s System) symlinkChain(file string) []string {
	chain := []string{s.resolveDir(file)}
	for range maxLinks {
		last := chain[len(chain)-1]
		target, err := os.Readlink(filepath.Join(s.root, last))
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(last), target)
		}
		chain = append(chain, s.resolveDir(target))
	}
	return chain
}

// resolveDir resolves the symlinks in the directory of file, but not in its last element.
func (s System) resolveDir(file string) string {
	return filepath.Join(s.resolve(filepath.Dir(file)), filepath.Base(file))
}

// resolve resolves the symlinks in the absolute path file, with s.root as the root
// directory. It keeps elements that it cannot read as symlinks, and follows at most
// maxLinks symlinks.
func (s System) resolve(file string) string {
	resolved := "/"
	rest := strings.Split(file, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(resolved, rest[0])
		rest = rest[1:]
		target, err := os.Readlink(filepath.Join(s.root, next))
		if err != nil || next == "/" || links == maxLinks {
			resolved = next
			continue
		}
		links++
		if filepath.IsAbs(target) {
			resolved = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return resolved
}

// diversion is a redirection made by dpkg-divert: dpkg installs the file at the path to
// instead of its listed path, unless the file belongs to the package except.
type diversion struct{ to, except string }

// diversions reads dpkg's diversions, keyed by the path that packages list. Each has three
// lines: that path, the new path, and the excepted package.
func (s System) diversions() (map[string]diversion, error) {
	lines, err := s.readLines("var/lib/dpkg/diversions")
	all := map[string]diversion{}
	for ; len(lines) >= 3; lines = lines[3:] {
		all[lines[0]] = diversion{to: lines[1], except: lines[2]}
	}
	return all, err
}

// filesOf returns the absolute paths of the files that p has installed, with dpkg's
// diversions applied.
func (s System) filesOf(p Package, diverted map[string]diversion) ([]string, error) {
	if p.kind == packaging.Pacman {
		lines, err := s.readLines(filepath.Join(pacmanDatabase, p.record, "files"))
		return pacmanFiles(lines), err
	}
	// Only packages with Multi-Arch: same have the architecture in the name of their list.
	files, err := s.readLines("var/lib/dpkg/info/" + p.Name + ":" + p.Architecture + ".list")
	if err == nil && files == nil {
		files, err = s.readLines("var/lib/dpkg/info/" + p.Name + ".list")
	}
	for i, file := range files {
		if d, ok := diverted[file]; ok && d.except != p.Name {
			files[i] = d.to
		}
	}
	return files, err
}

// pacmanFiles returns the paths in the section %FILES% of lines, made absolute. An empty
// line ends the section.
func pacmanFiles(lines []string) (files []string) {
	start := slices.Index(lines, "%FILES%")
	for i := start + 1; start >= 0 && i < len(lines) && lines[i] != ""; i++ {
		files = append(files, filepath.Join("/", lines[i]))
	}
	return files
}

// readLines returns the lines of a file below s.root, or nil if the file does not exist.
func (s System) readLines(file string) ([]string, error) {
	data, err := os.ReadFile(filepath.Join(s.root, file))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return strings.Split(strings.TrimSuffix(string(data), "\n"), "\n"), nil
}

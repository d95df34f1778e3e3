package pacman

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// config is pacman's configuration: the settings of pacman.conf, combined with the command
// line.
type config struct {
	root     string
	dbPath   string
	hookDirs []string
	// directories in which pacman may have package files
	caches []string
	// XferCommand, an external download program; may be empty
	xferCommand       string
	noDownloadTimeout bool // DisableDownloadTimeout

	repositories []string           // in the order of their priority
	sections     map[string]section // of each repository

	scratch installcheck.Scratch
}

// section has the values of each setting in a section of the configuration.
type section map[string][]string

// readConfig runs pacman-conf, which knows the defaults and resolves Include, $repo and
// $arch. It then applies the options in line, the command line of the pacman that runs the
// hook.
func readConfig(ctx context.Context, line commandLine) (*config, error) {
	commandForAdvice := []string{"pacman-conf"}
	if line.config != "" {
		// The configuration must be a regular file. If it were a pipe, pacman would have
		// drained it, and the hook would find no repository to check.
		if !filepath.IsAbs(line.config) || !isRegular(line.config) {
			return nil, errNotFindable(line.config)
		}
		commandForAdvice = append(commandForAdvice, "--config", line.config)
	}
	out, err := line.query(ctx, "pacman-conf")
	if err != nil {
		return nil, failure.Advise(fmt.Errorf("reading pacman's configuration: %w", err), "to see why, run %s", words.Shell(commandForAdvice...))
	}
	c := parseConfig(out)
	c.noDownloadTimeout = c.noDownloadTimeout || line.noDownloadTimeout
	c.dbPath = line.resolve(cmp.Or(line.dbPath, c.dbPath))
	c.caches = slices.Concat(line.caches, c.caches, temporaryDirectories())
	for i, cache := range c.caches {
		c.caches[i] = line.resolve(cache)
	}
	for _, path := range append([]string{c.dbPath}, c.caches...) {
		if !filepath.IsAbs(path) {
			return nil, errNotFindable(path)
		}
	}
	return c, nil
}

// temporaryDirectories returns where pacman may download packages if it can write to no cache.
func temporaryDirectories() []string {
	dir := os.TempDir()
	if dir != "/tmp" && filepath.IsAbs(dir) {
		return []string{dir, "/tmp"}
	}
	return []string{"/tmp"}
}

// errNotFindable returns the error for a path that the hook cannot use, such as a relative path if
// pacman's working directory is unknown.
func errNotFindable(path string) error {
	return failure.Advise(fmt.Errorf("pacman uses %q, which a hook cannot find", path), "pass pacman the absolute path of a file or directory")
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// inDirectory joins two paths without cleaning the result. filepath.Join would resolve ..
// lexically, which after a symlink gives a different directory than pacman uses.
func inDirectory(dir, path string) string { return strings.TrimSuffix(dir, "/") + "/" + path }

// parseConfig reads the output of pacman-conf, which begins with [options].
func parseConfig(text string) *config {
	c := &config{sections: map[string]section{}}
	options := section{}
	current := options
	for line := range strings.SplitSeq(text, "\n") {
		if name, ok := strings.CutPrefix(line, "["); ok && line != "[options]" {
			current = section{}
			c.addRepository(strings.TrimSuffix(name, "]"), current)
			continue
		}
		key, value, _ := strings.Cut(line, " = ")
		current[key] = append(current[key], value)
	}
	c.root = options.value("RootDir")
	c.hookDirs = options["HookDir"]
	c.dbPath = options.value("DBPath")
	c.caches = options["CacheDir"]
	c.xferCommand = options.value("XferCommand")
	c.noDownloadTimeout = options["DisableDownloadTimeout"] != nil
	// A repository without its own SigLevel inherits the global one.
	for _, s := range c.sections {
		if s["SigLevel"] == nil {
			s["SigLevel"] = options["SigLevel"]
		}
	}
	return c
}

// addRepository ignores a second section of the same name, as pacman does.
func (c *config) addRepository(name string, s section) {
	if c.sections[name] == nil {
		c.repositories = append(c.repositories, name)
		c.sections[name] = s
	}
}

// value returns a setting that has only one value, or "".
func (s section) value(key string) string {
	if len(s[key]) == 0 {
		return ""
	}
	return s[key][0]
}

// hasAny reports whether the setting key has any of the given values.
func (s section) hasAny(key string, values ...string) bool {
	return slices.ContainsFunc(s[key], func(value string) bool { return slices.Contains(values, value) })
}

func (c *config) database(repository string) string {
	return filepath.Join(c.dbPath, "sync", repository+".db")
}

// allDatabases returns the repositories of pacman.conf, and all others that have a database.
func (c *config) allDatabases() []string {
	names := slices.Clone(c.repositories)
	files, _ := os.ReadDir(filepath.Join(c.dbPath, "sync")) // it is missing before the first update
	for _, file := range files {
		name, isDatabase := strings.CutSuffix(file.Name(), ".db")
		if isDatabase && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// lockFile returns the path of pacman's lock, a file that exists during a transaction.
func (c *config) lockFile() string { return filepath.Join(c.dbPath, "db.lck") }

// installsFrom reports whether pacman searches repository for a target without a
// REPOSITORY/ prefix.
func (c *config) installsFrom(repository string) bool {
	return c.sections[repository].hasAny("Usage", "All", "Install")
}

// ignoresDatabaseSignature reports whether pacman neither downloads nor verifies the signature of a repository's
// database. A signature file may still be left from earlier settings.
func (c *config) ignoresDatabaseSignature(repository string) bool {
	return c.sections[repository].hasAny("SigLevel", "DatabaseNever")
}

// acceptsUnsignedPackages reports whether pacman installs a repository's packages without any signature.
func (c *config) acceptsUnsignedPackages(repository string) bool {
	return c.sections[repository].hasAny("SigLevel", "PackageNever", "PackageOptional")
}

// clearSigLevels deletes the repositories' SigLevel settings, so that the hook assumes that
// pacman verifies the signatures of all databases and packages.
func (c *config) clearSigLevels() {
	for _, s := range c.sections {
		delete(s, "SigLevel")
	}
}

// cachedPaths returns the paths of a file in all caches that have it.
func (c *config) cachedPaths(file string) (paths []string) {
	for _, dir := range c.caches {
		path := inDirectory(dir, file)
		if isRegular(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

func (c *config) mirror(repository string) *mirror {
	m := newMirror(c.sections[repository]["Server"], c.downloader())
	m.scratch = c.scratch
	return m
}

func (c *config) downloader() downloader {
	command := splitWords(c.xferCommand)
	if len(command) > 0 {
		return withXferCommand(command)
	}
	return withCurl(c.noDownloadTimeout)
}

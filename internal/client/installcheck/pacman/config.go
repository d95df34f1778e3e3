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
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
)

// config is pacman's configuration.
type config struct {
	dbPath      string
	caches      []string
	xferCommand string

	repositories   []string            // in the order of their priority
	servers, usage map[string][]string // of each repository
}

// readConfig asks pacman-conf, which knows the defaults, and resolves Include, $repo and $arch.
func readConfig(ctx context.Context, line commandLine) (*config, error) {
	tool := process.Tool{Program: "pacman-conf"}
	if line.config != "" {
		// The configuration must be a regular file. pacman has already read a pipe, so the hook would find no
		// repository to check in it.
		if !filepath.IsAbs(line.config) || !isRegular(line.config) {
			return nil, errNotFindable(line.config)
		}
		tool.Args = []string{"--config", line.config}
	}
	out, _, err := tool.Output(ctx) // its messages quote Server lines, with their passwords
	if err != nil {
		return nil, failure.Advise(fmt.Errorf("reading pacman's configuration: %w", err),
			"to see why, run %s", words.Shell(append([]string{tool.Program}, tool.Args...)...))
	}
	c := parseConfig(out)
	c.dbPath = cmp.Or(line.dbPath, c.dbPath)
	// pacman downloads into /tmp if it can write to no cache.
	c.caches = slices.Concat(line.caches, c.caches, []string{"/tmp"})
	for _, path := range append([]string{c.dbPath}, c.caches...) {
		if !filepath.IsAbs(path) {
			return nil, errNotFindable(path)
		}
	}
	return c, nil
}

// errNotFindable returns the error for a path that the hook cannot use, such as a relative path. A hook always
// runs in /.
func errNotFindable(path string) error {
	return failure.Advise(fmt.Errorf("pacman uses %q, which a hook cannot find", path), "pass pacman the absolute path of a file or directory")
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func parseConfig(text string) *config {
	c := &config{servers: map[string][]string{}, usage: map[string][]string{}}
	var section string
	for line := range strings.SplitSeq(text, "\n") {
		if name, ok := strings.CutPrefix(line, "["); ok && line != "[options]" {
			section = strings.TrimSuffix(name, "]")
			c.repositories = append(c.repositories, section)
		}
		key, value, _ := strings.Cut(line, " = ")
		switch key {
		case "DBPath":
			c.dbPath = value
		case "CacheDir":
			c.caches = append(c.caches, value)
		case "XferCommand":
			c.xferCommand = value
		case "Server":
			c.servers[section] = append(c.servers[section], value)
		case "Usage":
			c.usage[section] = append(c.usage[section], value)
		}
	}
	return c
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

// lockFile exists while a program uses the databases.
func (c *config) lockFile() string { return filepath.Join(c.dbPath, "db.lck") }

// installsFrom reports whether pacman looks in a repository for a target that names none.
func (c *config) installsFrom(repository string) bool {
	return slices.Contains(c.usage[repository], "All") || slices.Contains(c.usage[repository], "Install")
}

// cachedPaths returns the paths of a file in all caches that have it.
func (c *config) cachedPaths(file string) (paths []string) {
	for _, dir := range c.caches {
		// filepath.Join would remove .. from the path. After a symbolic link, that gives another directory
		// than the one that pacman uses.
		if path := strings.TrimSuffix(dir, "/") + "/" + file; isRegular(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

func (c *config) mirror(repository string) *mirror {
	return newMirror(c.servers[repository], c.xferCommand)
}

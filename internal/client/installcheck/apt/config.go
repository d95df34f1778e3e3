package apt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// The paths are absolute, because a service may run the hook without PATH.
const (
	aptConfig = "/usr/bin/apt-config"
	aptGet    = "/usr/bin/apt-get"
	aptHelper = "/usr/lib/apt/apt-helper"
)

// setting is one value of apt's configuration. A name that ends in :: adds to a list.
type setting struct{ name, value string }

func (s setting) equals(other setting) bool {
	return strings.EqualFold(s.name, other.name) && s.value == other.value
}

// config is the configuration with which apt's programs run.
type config struct {
	// inherited has the settings of the apt that runs the hook, including the settings from its command line.
	// If it is nil, the machine's configuration files apply.
	inherited []setting
	// dir is the working directory of that apt. If it is empty, the hook's own working
	// directory is used.
	dir     string
	scratch installcheck.Scratch

	partsDir, mainFile      string // apt.conf.d and apt.conf
	sourcesDir, sourcesFile string
	listsDir, cacheDir      string
	parsedLists             []string // pkgcache.bin and srcpkgcache.bin, apt's caches of the lists
	trustedDir, trustedFile string   // keyrings for the sources without Signed-By
	statusFile              string   // of dpkg
	preferencesDir          string
	preferencesFile         string
	// auth.conf, with credentials for servers
	authFile string
	// the user as which apt downloads, usually _apt
	sandboxUser string
}

// inheritedTrees are the subtrees of apt's configuration that determine where files are,
// how they are downloaded, and how dpkg is queried for the architectures.
var inheritedTrees = []string{"acquire", "apt", "dir", "dpkg", "rootdir"}

// neverInherited are the settings that [config.configFile] clears, whether they come from
// the calling apt or from the machine's files.
var neverInherited = []string{
	"AptCli",                          // its hooks would start this program again, which would then wait for itself
	"APT::Status-Fd", "APT::Keep-Fds", // these name file descriptors of the calling apt
	"APT::Sources::With",     // these files are the user's own, and belong to no source
	"DPkg::Chroot-Directory", // the hook already runs in that directory
}

// readConfig runs apt-config to get the values that this package needs. inherited and dir
// are as in [config].
func (m Manager) readConfig(ctx context.Context, inherited []setting, dir string) (*config, error) {
	c := &config{inherited: inherited, dir: dir, scratch: m.Scratch}
	run := c.run
	if inherited == nil {
		run = c.runPlain // needs no temporary file, so reprosign-verify disable works on a full disk
	}
	// apt-config shell takes pairs of a variable and a setting, and prints lines of the
	// form variable='value'. The suffixes /d and /f make it resolve the setting to the path
	// of a directory or a file.
	out, err := run(ctx, aptConfig, "shell",
		"parts", "Dir::Etc::parts/d",
		"main", "Dir::Etc::main/f",
		"sourceParts", "Dir::Etc::sourceparts/d",
		"sources", "Dir::Etc::sourcelist/f",
		"lists", "Dir::State::lists/d",
		"cache", "Dir::Cache::archives/d",
		"parsed", "Dir::Cache::pkgcache/f",
		"parsedSources", "Dir::Cache::srcpkgcache/f",
		"trustedParts", "Dir::Etc::trustedparts/d",
		"trusted", "Dir::Etc::trusted/f",
		"status", "Dir::State::status/f",
		"preferenceParts", "Dir::Etc::preferencesparts/d",
		"preferences", "Dir::Etc::preferences/f",
		"auth", "Dir::Etc::netrc/f",
		"user", "APT::Sandbox::User")
	if err != nil {
		return nil, fmt.Errorf("reading apt's configuration: %w", err)
	}
	values := map[string]string{}
	for line := range strings.SplitSeq(out, "'\n") {
		name, value, _ := strings.Cut(line, "='")
		values[name] = strings.ReplaceAll(value, `'\''`, "'")
	}
	path := func(name string) string { return c.absolute(values[name]) }
	c.partsDir = path("parts")
	c.mainFile = path("main")
	c.sourcesDir = path("sourceParts")
	c.sourcesFile = path("sources")
	c.listsDir = path("lists")
	c.cacheDir = path("cache")
	c.parsedLists = []string{path("parsed"), path("parsedSources")}
	c.trustedDir = path("trustedParts")
	c.trustedFile = path("trusted")
	c.statusFile = path("status")
	c.preferencesDir = path("preferenceParts")
	c.preferencesFile = path("preferences")
	c.authFile = path("auth")
	c.sandboxUser = values["user"]
	return c, nil
}

// absolute resolves a path as the calling apt does. An empty path stays empty.
func (c *config) absolute(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	// Abs fails only if the working directory was deleted, and then the path names no file.
	absolute, _ := filepath.Abs(filepath.Join(c.dir, path))
	return absolute
}

// checkReadable returns an error if this user may not read file, dir, or a file in dir. apt
// skips such files with only a warning, so its output would differ from the output for
// root.
func checkReadable(file, dir string) error {
	paths := []string{file, dir}
	entries, _ := os.ReadDir(dir) // opening the directory gives the same error
	for _, e := range entries {
		paths = append(paths, filepath.Join(dir, e.Name()))
	}
	for _, path := range paths {
		err := syscall.Access(path, readPermission)
		if errors.Is(err, fs.ErrPermission) {
			return failure.Advise(fmt.Errorf("apt's configuration is unknown, because this user may not read %s", path), "run this command as root")
		}
	}
	return nil
}

// readPermission is R_OK of access(2).
const readPermission = 4

// run runs one of apt's programs with the settings of [config.configFile]. It returns the
// program's output even if the program fails.
func (c *config) run(ctx context.Context, program string, args ...string) (string, error) {
	return c.runWrapped(ctx, nil, program, args...)
}

// runWrapped is like [config.run], but starts the program through the command wrapper.
func (c *config) runWrapped(ctx context.Context, wrapper []string, program string, args ...string) (string, error) {
	// The settings go into a file, because a proxy's password may be among them.
	dir, err := c.scratch.MakeDir()
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // nobody else can read its files
	file := filepath.Join(dir, "apt.conf")
	if err := os.WriteFile(file, c.configFile(), 0o600); err != nil {
		return "", err
	}
	// apt's download user must reach the list of mirrors, which apt puts into a directory below TMPDIR.
	if err := os.Chmod(dir, 0o711); err != nil { //nolint:gosec // that user must pass through it
		return "", err
	}
	command := slices.Concat(wrapper, []string{program, "--config-file", file}, args)
	// apt copies each InRelease file that it reads to TMPDIR.
	out, stderr, err := c.tool(command, "TMPDIR="+dir).Output(ctx)
	// A server can put any text into apt's messages, so also check that the disk is really
	// short of space.
	if err != nil && noSpaceMessage.MatchString(stderr) && !installcheck.HasAmpleRoom(dir) {
		return out, installcheck.NoRoomIn(filepath.Dir(dir))
	}
	return out, withMessages(err, stderr)
}

// noSpaceMessage matches how apt reports ENOSPC and EDQUOT.
var noSpaceMessage = regexp.MustCompile(`No space left on device|Disk quota exceeded`)

// runPlain is like [config.run], but the program gets the machine's settings as they are. It writes no file.
func (c *config) runPlain(ctx context.Context, program string, args ...string) (string, error) {
	out, stderr, err := c.tool(append([]string{program}, args...)).Output(ctx)
	return out, withMessages(err, stderr)
}

// tool returns a [process.Tool] that runs command in c.dir, with variables added to the
// environment.
func (c *config) tool(command []string, variables ...string) process.Tool {
	// The hook reads apt's messages, so they must be in English.
	env := slices.Concat(os.Environ(), []string{"LC_ALL=C"}, variables)
	tool := process.Tool{Program: command[0], Args: command[1:], Dir: c.dir, Env: env, Detached: true}
	tool.Stdin = installcheck.NoInput()
	return tool
}

func withMessages(err error, stderr string) error {
	if err == nil || stderr == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, sanitize(stderr))
}

// configFile returns a configuration file that replaces the machine's inheritedTrees with
// those of the calling apt, if there is one, and clears the settings in neverInherited.
func (c *config) configFile() (text []byte) {
	// apt does not pass empty values to the hook. The trees are cleared first, so that a value that the caller
	// has emptied does not fall back to the machine's value.
	if c.inherited != nil {
		text = appendClear(text, inheritedTrees)
	}
	for _, s := range c.inherited {
		tree, _, _ := strings.Cut(strings.ToLower(s.name), "::")
		if slices.Contains(inheritedTrees, tree) {
			text = fmt.Appendf(text, "%s %s;\n", escape(s.name), escape(s.value))
		}
	}
	return appendClear(text, neverInherited)
}

func appendClear(text []byte, names []string) []byte {
	for _, name := range names {
		text = fmt.Appendf(text, "#clear %s;\n", name)
	}
	return text
}

// escape percent-encodes text, so that it is one word in apt's configuration. Quoting
// cannot represent every value.
func escape(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c <= ' ' || c > '~' || strings.IndexByte(`"#%/;[]{}`, c) >= 0 {
			fmt.Fprintf(&b, "%%%02x", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// unescape reverses [escape]. If text is not validly encoded, it is returned unchanged.
func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

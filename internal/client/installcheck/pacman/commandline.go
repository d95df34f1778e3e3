package pacman

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// commandLine has the options and targets of the pacman that runs the hook. pacman passes a
// hook only package names, so the hook reads the rest from /proc.
type commandLine struct {
	known bool // false if the command line could not be read; the program may then have any settings

	dir string // in which the user ran pacman; empty if it is unknown
	// --config and --dbpath
	config, dbPath string
	// --cachedir
	caches []string
	// --arch
	architectures []string
	// --sysroot is given
	sysroot           bool
	noDownloadTimeout bool // --disable-download-timeout
	targetsAreFiles   bool // -U: the targets are files or URLs
	// -u: upgrade the whole system
	sysupgrade bool
	// the arguments that are not options
	targets []string
}

// parentCommandLine returns the command line of the parent process. It returns the zero
// value if the parent is not pacman, if it has other mounts than this process, or if /proc
// is missing.
func parentCommandLine() commandLine {
	parent := filepath.Join("/proc", strconv.Itoa(os.Getppid()))
	text, err := os.ReadFile(filepath.Join(parent, "cmdline"))
	if err != nil || !seesSameFiles(parent) {
		return commandLine{}
	}
	c := parseCommandLine(strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00"))
	// With --sysroot, pacman 7 resolves relative paths in that directory instead.
	if c.known && !c.sysroot {
		c.dir = workingDirectory(parent)
		c.config = c.resolve(c.config)
	}
	return c
}

// workingDirectory returns the directory in which the user ran pacman, or "" if it cannot tell. pacman changes
// to / before it runs a hook, but keeps the earlier directory open in order to return there.
func workingDirectory(process string) string {
	links, _ := filepath.Glob(filepath.Join(process, "fd", "*")) // the pattern is valid
	links = slices.DeleteFunc(links, func(link string) bool { return !isDirectory(link) })
	if len(links) != 1 {
		return ""
	}
	dir, err := filepath.EvalSymlinks(links[0]) // this fails if the directory has been deleted
	if err != nil {
		return ""
	}
	return dir
}

// resolve makes a path absolute, if pacman's working directory is known. An empty path stays empty.
func (c *commandLine) resolve(path string) string {
	if path == "" || c.dir == "" || filepath.IsAbs(path) {
		return path
	}
	return inDirectory(c.dir, path)
}

// seesSameFiles reports whether a process has the same mounts as this process. Comparing the root directories
// would miss a bind mount.
func seesSameFiles(process string) bool {
	theirs, err := os.ReadFile(filepath.Join(process, "mountinfo"))
	if err != nil {
		return false
	}
	ours, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && slices.Equal(theirs, ours)
}

// valueOptions are the long options that take a value. If an option is missing here, its value counts as a
// target, which only makes the hook check more.
var valueOptions = []string{
	"arch", "ask", "assume-installed", "cachedir", "color", "config", "dbpath", "gpgdir", "hookdir",
	"ignoregroup", "ignore", "logfile", "overwrite", "root", "sysroot",
}

// parseCommandLine parses args, which begin with the program's name, with the syntax of
// getopt_long. pacman has accepted them, so no abbreviation is ambiguous. It returns the
// zero value if the program is not pacman.
func parseCommandLine(args []string) commandLine {
	next := func() string {
		if len(args) == 0 {
			return ""
		}
		arg := args[0]
		args = args[1:]
		return arg
	}
	if filepath.Base(next()) != "pacman" {
		return commandLine{}
	}
	c := commandLine{known: true}
	for len(args) > 0 {
		arg := next()
		switch {
		case arg == "--":
			c.targets = append(c.targets, args...)
			return c
		case strings.HasPrefix(arg, "--"):
			c.longOption(arg[2:], next)
		case strings.HasPrefix(arg, "-") && arg != "-":
			c.shortOptions(arg[1:], next)
		default:
			c.targets = append(c.targets, arg)
		}
	}
	return c
}

// longOption applies arg, a long option without its dashes. next consumes the next
// argument.
func (c *commandLine) longOption(arg string, next func() string) {
	name, value, attached := strings.Cut(arg, "=")
	abbreviates := func(option string) bool { return strings.HasPrefix(option, name) }
	if !attached && slices.ContainsFunc(valueOptions, abbreviates) {
		value = next()
	}
	switch {
	case abbreviates("config"):
		c.config = value
	case abbreviates("dbpath"):
		c.dbPath = value
	case abbreviates("cachedir"):
		c.caches = append(c.caches, value)
	case abbreviates("arch"):
		c.architectures = append(c.architectures, value)
	case abbreviates("sysroot"):
		c.sysroot = true
	case abbreviates("disable-download-timeout"):
		c.noDownloadTimeout = true
	case abbreviates("upgrade"):
		c.targetsAreFiles = true
	case abbreviates("sysupgrade"):
		c.sysupgrade = true
	}
}

func (c *commandLine) shortOptions(letters string, next func() string) {
	for i, letter := range letters {
		switch letter {
		case 'U':
			c.targetsAreFiles = true
		case 'u':
			c.sysupgrade = true
		// -b (--dbpath) and -r (--root) take a value: the rest of the word, or the next
		// argument.
		case 'b', 'r':
			value := letters[i+1:]
			if value == "" {
				value = next()
			}
			if letter == 'b' {
				c.dbPath = value
			}
			return
		}
	}
}

// onlyTarget returns the target if there is exactly one and no system upgrade, and
// otherwise "". Only then is it certain that pacman installs the target. With several
// targets, pacman may drop one of them in favor of a package of the same name that provides
// a dependency of another target.
func (c *commandLine) onlyTarget() string {
	if len(c.targets) != 1 || c.sysupgrade {
		return ""
	}
	return c.targets[0]
}

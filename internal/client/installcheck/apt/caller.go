package apt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// caller is the program whose hook has started this process. apt tells its hooks little or nothing about
// its command line, so the hook reads it from /proc. Without /proc, a caller is the zero value.
type caller struct {
	program string
	args    []string
	dir     string // its working directory
}

// findCaller returns the program that runs the hook, skipping the shell between them.
func findCaller() caller {
	id := strconv.Itoa(os.Getppid())
	// Some shells replace themselves with the last command of a hook. Other shells stay as its parent.
	if isShell(commandOf(id)) {
		id = parentOf(id)
	}
	command := commandOf(id)
	if len(command) == 0 {
		return caller{}
	}
	// apt runs the hooks of an update from a forked copy of itself, which has changed its
	// working directory. The original process still has the user's directory.
	if parent := parentOf(id); slices.Equal(commandOf(parent), command) {
		id = parent
	}
	// On an error, such as a deleted directory, dir is empty, which stands for the hook's
	// own directory.
	dir, _ := filepath.EvalSymlinks(filepath.Join("/proc", id, "cwd"))
	return caller{program: filepath.Base(command[0]), args: command[1:], dir: dir}
}

// isShell reports whether a command is sh -c. It ignores the further arguments, because newer C libraries put
// -- before the script.
func isShell(command []string) bool {
	return len(command) > 1 && filepath.Base(command[0]) == "sh" && command[1] == "-c"
}

// commandOf returns the command line of the process with the given id, or nil if it is
// unavailable.
func commandOf(process string) []string {
	text, err := os.ReadFile(filepath.Join("/proc", process, "cmdline"))
	if err != nil || process == "" || len(text) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}

// parentOf returns the id of a process's parent, or "".
func parentOf(process string) string {
	status, _ := os.ReadFile(filepath.Join("/proc", process, "status"))
	_, rest, _ := strings.Cut(string(status), "\nPPid:\t")
	parent, _, _ := strings.Cut(rest, "\n")
	return parent
}

// configuringOption matches -o and -c, also after common short flags as in -yo, and their
// long forms --option and --config-file. One of the first three groups captures the letter
// o or c. The fourth captures the value, and is empty if the value is the next argument.
var configuringOption = regexp.MustCompile(`(?s)^(?:-[dfmqsuyV]*([oc])=?|--(o)ption(?:=|$)|--(c)onfig-file(?:=|$))(.*)$`)

// options returns the caller's options -o and -c, each followed by its value.
func (c caller) options() (options []string) {
	for i := 0; i < len(c.args) && c.args[i] != "--"; i++ {
		match := configuringOption.FindStringSubmatch(c.args[i])
		if match == nil {
			continue
		}
		flag := "-" + match[1] + match[2] + match[3]
		value := match[4]
		if value == "" && i+1 < len(c.args) {
			i++
			value = c.args[i]
		}
		options = append(options, flag, value)
	}
	return options
}

func (c caller) isApt() bool { return c.program == "apt" || c.program == "apt-get" }

// settings returns the configuration of the caller.
func (c caller) settings(ctx context.Context, scratch installcheck.Scratch) ([]setting, error) {
	out, err := c.runAptConfig(ctx, scratch, "dump", "--no-empty", "--format", "%F=%V%n")
	if err != nil {
		return nil, err
	}
	return readSettings(strings.TrimSuffix(out, "\n")), nil
}

// runAptConfig runs apt-config with the caller's -o and -c options. It starts the program
// through a symlink with the caller's name, because apt applies the settings below
// Binary::NAME only to the program called NAME.
func (c caller) runAptConfig(ctx context.Context, scratch installcheck.Scratch, args ...string) (string, error) {
	dir, err := scratch.MakeDir()
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // it has only the link
	link := filepath.Join(dir, c.program)
	err = os.Symlink(aptConfig, link)
	if err != nil {
		return "", err
	}
	tool := process.Tool{Program: link, Args: append(c.options(), args...), Dir: c.dir, Detached: true}
	tool.Stdin = installcheck.NoInput()
	out, stderr, err := tool.Output(ctx)
	if err != nil {
		return "", fmt.Errorf("reading the settings of %s: %w: %s", c.program, err, sanitize(stderr))
	}
	return out, nil
}

// mayChangeDirectories reports whether the caller's command line loads a configuration file
// or sets Dir or RootDir. The caller may then use other sources, lists or caches than the
// machine's.
func (c caller) mayChangeDirectories() bool {
	isAboutFiles := func(option string) bool {
		name, _, _ := strings.Cut(strings.ToLower(option), "=")
		return option == "-c" || name == "rootdir" || name == "dir" || strings.HasPrefix(name, "dir::")
	}
	return slices.ContainsFunc(c.options(), isAboutFiles)
}

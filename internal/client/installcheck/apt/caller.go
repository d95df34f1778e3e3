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
	// For the hooks of an update, apt forks a process that leaves its working directory.
	if parent := parentOf(id); slices.Equal(commandOf(parent), command) {
		id = parent
	}
	dir, _ := os.Readlink(filepath.Join("/proc", id, "cwd")) // after an error, the hook uses its own directory
	return caller{program: filepath.Base(command[0]), args: command[1:], dir: dir}
}

// isShell reports whether a command is sh -c. It ignores the further arguments, because newer C libraries put
// -- before the script.
func isShell(command []string) bool {
	return len(command) > 1 && filepath.Base(command[0]) == "sh" && command[1] == "-c"
}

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

// configuringOption matches -o and -c, even after the usual short flags, and their long forms. The value
// is in the same word, or else in the next word.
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

// settings returns the caller's configuration if the caller is apt or apt-get and was given -o or -c.
// Otherwise it returns nil.
func (c caller) settings(ctx context.Context) ([]setting, error) {
	options := c.options()
	if !c.isApt() || len(options) == 0 {
		return nil, nil
	}
	dump := process.Tool{Program: aptConfig, Args: append(options, "dump", "--no-empty", "--format", "%F=%V%n"), Dir: c.dir, Detached: true}
	out, complaint, err := dump.Output(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the options of %s: %w: %s", c.program, err, sanitize(complaint))
	}
	return readSettings(strings.TrimSuffix(out, "\n")), nil
}

// mayChangeDirectories reports whether the caller can have other sources, lists or caches than the machine.
func (c caller) mayChangeDirectories() bool {
	isAboutFiles := func(option string) bool {
		tree, _, _ := strings.Cut(strings.ToLower(option), "=")
		return option == "-c" || tree == "rootdir" || tree == "dir" || strings.HasPrefix(tree, "dir::")
	}
	return c.isApt() && slices.ContainsFunc(c.options(), isAboutFiles)
}

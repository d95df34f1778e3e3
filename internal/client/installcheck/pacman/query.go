package pacman

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// queryTimeout is how long pacman and pacman-conf may take to answer. Both read only local files.
const queryTimeout = time.Minute

// defaultConfig is the configuration of a pacman that is run without --config.
const defaultConfig = "/etc/pacman.conf"

// standardInput is the path under which a program reads its standard input as a file. It is
// the target of the symlink /dev/stdin, which a chroot may lack.
const standardInput = "/proc/self/fd/0"

// systemProgram returns the path of the named program in /usr/bin or, if it is not there,
// name itself, for a lookup in PATH. /usr/bin comes first because PATH may be empty, or may
// begin with a wrapper or another build of pacman.
func systemProgram(name string) string {
	path := filepath.Join("/usr/bin", name)
	if osfile.Exists(path) {
		return path
	}
	return name
}

// query runs program, which is pacman or pacman-conf, and returns its output. The program
// gets the working directory, --config and --arch of c, the command line of the pacman that
// runs the hook.
func (c *commandLine) query(ctx context.Context, program string, args ...string) (string, error) {
	tool := process.Tool{Program: program, Args: args, Dir: c.dir}
	tool.Stdin = installcheck.NoInput()
	switch {
	case len(c.architectures) > 0:
		// pacman substitutes the first architecture for $arch in Server lines. pacman-conf
		// has no option for the architecture, so it gets a configuration that sets the
		// architectures before the original text.
		text, err := os.ReadFile(cmp.Or(c.config, defaultConfig))
		if err != nil {
			return "", err
		}
		tool.Args = append(tool.Args, "--config", standardInput)
		tool.Stdin = strings.NewReader("[options]\nArchitecture = " + strings.Join(c.architectures, " ") + "\n" + string(text))
	case c.config != "":
		tool.Args = append(tool.Args, "--config", c.config)
	}
	return outputWithin(ctx, queryTimeout, tool)
}

// outputWithin runs tool as a [systemProgram], and returns its standard output. After
// limit, or when ctx ends, it kills the program and its children. It drops the standard
// error, because pacman's messages quote Server lines with their passwords.
func outputWithin(ctx context.Context, limit time.Duration, tool process.Tool) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%s did not answer within %v", tool.Program, limit))
	defer cancel()
	tool.Program = systemProgram(tool.Program)
	tool.Detached = true
	out, _, err := tool.Output(ctx)
	return out, err
}

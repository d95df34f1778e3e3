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

// standardInput is the target of /dev/stdin. A chroot may lack that link.
const standardInput = "/proc/self/fd/0"

// systemProgram returns the program that belongs to the system's pacman. PATH may be empty, or may begin with a
// wrapper or another build, so it counts only if /usr/bin lacks the program.
func systemProgram(name string) string {
	path := filepath.Join("/usr/bin", name)
	if osfile.Exists(path) {
		return path
	}
	return name
}

// query returns the output of pacman or pacman-conf. The program gets the working directory and the
// configuration of the pacman that has this command line.
func (c *commandLine) query(ctx context.Context, program string, args ...string) (string, error) {
	tool := process.Tool{Program: program, Args: args, Dir: c.dir}
	tool.Stdin = installcheck.NoInput()
	switch {
	case len(c.architectures) > 0:
		// The first architecture is the $arch of a Server. pacman-conf has no option for it, so the
		// architectures precede the text of the configuration.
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

// outputWithin returns the output of a system program. When the time is over or ctx ends, it kills the program and
// its children. It drops the program's messages, because they quote Server lines with their passwords.
func outputWithin(ctx context.Context, limit time.Duration, tool process.Tool) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%s did not answer within %v", tool.Program, limit))
	defer cancel()
	tool.Program = systemProgram(tool.Program)
	tool.Detached = true
	out, _, err := tool.Output(ctx)
	return out, err
}

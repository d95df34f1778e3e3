package backend

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// uniform reports whether commands run with [sandbox.Spec.Uniform], which hides differences
// between rebuilders such as the build's uid. That changes the output of some builds, so it
// applies only to Git recipes.
func (s *Site) uniform() bool { return s.checkout != nil }

// openInputs lets the build read the fetched files. In a uniform build it also sets their
// times to that of the commit and, if the sandbox has namespaces, makes the build their
// owner, because tar and cp -p record a file's time and owner.
func (s *Site) openInputs() error {
	if err := makeReadable(s.In); err != nil || !s.uniform() {
		return err
	}
	return filepath.WalkDir(s.In, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.Type()&fs.ModeSymlink == 0 {
			err = os.Chtimes(name, s.checkout.committed, s.checkout.committed) //nolint:gosec // no link is followed, and no build runs yet
		}
		return errors.Join(err, s.Slot.Lend(name))
	})
}

// describe adds the build's uid, CPU count and directory to a statement's environment, for
// Git builds. They explain a different result at an isolation level without namespaces, or
// on a larger machine.
func (s *Site) describe(env map[string]string, result sandbox.Result) {
	if s.checkout == nil {
		return
	}
	env["uid"] = strconv.FormatUint(uint64(result.UID), 10)
	env["cpus"] = strconv.Itoa(runtime.NumCPU())
	env["directory"] = s.scratch
	// Without namespaces the build sees the host's path. Votes are public, so only the end
	// of that path is recorded.
	if s.path(s.scratch) != s.scratch {
		env["directory"] = ".../" + filepath.Base(filepath.Dir(s.Build)) + buildPath
	}
}

// classifyStart attributes an error from the sandbox to its cause, as classifyRoot does. It
// also recognizes a machine that forbids user namespaces, from the command's output.
func classifyStart(err error, outputTail []byte) error {
	if !bytes.HasPrefix(outputTail, []byte("unshare: unshare failed")) {
		return classifyRoot(err)
	}
	return Fault(attest.CauseConfiguration, "allow user namespaces: set user.max_user_namespaces to 10000 with sysctl",
		fmt.Errorf("the build requires a user namespace, and this machine allows none (user.max_user_namespaces): %w", err))
}

package pacman

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// hookPath is in the only hook directory that no option of pacman replaces. It is also the only hook directory
// below pacman's root: a hook in /etc/pacman.d/hooks would run inside the empty root of pacstrap, and fail.
// The name sorts first, because other hooks delete the kernel's images before an upgrade.
const hookPath = "/usr/share/libalpm/hooks/00-reprosign-verify.hook"

// hookText has a second trigger, which adds the program's path to the names if it would be removed.
const hookText = `# Written by reprosign-verify enable, and removed by reprosign-verify disable.
[Trigger]
Type = Package
Operation = Install
Operation = Upgrade
Target = *

[Trigger]
Type = Path
Operation = Remove
Target = %s

[Action]
When = PreTransaction
Exec = /bin/sh -c 'test ! -e "$0" || exec "$0" "$@"' %s hook pacman
NeedsTargets
AbortOnFail
`

// Hooks implements [installcheck.Manager].
func (Manager) Hooks(_ context.Context, command []string) ([]installcheck.Hook, error) {
	for _, word := range command {
		if i := strings.IndexAny(word, "\n\\*?["); i >= 0 {
			return nil, fmt.Errorf("a hook of pacman cannot name %q; choose a path without %q", word, word[i])
		}
	}
	content := fmt.Appendf(nil, hookText, strings.TrimPrefix(command[0], "/"), words.Shell(command...))
	if isolatesHooks("/usr/lib") {
		content = append(content, "NetworkAccess = allowed\n"...)
	}
	return []installcheck.Hook{{Path: hookPath, Content: content}}, nil
}

// CheckHooks implements [installcheck.Manager].
func (Manager) CheckHooks(ctx context.Context, _ []string) error {
	c, err := readConfig(ctx, commandLine{})
	if err != nil {
		return err
	}
	if filepath.Clean(c.root) != "/" {
		return failure.Advise(fmt.Errorf("pacman installs into %s and runs the hooks of that system, so packages are not checked", c.root),
			"remove RootDir from %s", defaultConfig)
	}
	path, err := c.effectiveHook()
	if err != nil {
		return failure.Advise(fmt.Errorf("looking for a file that overrides the hook: %w", err), "run this command as root")
	}
	if path == hookPath || isSameFile(path, hookPath) {
		return nil
	}
	return failure.Advise(fmt.Errorf("%s overrides the hook %s, so packages may not be checked", path, hookPath), "run %s", words.Shell("rm", path))
}

// effectiveHook returns the file that pacman reads under the hook's name. The last HookDir that has this name
// wins, even with a link to /dev/null, which is the usual way to turn a hook off.
func (c *config) effectiveHook() (string, error) {
	for _, dir := range slices.Backward(c.hookDirs) {
		path := inDirectory(dir, filepath.Base(hookPath))
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrPermission) {
			return "", err
		}
		if err == nil && !info.IsDir() {
			return path, nil
		}
	}
	return hookPath, nil
}

func isSameFile(pathA, pathB string) bool {
	a, errA := os.Stat(pathA)
	b, errB := os.Stat(pathB)
	return errA == nil && errB == nil && os.SameFile(a, b)
}

// isolatesHooks reports whether the libalpm in a directory denies network access to hooks that do not ask for
// it, as the libalpm of CachyOS does. The version number does not show this, and other builds refuse every
// transaction if a hook asks. So the function searches the library for the option's name.
func isolatesHooks(dir string) bool {
	libraries, _ := filepath.Glob(filepath.Join(dir, "libalpm.so.*")) // the pattern is valid
	return slices.ContainsFunc(libraries, func(path string) bool {
		code, err := os.ReadFile(path)
		return err == nil && bytes.Contains(code, []byte("NetworkAccess\x00"))
	})
}

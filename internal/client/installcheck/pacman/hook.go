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
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// hookPath is the file that makes pacman run reprosign-verify before it installs packages,
// see alpm-hooks(5).
//
// Its directory is the only hook directory that no option of pacman replaces. It is also
// the only one that pacman looks for below the root that it installs into: a hook in
// /etc/pacman.d/hooks would also run inside the empty root of pacstrap, and fail. The name
// sorts early, so that a refusal comes before other hooks delete the kernel's images for an
// upgrade.
const hookPath = "/usr/share/libalpm/hooks/00-reprosign-verify.hook"

// hookText is the format of the hook file. Its arguments are the program's path without the
// leading slash, and the shell-quoted command.
//
// The first trigger passes the names of the packages to install. The second adds the
// program's own path to that input if pacman would remove the program. The Exec line
// succeeds if the program no longer exists.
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
	if path == hookPath || osfile.Same(path, hookPath) {
		return nil
	}
	return failure.Advise(fmt.Errorf("%s overrides the hook %s, so packages may not be checked", path, hookPath), "run %s", words.Shell("rm", path))
}

// effectiveHook returns the file that pacman reads under the hook's name. The last HookDir
// that has this name overrides hookPath, even with a symlink to /dev/null, which is the
// usual way to turn a hook off.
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

// isolatesHooks reports whether the libalpm in dir knows the option NetworkAccess. Such a
// build, like that of CachyOS, denies network access to hooks that do not set the option.
// Other builds refuse every transaction if a hook sets it. The version number does not tell
// them apart, so isolatesHooks searches the library for the option's name.
func isolatesHooks(dir string) bool {
	libraries, _ := filepath.Glob(filepath.Join(dir, "libalpm.so.*")) // the pattern is valid
	return slices.ContainsFunc(libraries, func(path string) bool {
		code, err := os.ReadFile(path)
		return err == nil && bytes.Contains(code, []byte("NetworkAccess\x00"))
	})
}

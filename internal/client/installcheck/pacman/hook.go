package pacman

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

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
func (Manager) CheckHooks(context.Context, []string) error { return nil }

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

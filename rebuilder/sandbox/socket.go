package sandbox

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox/bubblewrap"
)

// checkSockets returns an error if a command could connect to one of Config.Sockets, the
// Unix sockets that builds must not reach, such as that of an ssh-agent. It checks their
// directories, since a socket may be missing now and come back during the build. A
// read-only mount does not prevent a connection.
func (b *Sandbox) checkSockets(spec Spec) error {
	for _, socket := range b.cfg.Sockets {
		if !filepath.IsAbs(socket) { // an abstract socket has no permissions
			return fmt.Errorf("socket %q is not an absolute path, so builds cannot be prevented from connecting to it", socket)
		}
		target := resolve(socket)
		switch {
		case b.level == attest.IsolationNone:
			return fmt.Errorf("without isolation a build could connect to the socket %s and sign with its keys", socket)
		// The build sees the host's file system under a uid of its own, so only permissions
		// stop it.
		case !namespaces(b.level):
			if !inPrivateDir(target) {
				return fmt.Errorf("a build could connect to the socket %s; put it into a directory with mode 0700 that always exists", target)
			}
		default:
			for _, dir := range b.visible(spec) {
				if strings.HasPrefix(target+"/", strings.TrimSuffix(resolve(dir), "/")+"/") {
					return fmt.Errorf("a build could connect to the socket %s, because builds can see %s; put the socket elsewhere", target, dir)
				}
			}
		}
	}
	return nil
}

// visible returns the paths of the host that a command in namespaces may see.
func (b *Sandbox) visible(spec Spec) []string {
	paths := slices.Concat([]string{"/usr"}, bubblewrap.SystemLinks, systemEtc, networkEtc, systemState, b.cfg.ReadOnly)
	if spec.Root != "" {
		paths = append(paths, spec.Root)
	}
	for _, m := range spec.Mounts {
		paths = append(paths, m.Host)
	}
	return paths
}

// resolve resolves the symlinks in an absolute path, including symlinks whose target is
// missing.
func resolve(path string) string {
	linksLeft := 40 // the kernel's limit
	var follow func(string) string
	follow = func(path string) string {
		if filepath.Dir(path) == path {
			return path
		}
		dir := follow(filepath.Dir(path))
		path = filepath.Join(dir, filepath.Base(path))
		target, err := os.Readlink(path)
		if err != nil || linksLeft == 0 {
			return path
		}
		linksLeft--
		if !filepath.IsAbs(target) {
			target = filepath.Join(dir, target)
		}
		return follow(filepath.Clean(target))
	}
	return follow(filepath.Clean(path))
}

// inPrivateDir reports whether path is below a directory, other than /, that only its owner
// can enter. That also covers ACLs, whose mask appears in the group bits.
func inPrivateDir(path string) bool {
	for dir := filepath.Dir(path); dir != "/"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode()&0o011 == 0 {
			return true
		}
	}
	return false
}

package gpgagent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/signer/key"
)

// maxRedirect is the largest size in bytes of a file that names a socket, as in libassuan.
const maxRedirect = 511

// dial connects to the agent's socket. The error wraps key.ErrUnavailable.
func dial(ctx context.Context, socket string) (net.Conn, error) {
	socket, err := redirected(socket)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrUnavailable, err)
	}
	// Connecting to a local socket does not block. With ctx's deadline, the dialer could
	// time out before ctx reports it, and the error would blame the agent.
	conn, err := new(net.Dialer).DialContext(context.WithoutCancel(ctx), "unix", socket)
	switch {
	case err == nil:
		return conn, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil, fmt.Errorf("%w: gpg-agent is not running; start it with gpgconf --launch gpg-agent, or under systemd start reprosign-gpg-agent.service (%w)", key.ErrUnavailable, err)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%w: this user may not open %s; run gpg-agent and the signer as the same user", key.ErrUnavailable, socket)
	default:
		return nil, fmt.Errorf("%w: connecting to gpg-agent: %w", key.ErrUnavailable, err)
	}
}

// redirected returns the path of the real socket. On file systems without sockets, GnuPG
// puts a regular file at path that names the socket. Otherwise the result is path itself.
func redirected(path string) (string, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return path, nil //nolint:nilerr // connecting gives the reason
	}
	data, err := userfile.ReadFile(path, maxRedirect)
	target, found := strings.CutPrefix(string(data), "%Assuan%\nsocket=")
	target = strings.TrimSuffix(target, "\n")
	if err != nil || !found || target == "" || strings.Contains(target, "\n") {
		return "", fmt.Errorf("%s is neither a socket nor a readable file that names one; gpgconf --list-dirs agent-socket prints the right path", path)
	}
	return os.ExpandEnv(target), nil
}

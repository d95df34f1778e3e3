package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// firstUnprivilegedPort is the lowest port on which an unprivileged process may listen.
const firstUnprivilegedPort = 1024

const lowPortDropIn = `# The bus listens for WebSocket on a port below 1024. In a user namespace the capability would not count.
[Service]
PrivateUsers=no
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
AmbientCapabilities=CAP_NET_BIND_SERVICE
`

// moveWebSocket plans the bus's WebSocket listener when the installation's address changes.
// On entry, m.WebSocket is the user's choice; on return, it is the listen address, or ""
// for no listener.
//
// If the user has chosen nothing, a listener on the former address moves to the new
// address. It is dropped if the bus is separate or on loopback.
func (m *move) moveWebSocket() error {
	const name = "nats.websocket"
	m.formerWebSocket = m.coordinator.get(name)
	switch {
	// The user has turned WebSocket off, or has chosen nothing for a bus that cannot have
	// it.
	case m.WebSocket == answerNone, m.WebSocket == "" && (m.Local() || !m.ownBus()):
		m.WebSocket = ""
	case !m.ownBus():
		return failure.Usagef("--websocket is for the coordinator's own bus, and this installation has a separate one")
	case m.Local():
		return failure.Usagef("--websocket requires TLS, which the bus does not have at the loopback address %s", m.Address)
	// The user has chosen nothing, so keep the former listener, if there is one.
	case m.WebSocket == "":
		m.WebSocket = m.formerWebSocket
		if host, port, _ := net.SplitHostPort(m.WebSocket); host == m.formerHosts[0] {
			m.WebSocket = net.JoinHostPort(listenHost(m.Address), port)
		}
	}
	m.coordinator.set(name, m.WebSocket)
	if m.WebSocket == "" {
		m.permitLowPorts(false)
		return nil
	}
	host, port, ok := splitListener(m.WebSocket)
	if !ok || isHostName(host) {
		return failure.Usagef("--websocket is %q, expected :443, an IP address with a port, or none", m.WebSocket)
	}
	if port == m.Ports.Bus || port == m.Ports.Dashboard {
		return failure.Usagef("--websocket: bus or dashboard have port %d already", port)
	}
	m.permitLowPorts(port < firstUnprivilegedPort)
	return nil
}

// permitLowPorts plans the systemd drop-in that grants or revokes the coordinator's
// capability to listen on ports below 1024.
func (m *move) permitLowPorts(permit bool) {
	file := filepath.Join(m.dropIns(), "websocket.conf")
	switch {
	case !m.System():
	case permit:
		m.files = append(m.files, fileContent{Path: file, Data: []byte(lowPortDropIn), Mode: public})
	case osfile.NameExists(file):
		m.files = append(m.files, fileContent{Path: file, Data: []byte("# The bus needs no port below 1024.\n"), Mode: public})
	}
}

// checkWebSocket returns an error if the coordinator could not listen on the WebSocket
// address. The port may be in use if the running coordinator already listens on it.
func (m *move) checkWebSocket(ctx context.Context) error {
	if m.WebSocket == "" {
		return nil
	}
	formerHost, formerPort, _ := splitListener(m.formerWebSocket)
	host, port, _ := splitListener(m.WebSocket)
	err := tryListen(ctx, m.WebSocket)
	if err == nil || errors.Is(err, syscall.EADDRINUSE) && port == formerPort && mayOverlap(formerHost, host) {
		return nil
	}
	return failure.Advise(fmt.Errorf("the bus cannot accept WebSocket: %w", err),
		`nothing was changed; if a web server has port 443, or you are not root, see docs/start/add-operators.md, "Port 443"`)
}

// splitListener parses HOST:PORT, where the host is an IP address, a name or empty, and the
// port is not 0.
func splitListener(address string) (host string, port int, ok bool) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, false
	}
	number, err := strconv.ParseUint(text, 10, 16)
	return host, int(number), err == nil && number != 0 && (host == "" || isHostName(host) || net.ParseIP(host) != nil)
}

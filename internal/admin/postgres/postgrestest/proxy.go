package postgrestest

import (
	"bytes"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Proxy is a TCP proxy for a PostgreSQL server in tests. It can simulate a machine that
// hangs: connections stay open, but get no responses.
type Proxy struct {
	listener net.Listener
	socket   string        // of the server
	ended    chan struct{} // closed by Close
	running  sync.WaitGroup

	mu        sync.Mutex
	hung      chan struct{} // closed when it stops answering
	hangAfter []byte        // the client data after which the proxy hangs
	open      []net.Conn
}

// socketInDSN finds the server's socket in what [postgres.Postgres.DSN] returns.
var socketInDSN = regexp.MustCompile(`^host=(\S+) port=(\d+)`)

// Proxies starts n proxies for the server in dsn, and returns them with a DSN that names them
// all.
func Proxies(t testing.TB, dsn string, n int) (string, []*Proxy) {
	t.Helper()
	server := socketInDSN.FindStringSubmatch(dsn)
	if server == nil {
		t.Fatalf("no socket of a PostgreSQL for tests: %q", dsn)
	}
	proxies, hosts, ports := make([]*Proxy, n), make([]string, n), make([]string, n)
	for i := range proxies {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		testkit.Check(t, err)
		p := &Proxy{
			listener: listener, socket: server[1] + "/.s.PGSQL." + server[2],
			ended: make(chan struct{}), hung: make(chan struct{}),
		}
		p.running.Go(p.accept)
		t.Cleanup(p.Close)
		proxies[i] = p
		if hosts[i], ports[i], err = net.SplitHostPort(listener.Addr().String()); err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprintf("host=%s port=%s", strings.Join(hosts, ","), strings.Join(ports, ",")) + strings.TrimPrefix(dsn, server[0]), proxies
}

// Hang permanently stops forwarding data. New connections are still accepted, but get no
// response either.
func (p *Proxy) Hang() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hang()
}

// HangAfter makes the proxy hang once text appears within a single read from a client. The
// server still gets the text, but the client does not get the response.
func (p *Proxy) HangAfter(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hangAfter = []byte(text)
}

// hang closes p.hung, unless it is closed already. The caller must hold p.mu.
func (p *Proxy) hang() {
	select {
	case <-p.hung:
	default:
		close(p.hung)
	}
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return // closed
		}
		// A hanging proxy leaves the connection open, but does not connect it to the server.
		if !p.track(client) || !p.shouldForward(nil) {
			continue
		}
		server, err := net.Dial("unix", p.socket)
		if err != nil || !p.track(server) {
			client.Close() // the server is down, or the proxy is closed
			continue
		}
		p.running.Go(func() { p.copy(server, client, p.shouldForward) })
		p.running.Go(func() { p.copy(client, server, func([]byte) bool { return p.shouldForward(nil) }) })
	}
}

// track registers c to be closed by Close. If the proxy is already closed, it closes c at
// once and returns false.
func (p *Proxy) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.ended:
		c.Close()
		return false
	default:
		p.open = append(p.open, c)
		return true
	}
}

// shouldForward reports whether the proxy still forwards data. If sent contains the text of
// HangAfter, it returns true one last time and starts hanging.
func (p *Proxy) shouldForward(sent []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.hung:
		return false
	default:
	}
	if len(p.hangAfter) > 0 && bytes.Contains(sent, p.hangAfter) {
		p.hang()
	}
	return true
}

// copy forwards data until from ends. Once passes rejects some data, copy blocks until the
// proxy is closed.
func (p *Proxy) copy(to, from net.Conn, passes func([]byte) bool) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 && !passes(buffer[:n]) {
			<-p.ended
			return
		}
		if n > 0 {
			_, _ = to.Write(buffer[:n])
		}
		if err != nil {
			return
		}
	}
}

// Close ends all connections. Call it before clients close connections that hang, since
// otherwise they wait for an answer.
func (p *Proxy) Close() {
	p.mu.Lock()
	select {
	case <-p.ended:
	default:
		close(p.ended)
	}
	_ = p.listener.Close()
	for _, c := range p.open {
		c.Close()
	}
	p.mu.Unlock()
	p.running.Wait()
}

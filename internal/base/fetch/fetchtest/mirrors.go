package fetchtest

import (
	"context"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	faultyHost  = "faulty.test"
	healthyHost = "healthy.test"
)

// mirrors is an HTTP handler that plays two download mirrors for a test. Both serve files,
// but faultyHost passes the requests for the file under test to the function faulty.
type mirrors struct {
	files fs.FS
	name  string // name of the file under test
	// content is the correct content of that file, and local is the path of a copy on this
	// machine.
	content []byte
	local   string
	faulty  func(request)

	mu       sync.Mutex
	requests int // to the faulty host for the file under test
	// first is the time of the first such request.
	first time.Time
}

// start serves the mirrors, and returns a client that reaches only them. The client also
// supports file URLs, so that the test notices if a download follows a redirect to the
// local copy.
func (m *mirrors) start(t *testing.T) *http.Client {
	t.Helper()
	client := Serve(t, m)
	if transport, ok := client.Transport.(*http.Transport); ok {
		transport.RegisterProtocol("file", http.NewFileTransport(onlyFile(m.local)))
	}
	return client
}

// onlyFile is a file system in which every name opens the same file.
type onlyFile string

// Open implements [http.FileSystem].
func (f onlyFile) Open(string) (http.File, error) {
	return http.Dir(filepath.Dir(string(f))).Open(filepath.Base(string(f)))
}

// ServeHTTP implements [http.Handler].
func (m *mirrors) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, err := url.QueryUnescape(strings.TrimPrefix(r.RequestURI, "/")) // decodes + as a space
	if err == nil && r.Host == faultyHost && name == m.name {
		m.faulty(m.count(request{Request: r, ResponseWriter: w, content: m.content, local: m.local}))
		return
	}
	data, err := fs.ReadFile(m.files, name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	_, _ = w.Write(data)
}

// count records r as a request to the faulty host. It returns r with the fields number and
// since filled in.
func (m *mirrors) count(r request) request {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests++
	if m.requests == 1 {
		m.first = time.Now()
	}
	r.number, r.since = m.requests, time.Since(m.first)
	return r
}

func (m *mirrors) requested() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.requests
}

// Serve returns a client whose requests to any host go to handler, over connections in memory.
// It works inside [testing/synctest.Test], and ends with the test.
func Serve(t *testing.T, handler http.Handler) *http.Client {
	t.Helper()
	l := &listener{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	// Disable keep-alives, because net/http itself retries a request that fails on a reused
	// connection.
	return &http.Client{Transport: &http.Transport{DialContext: l.dial, DisableKeepAlives: true}}
}

// listener is a [net.Listener] for pipes.
type listener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *listener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Accept implements [net.Listener].
func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements [net.Listener]. Package http calls it once.
func (l *listener) Close() error {
	close(l.closed)
	return nil
}

// Addr implements [net.Listener].
func (l *listener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe"} }

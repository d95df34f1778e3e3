//go:build e2e

package faults_test

import (
	"net"
	"sync"
	"testing"
)

// faultProxy forwards connections to a server, and lets a test simulate that the server has
// stopped or hangs.
type faultProxy struct {
	network, address string // where it listens
	to               func() (net.Conn, error)

	mu       sync.Mutex
	flows    chan struct{} // closed unless the proxy is frozen
	listener net.Listener  // nil while the proxy is stopped
	open     map[net.Conn]bool
	running  sync.WaitGroup
}

// newFaultProxy starts a proxy that listens on address and forwards each connection to one
// that it opens by calling to.
func newFaultProxy(t *testing.T, network, address string, to func() (net.Conn, error)) *faultProxy {
	t.Helper()
	v := &faultProxy{network: network, address: address, to: to, flows: make(chan struct{}), open: map[net.Conn]bool{}}
	close(v.flows)
	v.resume(t)
	t.Cleanup(func() {
		v.resume(t) // unblock the goroutines that wait for a freeze to end
		v.stop(t)
		v.running.Wait()
	})
	return v
}

// stop simulates a machine that goes down: it closes open connections and refuses new ones.
func (v *faultProxy) stop(*testing.T) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.listener != nil {
		_ = v.listener.Close()
		v.listener = nil
	}
	for c := range v.open {
		_ = c.Close()
	}
}

// freeze simulates a machine that hangs: connections stay open and new ones are accepted,
// but no data is forwarded.
func (v *faultProxy) freeze(*testing.T) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.flows = make(chan struct{})
}

// resume ends a stop or a freeze. Data that a freeze held back is delivered.
func (v *faultProxy) resume(t *testing.T) {
	t.Helper()
	v.mu.Lock()
	defer v.mu.Unlock()
	select {
	case <-v.flows:
	default:
		close(v.flows)
	}
	if v.listener != nil {
		return
	}
	listener, err := net.Listen(v.network, v.address)
	if err != nil {
		t.Errorf("listening for a neighbour again: %v", err)
		return
	}
	v.listener, v.address = listener, listener.Addr().String()
	v.running.Go(func() { v.accept(listener) })
}

func (v *faultProxy) accept(listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return // stopped
		}
		v.running.Go(func() {
			defer v.track(client)()
			v.waitUntilFlowing()
			server, err := v.to()
			if err != nil {
				return
			}
			defer v.track(server)()
			v.running.Go(func() { v.copy(server, client) })
			v.copy(client, server)
		})
	}
}

// track registers c so that stop closes it. The returned function closes and unregisters c.
func (v *faultProxy) track(c net.Conn) func() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.open[c] = true
	if v.listener == nil {
		_ = c.Close()
	}
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.open, c)
		_ = c.Close()
	}
}

// waitUntilFlowing blocks while the proxy is frozen.
func (v *faultProxy) waitUntilFlowing() {
	v.mu.Lock()
	flows := v.flows
	v.mu.Unlock()
	<-flows
}

func (v *faultProxy) copy(to, from net.Conn) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		v.waitUntilFlowing()
		if n > 0 {
			_, _ = to.Write(buffer[:n])
		}
		if err != nil {
			return
		}
	}
}

package histories_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// program runs reprosign with args until it ends or ctx is canceled. It reaches the bus at busURL.
type program func(ctx context.Context, busURL string, args []string) outcome

// process is a running command that the test can pause before any of its actions. A proxy
// for the bus intercepts its requests to the server, and the scripts in testdata/host
// report each access to the host.
type process struct {
	ctx  context.Context
	kill context.CancelFunc

	stopped chan struct{} // receives a value when the command has reached stopAt
	resumed chan struct{}
	ended   chan struct{} // is closed when result is set
	result  outcome

	mu     sync.Mutex // is locked while the command is held, so that all its actions wait
	stopAt moment
	counts map[action]int
	// isRefusal means that the command goes on at stopAt, and that the host refuses its writes
	// from then on. isRefused is set at that moment.
	isRefusal, isRefused bool
}

// newProcess returns a process that stops as the flags of s say.
func newProcess(t *testing.T, s step) *process {
	t.Helper()
	p := &process{
		stopped: make(chan struct{}), resumed: make(chan struct{}), ended: make(chan struct{}),
		stopAt: s.moment(), isRefusal: s.value("--refused") != "", counts: map[action]int{},
	}
	p.ctx, p.kill = context.WithCancel(t.Context())
	return p
}

func (p *process) start(t *testing.T, run program, busURL string, args []string) {
	t.Helper()
	port := listen(t, func(client net.Conn) { p.relay(client, strings.TrimPrefix(busURL, "nats://")) })
	go func() {
		defer close(p.ended)
		p.result = run(p.ctx, "nats://127.0.0.1:"+port, args)
		p.kill()
	}()
	t.Cleanup(func() { <-p.ended })
}

// wait blocks until the command has reached stopAt or has ended. It reports whether the
// command is paused.
func (p *process) wait() (isStopped bool) {
	select {
	case <-p.stopped:
		return true
	case <-p.ended:
		return false
	}
}

// resume continues a paused command until next, whose number counts from the command's
// start.
func (p *process) resume(next moment) {
	p.stopAt = next
	p.resumed <- struct{}{}
}

// mayDo counts the action a, and blocks if the command is to pause before it. It returns
// false if the command has been killed, or if the host refuses the action.
func (p *process) mayDo(a action) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a == upload && p.counts[signature] == 0 {
		a = newFiles
	}
	if a == download && p.counts[upload] > 0 {
		a = readBack
	}
	p.counts[a]++
	hasReached := p.stopAt == moment{a, p.counts[a]}
	p.isRefused = p.isRefused || hasReached && p.isRefusal
	if p.isRefused && (a == newFiles || a == upload) {
		return false
	}
	if !hasReached {
		return p.ctx.Err() == nil
	}
	select {
	case p.stopped <- struct{}{}:
	case <-p.ctx.Done():
	}
	select {
	case <-p.resumed:
	case <-p.ctx.Done():
	}
	return p.ctx.Err() == nil
}

// relay passes the messages of a NATS client to the server at address, and the replies back.
func (p *process) relay(client net.Conn, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		return // The command reports that it has no connection.
	}
	defer server.Close()
	go func() { _, _ = io.Copy(client, server) }() // It ends when either side closes.
	isSent := map[request]bool{}                   // A client sends a request again after it has uploaded the files.
	for messages := bufio.NewReader(client); ; {
		line, payload, err := readMessage(messages)
		if err != nil {
			return
		}
		if r := parseRequest(payload); r.action != "" && !isSent[r] {
			isSent[r] = true
			if !p.mayDo(r.action) {
				return
			}
		}
		if _, err := server.Write(append([]byte(line), payload...)); err != nil {
			return
		}
	}
}

// readMessage reads a line of the NATS protocol, and the payload that a publication has after that line.
func readMessage(r *bufio.Reader) (line string, payload []byte, err error) {
	line, err = r.ReadString('\n')
	if err != nil || !strings.HasPrefix(strings.TrimPrefix(line, "H"), "PUB ") {
		return line, nil, err
	}
	words := strings.Fields(line)
	payload = make([]byte, testkit.Must(strconv.Atoi(words[len(words)-1]))+len("\r\n"))
	_, err = io.ReadFull(r, payload)
	return line, payload, err
}

// request is an action at the server, with the digest of its statement.
type request struct {
	action    action
	statement attest.Digest
}

// parseRequest classifies a bus message. It returns the zero value if the message is not an
// action, such as a query.
func parseRequest(payload []byte) request {
	var message struct {
		Index      *bus.IndexSubmission `json:"index"`
		Withdrawal *attest.Envelope     `json:"withdrawal"`
		Approval   *attest.Envelope     `json:"approval"`
	}
	_, body, _ := bytes.Cut(payload, []byte("\r\n\r\n")) // Each request has headers.
	if json.Unmarshal(body, &message) != nil {
		return request{}
	}
	switch {
	case message.Withdrawal != nil:
		return request{withdrawal, message.Withdrawal.Digest()}
	case message.Approval != nil:
		return request{permission, message.Approval.Digest()}
	case message.Index == nil || message.Index.Request == nil:
		return request{}
	case message.Index.Check:
		return request{verdict, message.Index.Request.Digest()}
	}
	return request{signature, message.Index.Request.Digest()}
}

// listen calls handle for each connection to a new port on loopback, until the test ends.
func listen(t *testing.T, handle func(net.Conn)) (port string) {
	t.Helper()
	listener := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				handle(conn)
			}()
		}
	}()
	return fmt.Sprint(listener.Addr().(*net.TCPAddr).Port)
}

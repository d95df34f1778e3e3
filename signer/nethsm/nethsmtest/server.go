// Package nethsmtest is a soft NetHSM: an HTTP handler that behaves like the device, for
// tests and demonstrations of its clients. It keeps its keys in memory or in a plain file,
// and does not protect them.
//
// It is written from the device's documentation and shares no type with any client, so that
// a client's misreading is not repeated here. A test starts a provisioned device with TLS
// like this:
//
//	device, err := nethsmtest.Provisioned(nethsmtest.Setup{
//		Namespaces: []string{"stable"},
//		Users:      []nethsmtest.User{{ID: "stable~signer", Role: "Operator", Passphrase: "operator passphrase"}},
//		Keys:       []nethsmtest.Key{{Namespace: "stable", ID: "artifacts"}},
//	})
//	url, pin := nethsmtest.Start(t, device)
//
// It implements provisioning, lock and unlock, health, info, users, tags, passphrases,
// namespaces, keys (generation, import, listing, certificates, restrictions), signing in
// all modes, random bytes, metrics, setting the clock, system information, backup and
// restore. It follows the device's order of checks, status codes, error bodies, roles and
// the one-second pause after a failed login. It does not implement CSRs, moving keys, the
// rest of config and system, decryption, encryption and clustering: their paths return 404.
//
// [Server.SetFault], [Full] and [Server.LoseStore] make it respond late, wrongly or not at
// all. [Server.Signatures] reports how often each key has signed.
package nethsmtest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"
)

const (
	maxURIBytes      = 2000
	maxBodyBytes     = 1 << 20
	maxSignBodyBytes = 67 << 20
)

// Server is one device. It is an [http.Handler], safe for concurrent use; like the device it works on one request at a
// time.
type Server struct {
	now     func() time.Time
	version string

	mu            sync.Mutex // held while a request is handled: the device has one core and one event loop
	file          string     // where contents are saved, or ""
	contents      contents
	attempts      loginLimiter
	started       time.Time
	countsWritten time.Time // when a real device would last have stored the counts of signatures
	// responses counts responses by status, and generated counts generated keys. Both are
	// for the metrics.
	responses map[int]int
	generated int
	fault     func(*http.Request) *Fault
	storeLost bool
}

// Option changes a new device.
type Option func(*Server)

// WithClock replaces the host's clock with now. The clock affects, for example, the pause
// after failed logins and the Date header.
func WithClock(now func() time.Time) Option {
	return func(s *Server) { s.now = now }
}

// WithVersion sets the firmware version that the device reports; the default is 5.1. Before
// 4.0 the device also writes and reads only the first backup format. Version 2 accepts only
// letters and digits in key ids. Nothing else changes.
func WithVersion(version string) Option {
	return func(s *Server) { s.version = version }
}

// New returns an unprovisioned device that keeps its contents in memory.
func New(options ...Option) *Server {
	s := &Server{now: time.Now, version: "5.1", contents: newContents(), responses: make(map[int]int)}
	for _, option := range options {
		option(s)
	}
	s.attempts = loginLimiter{now: s.now, failed: make(map[string]time.Time)}
	s.started = s.now()
	s.countsWritten = s.started
	return s
}

// LoseStore simulates the loss of the device's store, as when a cluster has no majority.
// While lost is true, the device is in the state Failed.
func (s *Server) LoseStore(lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.storeLost = lost
}

// state returns the state that the device reports.
func (s *Server) state() state {
	if s.storeLost {
		return failed
	}
	return s.contents.State
}

// Signatures returns how many signatures each key has made, not counting refused requests.
// The map is keyed by key id, or by "namespace~id" for a key in a namespace.
func (s *Server) Signatures() map[string]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := make(map[string]uint64)
	for namespace, keys := range s.contents.Keys {
		for id, k := range keys {
			counts[qualified(namespace, id)] = k.Operations
		}
	}
	return counts
}

// ServeHTTP implements [http.Handler].
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route, arguments := match(r.URL.Path)
	if route == nil {
		s.write(w, reply{status: http.StatusNotFound, contentType: "text/plain", body: []byte("Not found")})
		return
	}
	body, err := readBody(r, route.limit())
	if err != nil && !errors.Is(err, errTooLarge) {
		panic(http.ErrAbortHandler) // the client went away
	}
	c := &call{Server: s, r: r, route: route, arguments: arguments, body: body, tooLarge: err != nil}
	fault := s.takeFault(r)
	if fault.applyBefore(r) {
		s.write(w, fault.reply())
		return
	}
	c.corrupt = fault != nil && fault.CorruptSignature
	c.otherKey = fault != nil && fault.OtherKey
	answer := s.answer(c)
	if fault != nil && fault.DropAnswer {
		panic(http.ErrAbortHandler)
	}
	if fault != nil && fault.CutAnswer {
		answer.body = answer.body[:len(answer.body)/2]
	}
	s.write(w, answer)
}

// answer runs the checks and the handler of c under s.mu, and saves any changes.
func (s *Server) answer(c *call) reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	if refusal := c.check(); refusal != nil {
		return *refusal
	}
	s.writeCounts()
	answer := c.method.handle(c)
	// When a real device stores a changed key, it stores the key's count of signatures
	// too, so no part of the count remains unwritten. Signing is the exception: it is the
	// only POST whose path names a key, and a real device stores nothing for it.
	if k := c.key(); c.changed && k != nil && c.r.Method != http.MethodPost {
		k.unwritten = 0
	}
	if c.changed {
		if err := s.save(); err != nil {
			return reply{status: http.StatusServiceUnavailable, contentType: "text/plain", body: []byte(err.Error())}
		}
	}
	return answer
}

func (s *Server) write(w http.ResponseWriter, answer reply) {
	s.mu.Lock()
	s.responses[answer.status]++
	now := s.clock()
	s.mu.Unlock()
	header := w.Header()
	header.Set("Date", now.UTC().Format(http.TimeFormat))
	for name, value := range answer.header {
		header.Set(name, value)
	}
	if answer.contentType != "" {
		header.Set("Content-Type", answer.contentType)
	}
	if answer.status != http.StatusNoContent && answer.status != http.StatusNotModified {
		header.Set("Content-Length", strconv.Itoa(len(answer.body)))
	}
	w.WriteHeader(answer.status)
	_, _ = w.Write(answer.body) // only fails if the client has gone away
}

var errTooLarge = errors.New("body too large")

// readBody reads the request body, and returns errTooLarge if it exceeds limit. The real
// device does not limit a chunked body, so for such a body readBody applies
// maxSignBodyBytes instead.
func readBody(r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength > limit {
		return nil, errTooLarge
	}
	if r.ContentLength < 0 {
		limit = maxSignBodyBytes
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if err != nil {
		return nil, fmt.Errorf("reading the request: %w", err)
	}
	if int64(len(body)) > limit {
		return nil, errTooLarge
	}
	return body, nil
}

package nethsmtest

import (
	"net/http"
	"slices"
	"time"
)

// Fault describes how the device misbehaves for one request. The zero value means no fault.
type Fault struct {
	Delay            time.Duration // wait before anything else, or until the client goes away
	Status           int           // if not 0: reply with this status, without handling the request
	Message          string        // the body's message with Status; sent as text with 503, as the device does
	Drop             bool          // close the connection without doing anything
	DropAnswer       bool          // handle the request, then close the connection
	CutAnswer        bool          // handle the request, and send the first half of the body as if it were complete
	CorruptSignature bool          // change one bit of the signature made
	OtherKey         bool          // store a different key of the same type instead of the imported one
}

// Full is a function for [Server.SetFault]: the device's store is full, so that nothing can be changed. Reading, signing,
// locking, unlocking and backups still work.
func Full(r *http.Request) *Fault {
	route, _ := match(r.URL.Path)
	if route == nil || r.Method == http.MethodGet ||
		slices.Contains([]string{"lock", "unlock", "random", "keys/{key}/sign", "system/backup"}, route.path) {
		return nil
	}
	return &Fault{Status: http.StatusInternalServerError, Message: "Could not write to database. Check logs."}
}

// SetFault makes the device call f for every later request to a path that it serves, and
// apply the fault that f returns, if any. A nil f turns faults off. f must be safe for
// concurrent use and must not call the Server.
func (s *Server) SetFault(f func(*http.Request) *Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

func (s *Server) takeFault(r *http.Request) *Fault {
	s.mu.Lock()
	f := s.fault
	s.mu.Unlock()
	if f == nil {
		return nil
	}
	return f(r)
}

// applyBefore applies Delay and Drop, which come before the request is handled. It reports
// whether the fault's reply replaces the handling. f may be nil.
func (f *Fault) applyBefore(r *http.Request) bool {
	if f == nil {
		return false
	}
	if f.Delay > 0 {
		timer := time.NewTimer(f.Delay)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-r.Context().Done():
			panic(http.ErrAbortHandler)
		}
	}
	if f.Drop {
		panic(http.ErrAbortHandler)
	}
	return f.Status != 0
}

func (f *Fault) reply() reply {
	switch {
	case f.Message == "":
		return empty(f.Status)
	case f.Status == http.StatusServiceUnavailable:
		return reply{status: f.Status, contentType: "text/plain", body: []byte(f.Message)}
	default:
		return message(f.Status, "%s", f.Message)
	}
}

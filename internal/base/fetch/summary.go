package fetch

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Named attaches name, the name of the file, to the error of a download, so that
// [Summarize] can report it. The text of the error does not change. Named returns nil if
// err is nil.
func Named(name string, err error) error {
	if err == nil {
		return nil
	}
	return &namedError{err, name}
}

type namedError struct {
	error

	name string
}

func (n *namedError) Unwrap() error { return n.error }

// Summary describes a failed download in a form that is safe to publish. It contains no
// URL, address, digest or text from a server.
type Summary struct {
	// Text has the file's name, if the error is [Named], and the distinct failures of the
	// mirrors: "hello.tar.gz: HTTP status 404, connection failed".
	Text string
	// Reached is true if each failure was a mirror's response, such as an HTTP status or a
	// wrong file, so the network is not the cause.
	Reached bool
}

// Summarize describes an error that wraps a failed download of [Client.Get] or
// [Prober.Probe]. It returns false for any other error.
func Summarize(err error) (Summary, bool) {
	f, ok := errors.AsType[*downloadError](err)
	if !ok {
		return Summary{}, false
	}
	s := Summary{Reached: true}
	var all []string
	for _, err := range f.errs {
		what, reached := describe(err)
		s.Reached = s.Reached && reached
		if !slices.Contains(all, what) {
			all = append(all, what)
		}
	}
	s.Text = strings.Join(all, ", ")
	if n, ok := errors.AsType[*namedError](err); ok {
		s.Text = n.name + ": " + s.Text
	}
	return s, true
}

// describe returns a short text for one mirror's error. reached is true if the error shows
// that the mirror responded and the network is not at fault.
func describe(err error) (what string, reached bool) {
	if status, ok := errors.AsType[httpStatus](err); ok {
		return fmt.Sprintf("HTTP status %d", int(status)), true
	}
	_, unknownHost := errors.AsType[*net.DNSError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case errors.Is(err, ErrNotFound):
		return "not found", true
	case errors.Is(err, ErrMismatch):
		return "wrong size or digest", true
	case errors.Is(err, errRedirect):
		return errRedirect.Error(), true
	case unknownHost:
		return "host name not resolved", false
	case untrusted:
		return "TLS certificate not accepted", false
	case errors.Is(err, errTimeout), errors.Is(err, errStalled), errors.Is(err, context.DeadlineExceeded):
		return "timeout", false
	case isTemporary(err):
		return "connection failed", false
	}
	return "cannot be read", false
}

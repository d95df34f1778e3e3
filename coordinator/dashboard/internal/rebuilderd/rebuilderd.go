// Package rebuilderd serves the read-only part of versions 0 and 1 of the API of
// rebuilderd, Arch Linux's rebuild server, for programs such as debian-repro-status and
// rebuildctl. A build in version 1 of that API corresponds to a release, and its status is
// the combined result of all rebuilders. In version 0, each package is a build of its own.
package rebuilderd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// Source provides the public data that the API serves.
type Source interface {
	// Rebuilds returns the file of the highest version of each Debian and Arch Linux
	// package, for each suite and architecture, sorted by name and ID.
	Rebuilds(ctx context.Context) ([]coordinator.Rebuild, error)
	// PackagesChanged returns when the result of Rebuilds last changed.
	PackagesChanged(ctx context.Context) (time.Time, error)
	// Link returns the attestation of the package with this ID, as an in-toto link.
	Link(ctx context.Context, id int32) ([]byte, error)

	// Policy returns the newest policy.
	Policy(ctx context.Context) (*policy.Policy, error)
	// Rebuilders returns when each rebuilder of the newest policy was last seen, by name.
	Rebuilders(ctx context.Context) (map[string]attest.Time, error)
	// Insecure reports whether a policy is marked as insecure.
	Insecure(ctx context.Context, policy attest.Digest) (bool, error)
	// Reproductions returns, for each of releases whose decision is public, whether two
	// builds agree.
	Reproductions(ctx context.Context, releases []attest.Digest) (map[attest.Digest]pkgstatus.Compared, error)
	// Queue returns a recent result of [Jobs].
	Queue(ctx context.Context) ([]Job, error)
	// Log returns a plain-text summary of the release's outcome, which stands in for a
	// build log.
	Log(ctx context.Context, release attest.Digest, insecure bool) ([]byte, error)
	// Comparison returns the text of the release's report with the given number, which
	// shows how two builds of a file differ.
	Comparison(ctx context.Context, release attest.Digest, number int) ([]byte, error)
}

// API serves rebuilderd's API from a [Source]. It is safe for concurrent use.
type API struct {
	source Source
	lock   chan struct{} // guards newest; a channel, so that a context can cancel the wait
	newest *inventory
}

// New returns the API for a source.
func New(source Source) *API { return &API{source: source, lock: make(chan struct{}, 1)} }

// Handler returns the response to a request: a [response.File], or a value to send as JSON.
type Handler = func(*http.Request) (any, error)

// Routes calls serve for each GET route of the API.
func (a *API) Routes(serve func(pattern string, h Handler)) {
	a.routesV0(serve)
	a.routesV1(serve)
}

// ErrNotFound means that the requested record or file does not exist.
var ErrNotFound = errors.New("not found")

// RequestError is an invalid request. Its text is sent to the client.
type RequestError string

// Error implements error.
func (e RequestError) Error() string { return string(e) }

func badRequest(format string, args ...any) error { return RequestError(fmt.Sprintf(format, args...)) }

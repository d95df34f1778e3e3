// Package rebuilderd answers programs that were written for rebuilderd, such as debian-repro-status
// and rebuildctl. It has the reading part of both versions of that API. A build is a release here,
// and its status is the result of all its rebuilders.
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
	"github.com/reprosign/reprosign/internal/status/standing"
)

// Source reads public data. It shares its first three methods with the dashboard's ListReader.
type Source interface {
	Rebuilds(ctx context.Context) ([]coordinator.Rebuild, error)
	PackagesChanged(ctx context.Context) (time.Time, error)
	Link(ctx context.Context, id int32) ([]byte, error)

	// Policy returns the newest policy, and Rebuilders when each of its rebuilders was last seen.
	Policy(ctx context.Context) (*policy.Policy, error)
	Rebuilders(ctx context.Context) (map[string]attest.Time, error)
	// Insecure reports whether a policy is marked as insecure.
	Insecure(ctx context.Context, policy attest.Digest) (bool, error)
	// Reproductions says of decided releases whether two builds agree.
	Reproductions(ctx context.Context, releases []attest.Digest) (map[attest.Digest]standing.Compared, error)
	// Queue returns a recent result of [Jobs].
	Queue(ctx context.Context) ([]Job, error)
	// Log returns what became of a release, and Comparison how two of its builds differ.
	Log(ctx context.Context, release attest.Digest, insecure bool) ([]byte, error)
	Comparison(ctx context.Context, release attest.Digest, number int) ([]byte, error)
}

// API is safe for concurrent use.
type API struct {
	source Source
	lock   chan struct{} // a lock for newest that a context can interrupt
	newest *inventory
}

// New returns the API for a source.
func New(source Source) *API { return &API{source: source, lock: make(chan struct{}, 1)} }

// Handler returns a file of package response, or a value to be sent as JSON.
type Handler = func(*http.Request) (any, error)

// Routes calls serve for each pattern that is read with GET.
func (a *API) Routes(serve func(pattern string, h Handler)) {
	a.routesV0(serve)
	a.routesV1(serve)
}

// ErrNotFound means that a path names nothing.
var ErrNotFound = errors.New("not found")

// RequestError tells a client what is wrong with its request.
type RequestError string

// Error implements error.
func (e RequestError) Error() string { return string(e) }

func badRequest(format string, args ...any) error { return RequestError(fmt.Sprintf(format, args...)) }

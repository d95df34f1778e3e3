// Package rebuilderd serves the read-only part of versions 0 and 1 of the API of
// rebuilderd, Arch Linux's rebuild server, for programs such as debian-repro-status and
// rebuildctl. A build in version 1 of that API corresponds to a release, and its status is
// the combined result of all rebuilders. In version 0, each package is a build of its own.
package rebuilderd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/link"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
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

// The statuses of packages and builds.
const (
	statusGood    = "GOOD"
	statusBad     = "BAD"
	statusUnknown = "UNKWN"
)

// statusOf maps the result of a package to rebuilderd's status. Equal builds count as GOOD
// only while the release is in the state logged or signed.
func statusOf(p coordinator.Rebuild) string {
	switch {
	case p.Result == coordinator.ResultEqual && (p.State == bus.StateLogged || p.State == bus.StateSigned):
		return statusGood
	case p.Result == coordinator.ResultDiffers:
		return statusBad
	}
	return statusUnknown
}

// distributionOf returns the distribution that has packages of a kind; empty if rebuilderd
// has no name for it.
func distributionOf(kind string) string {
	switch kind {
	case packaging.Deb:
		return "debian"
	case packaging.Pacman:
		return "archlinux"
	}
	return ""
}

// naiveTime formats t as rebuilderd's clients expect it: in UTC, without a zone. It returns
// nil for the zero time.
func naiveTime(t attest.Time) *string {
	if t.IsZero() {
		return nil
	}
	text := t.Time().UTC().Format("2006-01-02T15:04:05")
	return &text
}

// inventory is a snapshot of the newest version of each package, and of the releases that
// built them, as rebuilderd's records. It is rebuilt at the first request after the
// packages have changed.
type inventory struct {
	changed  time.Time
	packages []binaryPackage // by name and id
	builds   []rebuild       // by id

	mu    sync.Mutex
	lists map[string]response.File // cached package lists for version 0 of rebuilderd's API, by filter and encoding
	size  int                      // bytes in lists
}

// inventory returns the current inventory. It rebuilds it first if the packages have
// changed.
func (a *API) inventory(ctx context.Context) (*inventory, error) {
	select {
	case a.lock <- struct{}{}:
		defer func() { <-a.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	changed, err := a.source.PackagesChanged(ctx)
	if err != nil {
		return nil, err
	}
	if a.newest != nil && a.newest.changed.Equal(changed) {
		return a.newest, nil
	}
	packages, err := a.source.Rebuilds(ctx)
	if err != nil {
		return nil, err
	}
	insecure := map[attest.Digest]bool{}
	var releases []attest.Digest
	for _, p := range packages {
		releases = append(releases, p.Release)
		if insecure[p.Policy], err = a.source.Insecure(ctx, p.Policy); err != nil {
			return nil, err
		}
	}
	reproductions, err := a.source.Reproductions(ctx, releases)
	if err != nil {
		return nil, err
	}
	a.newest = newInventory(packages, insecure, reproductions, changed)
	return a.newest, nil
}

// newInventory converts packages to rebuilderd's records. insecure says which policies
// are marked as insecure, by their digests. reproductions says whether two builds agree,
// by release ID. changed is when the packages last changed.
func newInventory(packages []coordinator.Rebuild, insecure map[attest.Digest]bool, reproductions map[attest.Digest]pkgstatus.Compared, changed time.Time) *inventory {
	inv := &inventory{changed: changed, lists: map[string]response.File{}}
	builds := map[int32]*rebuild{}
	for _, p := range packages {
		distribution := distributionOf(p.Kind)
		status := statusOf(p)
		// rebuilderd has separate IDs for artifacts, attestations and diffoscope's reports.
		// The package's ID serves as all three, and nil means that there is none.
		var attestationID, comparisonID *int32
		if p.HasLink && status == statusGood {
			attestationID = new(p.ID)
		}
		if p.Comparison != 0 {
			comparisonID = new(p.ID)
		}
		inv.packages = append(inv.packages, binaryPackage{
			numbered: numbered{p.ID}, Name: p.Name, SourceName: p.Source, Version: p.Version, Distribution: distribution, Release: p.Suite,
			Architecture: p.Architecture, URL: "/releases/" + p.Release.String(), Status: status, BuildID: p.Build, LastSeen: naiveTime(p.Opened),
			ArtifactID: attestationID, AttestationLogID: attestationID, DiffoscopeLogID: comparisonID, SeenInLastSync: true, Insecure: insecure[p.Policy],
			builtAt: naiveTime(p.Built), releaseID: p.Release, comparison: p.Comparison, Reproduction: reproductions[p.Release].Comparison,
		})
		build := builds[p.Build]
		if build == nil {
			build = &rebuild{
				numbered: numbered{p.Build}, Name: p.Source, Version: p.SourceVersion, Distribution: distribution, Release: p.Suite,
				Architecture: p.BuiltFor, Backend: distribution, StartedAt: naiveTime(p.Opened), BuiltAt: naiveTime(p.Built), Status: status, Insecure: insecure[p.Policy],
			}
			builds[p.Build] = build
		}
		// A build has the worst status of its packages: BAD, then UNKWN, then GOOD.
		if build.Status != statusBad && status != statusGood {
			build.Status = status
		}
	}
	for _, build := range builds {
		inv.builds = append(inv.builds, *build)
	}
	slices.SortFunc(inv.builds, func(a, b rebuild) int { return int(a.ID) - int(b.ID) })
	assignComparisonIDs(inv.packages)
	return inv
}

// assignComparisonIDs gives an artifact ID to the packages that have a comparison (a report
// on how two builds differ), because the client rebuildctl requests a comparison only for a
// package with that ID.
//
// It skips a version that has an attestation in any suite. The client repro-threshold
// requests the attestation of every artifact ID of a version, and gives up on the host if
// one is missing.
func assignComparisonIDs(packages []binaryPackage) {
	type version struct{ name, version, architecture string }
	attested := map[version]bool{}
	for _, p := range packages {
		if p.AttestationLogID != nil {
			attested[version{p.Name, p.Version, p.Architecture}] = true
		}
	}
	for i, p := range packages {
		if p.DiffoscopeLogID != nil && !attested[version{p.Name, p.Version, p.Architecture}] {
			packages[i].ArtifactID = p.DiffoscopeLogID
		}
	}
}

// Jobs returns the open releases in the format of the queue of rebuilderd, the rebuild
// service whose API this package imitates. It includes only the suites whose rules allow
// Debian or Arch Linux packages.
func Jobs(rules *policy.Policy, open []coordinator.OpenRelease) []Job {
	var queue []Job
	// A suite that allows neither kind of package gets the empty string.
	distributions := map[string]string{}
	for _, suite := range rules.Suites {
		for _, kind := range suite.Kinds {
			distributions[suite.Name] += distributionOf(kind)
		}
	}
	for _, o := range open {
		if distribution := distributions[o.Suite]; distribution != "" {
			queue = append(queue, Job{
				numbered: numbered{o.Build}, Name: o.Source, Version: o.Version, Distribution: distribution, Release: o.Suite, Architecture: o.Architecture,
				Backend: distribution, URL: "/releases/" + o.Release.String(), QueuedAt: naiveTime(o.Opened), StartedAt: naiveTime(o.Opened),
			})
		}
	}
	return queue
}

// onlineWindow is how long after it was last seen a rebuilder counts as online.
const onlineWindow = 24 * time.Hour

// workers lists the rebuilders of the newest policy, sorted by name. It does not disclose
// their addresses.
func (a *API) workers(ctx context.Context) ([]worker, error) {
	lastSeen, err := a.source.Rebuilders(ctx)
	if err != nil {
		return nil, err
	}
	var workers []worker
	for i, name := range slices.Sorted(maps.Keys(lastSeen)) {
		// A rebuilder that was never seen gets the Unix epoch as its last ping.
		w := worker{numbered: numbered{int32(i + 1)}, Name: name, LastPing: "1970-01-01T00:00:00"}
		if seen := lastSeen[name]; !seen.IsZero() {
			w.LastPing = *naiveTime(seen)
			w.IsOnline = time.Since(seen.Time()) < onlineWindow
		}
		workers = append(workers, w)
	}
	return workers, nil
}

// fileOf returns a handler that calls find for the package that the request names, and
// serves the file that read returns for that package. The handler does not cache the file,
// so that the database decides each time whether it is public.
func (a *API) fileOf(find func(*inventory, *http.Request) (binaryPackage, error), read func(context.Context, binaryPackage) (response.File, error)) Handler {
	return func(r *http.Request) (any, error) {
		inv, err := a.inventory(r.Context())
		if err != nil {
			return nil, err
		}
		p, err := find(inv, r)
		if err != nil {
			return nil, err
		}
		f, err := read(r.Context(), p)
		if errors.Is(err, coordinator.ErrNotFound) {
			return nil, ErrNotFound
		}
		return f, err
	}
}

// rebuildLog returns a summary of each rebuilder's result, because a release has no single
// build log.
func (a *API) rebuildLog(ctx context.Context, p binaryPackage) (response.File, error) {
	text, err := a.source.Log(ctx, p.releaseID, p.Insecure)
	return response.File{Data: text, ContentType: response.TypeText, Cache: response.CacheCheck}, err
}

// diffoscope returns the first stored report on how two builds of p differ, or
// [ErrNotFound] if there is none.
func (a *API) diffoscope(ctx context.Context, p binaryPackage) (response.File, error) {
	if p.DiffoscopeLogID == nil {
		return response.File{}, ErrNotFound
	}
	text, err := a.source.Comparison(ctx, p.releaseID, p.comparison)
	return response.File{Data: text, ContentType: response.TypeText, Cache: response.CacheCheck}, err
}

// publicKeys lists the keys that sign attestations, as PEM.
type publicKeys struct {
	Current []string `json:"current"`
}

// linkKeys serves the link key of the newest policy, if it has one. The signer signs
// attestations in rebuilderd's format, which are in-toto links, with that key.
func (a *API) linkKeys(r *http.Request) (any, error) {
	rules, err := a.source.Policy(r.Context())
	// The list is empty if the policy is not found or has no link key.
	if errors.Is(err, coordinator.ErrNotFound) || err == nil && rules.LinkKey.IsZero() {
		return publicKeys{Current: []string{}}, nil
	}
	if err != nil {
		return nil, err
	}
	key, err := link.PublicKey(rules.LinkKey)
	return publicKeys{Current: []string{key}}, err
}

// attestation returns the in-toto link of p. It returns [ErrNotFound] unless p has a link
// and the status GOOD.
func (a *API) attestation(ctx context.Context, p binaryPackage) (response.File, error) {
	if p.AttestationLogID == nil {
		return response.File{}, ErrNotFound
	}
	data, err := a.source.Link(ctx, p.ID)
	return response.File{Data: data, ContentType: response.TypeJSON, Cache: response.CacheCheck}, err
}

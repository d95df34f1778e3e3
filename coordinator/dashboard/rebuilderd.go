package dashboard

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/coordinator"
)

// The files named rebuilderd….go answer programs that were written for rebuilderd, another
// rebuilder of distributions, such as debian-repro-status and rebuildctl. They serve the
// reading part of both versions of its API. A build is a release here, and its status is the
// result of all its rebuilders.

// withRebuilderd answers rebuilderd's paths, and leaves all others to next. They have a mux
// of their own, because some of the patterns would overlap with ours.
func (b *Board) withRebuilderd(next http.Handler) http.Handler {
	mux := http.NewServeMux()
	b.serveRebuilderdV0(mux)
	b.serveRebuilderdV1(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := mux.Handler(r); pattern != "" {
			mux.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// The statuses of packages and builds.
const (
	statusGood    = "GOOD"
	statusBad     = "BAD"
	statusUnknown = "UNKWN"
)

func statusOf(p coordinator.Rebuild) string {
	switch {
	case p.Result == coordinator.ResultEqual && (p.State == coordinator.Logged || p.State == coordinator.Signed):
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

// naive writes a time as the clients read it: in UTC, without saying so. Nil is unknown.
func naive(t attest.Time) *string {
	if t.IsZero() {
		return nil
	}
	text := t.Time().UTC().Format("2006-01-02T15:04:05")
	return &text
}

// inventory is what is known of all packages, in rebuilderd's words. It is made once for
// each change.
type inventory struct {
	changed  time.Time
	packages []binaryPackage // by name and id
	builds   []rebuild       // by id

	mu    sync.Mutex
	lists map[string]file // answers of version 0, by filter and encoding
	size  int             // bytes in lists
}

// inventories makes and keeps the newest inventory.
type inventories struct {
	reader ListReader
	marks  insecureMarks
	making chan struct{} // holds one while somebody looks for changes
	newest *inventory
}

func newInventories(reader ListReader) *inventories {
	return &inventories{reader: reader, marks: insecureMarks{reader: reader}, making: make(chan struct{}, 1)}
}

func (s *inventories) get(ctx context.Context) (*inventory, error) {
	select {
	case s.making <- struct{}{}:
		defer func() { <-s.making }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	changed, err := s.reader.PackagesChanged(ctx)
	if err != nil {
		return nil, err
	}
	if s.newest != nil && s.newest.changed.Equal(changed) {
		return s.newest, nil
	}
	packages, err := s.reader.Rebuilds(ctx)
	if err != nil {
		return nil, err
	}
	insecure := map[attest.Digest]bool{}
	for _, p := range packages {
		if insecure[p.Policy], err = s.marks.insecure(ctx, p.Policy); err != nil {
			return nil, err
		}
	}
	s.newest = newInventory(packages, insecure, changed)
	return s.newest, nil
}

func newInventory(packages []coordinator.Rebuild, insecure map[attest.Digest]bool, changed time.Time) *inventory {
	in := &inventory{changed: changed, lists: map[string]file{}}
	builds := map[int32]*rebuild{}
	for _, p := range packages {
		distribution, status := distributionOf(p.Kind), statusOf(p)
		var attested, compared *int32
		if p.HasLink && status == statusGood {
			attested = new(p.ID)
		}
		if p.Comparison != 0 {
			compared = new(p.ID)
		}
		in.packages = append(in.packages, binaryPackage{
			numbered: numbered{p.ID}, Name: p.Name, SourceName: p.Source, Version: p.Version, Distribution: distribution, Release: p.Suite,
			Architecture: p.Architecture, URL: "/releases/" + p.Release.String(), Status: status, BuildID: p.Build, LastSeen: naive(p.Opened),
			ArtifactID: attested, AttestationLogID: attested, DiffoscopeLogID: compared, SeenInLastSync: true, Insecure: insecure[p.Policy],
			builtAt: naive(p.Built), releaseID: p.Release, comparison: p.Comparison,
		})
		build := builds[p.Build]
		if build == nil {
			build = &rebuild{
				numbered: numbered{p.Build}, Name: p.Source, Version: p.SourceVersion, Distribution: distribution, Release: p.Suite,
				Architecture: p.BuiltFor, Backend: distribution, StartedAt: naive(p.Opened), BuiltAt: naive(p.Built), Status: status, Insecure: insecure[p.Policy],
			}
			builds[p.Build] = build
		}
		if build.Status != statusBad && status != statusGood { // the worst of its packages
			build.Status = status
		}
	}
	for _, build := range builds {
		in.builds = append(in.builds, *build)
	}
	slices.SortFunc(in.builds, func(a, b rebuild) int { return int(a.ID) - int(b.ID) })
	numberCompared(in.packages)
	return in
}

// numberCompared gives an artifact id to packages with a comparison: without one, rebuildctl
// does not ask for it. But repro-threshold asks for the attestation of every artifact id that
// a version has, and gives up on a host at the first one that is missing. So a version that
// is attested in another suite gets none.
func numberCompared(packages []binaryPackage) {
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

// errNothing is how rebuilderd says that there is nothing.
var errNothing = &problem{http.StatusNotFound, "Not found", "Not found"}

func numberIn(r *http.Request, name string) (int32, error) {
	const decimal, bits = 10, 32
	n, err := strconv.ParseInt(r.PathValue(name), decimal, bits)
	if err != nil {
		return 0, errNothing
	}
	return int32(n), nil
}

// queueFresh is how long all clients get the same queue. In a mass rebuild it is long.
const queueFresh = 5 * time.Second

// queue lists the releases of distributions that are built now.
func (b *Board) queue(ctx context.Context) ([]queuedJob, error) {
	queue, err := b.queued.get(ctx, func(ctx context.Context) (*[]queuedJob, error) {
		queue, err := b.readQueue(ctx)
		return &queue, err
	})
	if err != nil {
		return nil, err
	}
	return *queue, nil
}

func (b *Board) readQueue(ctx context.Context) ([]queuedJob, error) {
	queue := []queuedJob{}
	rules, err := b.policies.newest(ctx)
	if errors.Is(err, coordinator.ErrNotFound) {
		return queue, nil
	}
	if err != nil {
		return nil, err
	}
	open, err := b.inventories.reader.OpenReleases(ctx)
	if err != nil {
		return nil, err
	}
	distributions := map[string]string{}
	for _, suite := range rules.Suites {
		for _, kind := range suite.Kinds {
			distributions[suite.Name] += distributionOf(kind)
		}
	}
	for _, o := range open {
		if distribution := distributions[o.Suite]; distribution != "" {
			queue = append(queue, queuedJob{
				numbered: numbered{o.Build}, Name: o.Source, Version: o.Version, Distribution: distribution, Release: o.Suite, Architecture: o.Architecture,
				Backend: distribution, URL: "/releases/" + o.Release.String(), QueuedAt: naive(o.Opened), StartedAt: naive(o.Opened),
			})
		}
	}
	return queue, nil
}

// online is how recent the newest sign of life of a rebuilder is that counts as being there.
const online = 24 * time.Hour

// workers lists the rebuilders of the newest policy, by name. Nobody is told their addresses.
func (b *Board) workers(ctx context.Context) ([]worker, error) {
	workers := []worker{}
	o, err := b.overview(ctx)
	if errors.Is(err, coordinator.ErrNotFound) {
		return workers, nil
	}
	if err != nil {
		return nil, err
	}
	for _, r := range o.rebuilders {
		if r.Status == StatusLeft {
			continue
		}
		w := worker{Name: r.Name, LastPing: "1970-01-01T00:00:00"}
		if seen := max(r.LastAnswer, r.Seen); !seen.IsZero() {
			w.LastPing, w.IsOnline = *naive(seen), time.Since(seen.Time()) < online
		}
		workers = append(workers, w)
	}
	slices.SortFunc(workers, func(a, b worker) int { return cmp.Compare(a.Name, b.Name) })
	for i := range workers {
		workers[i].ID = int32(i + 1)
	}
	return workers, nil
}

package rebuilderd

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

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

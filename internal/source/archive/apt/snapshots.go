package apt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// A snapshot service serves an archive as it was at any past time. These constants limit
// the search in it for the packages of one build: the number of snapshots, and the total
// size of their lists. A list of Debian unstable has about 13 MB.
const (
	maxProbes        = 128
	maxSnapshotBytes = 384 << 20
)

const (
	day = 24 * time.Hour
	// archiveCycle is the interval at which Debian's archive is updated. Its builders can
	// get packages up to that much earlier.
	archiveCycle = 6 * time.Hour
)

// horizons are increasing limits on how far from the time of the build the search goes. All
// releases are searched up to one limit before any release is searched up to the next.
var horizons = []time.Duration{day, 16 * day, 1024 * day}

// timeline is one release in the snapshots of an archive.
type timeline struct {
	archive policy.Archive
	release string
	probes  []probe // sorted by time
}

// probe is the result of requesting the snapshot for one time. Its findings are empty if
// the snapshot could not be used.
type probe struct {
	*findings

	at time.Time
}

// searchSnapshots searches the snapshots for what is still missing to repeat the build: the
// packages that were installed for it, its source, and the published files. It first probes
// each release at the time of the build, and then earlier or later, depending on whether it
// found newer or older versions. An incomplete search is not an error; see
// [history.checkComplete].
func (h *history) searchSnapshots(ctx context.Context) error {
	if h.missing() == nil || !h.catalog.hasSnapshots() {
		return nil
	}
	if waiting := h.catalog.config.Waiting; waiting != nil {
		waiting(fmt.Sprintf("searching the snapshots for the packages of the build of %s %s", h.info.Source, h.info.built))
	}
	lines := h.timelines(ctx)
	for _, line := range lines {
		if h.missing() == nil {
			return nil
		}
		if err := h.probeSnapshot(ctx, line, h.info.date); err != nil {
			return err
		}
	}
	// The builder probably ran the release that has the most of the installed packages, so
	// search that one first.
	slices.SortStableFunc(lines, func(a, b *timeline) int { return b.probes[0].recorded - a.probes[0].recorded })
	now := time.Now().Truncate(time.Minute)
	for _, horizon := range horizons {
		for _, line := range lines {
			for !h.exhausted() {
				at, ok := line.next(h.missing(), h.info.date, horizon, now)
				if !ok {
					break
				}
				if err := h.probeSnapshot(ctx, line, at); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (a *Catalog) hasSnapshots() bool {
	return slices.ContainsFunc(a.config.Archives, func(x policy.Archive) bool { return x.Snapshots != "" })
}

func (h *history) exhausted() bool { return h.probeCount >= maxProbes || h.bytes >= maxSnapshotBytes }

// timelines returns the releases to search, the most likely first: the archives' own
// releases, then the releases in which their packages were originally built (BuiltIn), such
// as unstable. An own release that has BuiltIn releases comes last if it was still testing
// at the time of the build, because nothing is built in testing.
func (h *history) timelines(ctx context.Context) []*timeline {
	var own, others, testing []*timeline
	for _, repo := range h.catalog.config.Archives {
		if repo.Snapshots == "" {
			continue
		}
		line := &timeline{archive: repo, release: repo.Release}
		if repo.BuiltIn != nil && h.catalog.wasTesting(ctx, line, h.info.date) {
			testing = append(testing, line)
		} else {
			own = append(own, line)
		}
		for _, release := range repo.BuiltIn {
			others = append(others, &timeline{archive: repo, release: release})
		}
	}
	return slices.Concat(own, others, testing)
}

// wasTesting reports whether the release of line was Debian's suite "testing" at the given
// time. It returns false if the snapshot cannot be read.
func (a *Catalog) wasTesting(ctx context.Context, line *timeline, at time.Time) bool {
	x, err := a.readSnapshot(ctx, line, at)
	return err == nil && x.suite == "testing"
}

// next returns the next time to probe for one of the keys in missing, or false if none is
// left. t must have at least one probe.
//
// If a probe found a newer version than the wanted one, next bisects the gap before the
// earliest such probe, or goes further back if that is the first probe. Otherwise it goes
// forward, and then back if no probe found an older version either. The distance from
// buildTime grows with each step, up to horizon and not beyond now.
func (t *timeline) next(missing []string, buildTime time.Time, horizon time.Duration, now time.Time) (time.Time, bool) {
	nextDistance := func(p probe) time.Duration { return max(archiveCycle, 4*p.at.Sub(buildTime).Abs()) }
	oldest := t.probes[0]
	newest := t.probes[len(t.probes)-1]
	for _, key := range missing {
		// versions[key] is positive if a snapshot has a newer version than the wanted one,
		// and negative if it has only older ones.
		firstNewer := slices.IndexFunc(t.probes, func(p probe) bool { return p.versions[key] > 0 })
		sawOlder := slices.ContainsFunc(t.probes, func(p probe) bool { return p.versions[key] < 0 })
		switch {
		// If the wanted version is in this release, it lies between two probes. Bisect
		// until the gap is at most half an update cycle.
		case firstNewer > 0:
			before := t.probes[firstNewer-1].at
			if gap := t.probes[firstNewer].at.Sub(before); gap > archiveCycle/2 {
				return before.Add(gap / 2), true
			}
		// No probe has a newer version, so go forward, while the limits allow it.
		case firstNewer < 0 && nextDistance(newest) <= horizon && newest.at.Before(now):
			return buildTime.Add(min(nextDistance(newest), now.Sub(buildTime))), true
		// Do not go back for the published files, which cannot be older than the build.
		case key == publishedKey:
		// Go back if even the earliest probe has a newer version. Also go back if no probe
		// has any version, because the package may have been removed.
		case (firstNewer == 0 || !sawOlder) && nextDistance(oldest) <= horizon:
			return buildTime.Add(-nextDistance(oldest)), true
		}
	}
	return time.Time{}, false
}

// probeSnapshot searches the snapshot of line for the time at, and adds a probe to line. An
// unusable snapshot does not end the search. The reason is kept in h.snapshotErr, unless
// that already reports an outage. probeSnapshot fails if ctx is done or the snapshot
// contradicts the .buildinfo.
func (h *history) probeSnapshot(ctx context.Context, line *timeline, at time.Time) error {
	h.probeCount++
	found := &findings{}
	x, err := h.catalog.readSnapshot(ctx, line, at)
	// The service can return the same index for different times. searchedPos is its
	// position in h.searched, or -1 if it is new and its lists must be read.
	searchedPos := -1
	if err == nil {
		searchedPos = slices.IndexFunc(h.searched, func(f *findings) bool { return f.release == x.release.SHA256 })
	}
	if err == nil && searchedPos < 0 {
		err = h.readLists(ctx, x)
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	// The release did not exist then, which is no failure. The probe stays empty.
	case errors.Is(err, errNoSnapshot):
	case err != nil:
		if !errors.Is(h.snapshotErr, ErrUnavailable) {
			h.snapshotErr = err
		}
	case searchedPos >= 0: // this index was searched before
		found = h.searched[searchedPos]
	default:
		if found, err = h.collectFrom(x); err != nil {
			return err
		}
		for _, l := range x.lists { // free the parsed lists, which take many megabytes
			l.binaries = nil
			l.sources = nil
		}
	}
	line.probes = append(line.probes, probe{found, at})
	slices.SortFunc(line.probes, func(a, b probe) int { return a.at.Compare(b.at) })
	return nil
}

// readLists reads the lists of the snapshot x that may contain something missing. A failure
// other than a missing or malformed list counts as an outage of the service.
func (h *history) readLists(ctx context.Context, x *index) error {
	for _, l := range x.lists {
		if !h.needsList(l) {
			continue
		}
		h.bytes += l.Size
		switch err := l.read(ctx, h.catalog.cache); {
		case err == nil:
		case fetch.All(err, fetch.ErrNotFound) || errors.Is(err, repoindex.ErrMalformed):
			return err
		default:
			return h.catalog.recordOutage(ctx, x.archive.Snapshots, err)
		}
	}
	return nil
}

var errNoSnapshot = errors.New("the release did not exist then")

// readSnapshot returns the verified index that the release of line had at the time at, or
// errNoSnapshot if there was none. It caches indexes for times that are at least two days
// ago.
func (a *Catalog) readSnapshot(ctx context.Context, line *timeline, at time.Time) (*index, error) {
	x := &index{archive: line.archive, directory: line.release, snapshot: at.UTC().Format(buildenv.SnapshotForm)}
	file := x.snapshot + "/dists/" + x.directory + "/InRelease"
	var err error
	message := a.cached(x.archive.Snapshots, file)
	if message == nil {
		message, err = a.download(ctx, x.archive.Snapshots, file, 2*repoindex.MaxRelease)
	}
	if errors.Is(err, fetch.ErrNotFound) {
		return nil, errNoSnapshot
	}
	if err != nil {
		return nil, err
	}
	keys, err := openpgp.ReadKeyring(a.keys.of(x), x.keys())
	var text []byte
	if err == nil {
		text, err = keys.VerifyMessage(message)
	}
	if errors.Is(err, openpgp.ErrNotVouched) {
		return nil, fmt.Errorf("%s is signed by another key, which must be in its snapshot_keys and in the keyring: %w", x, err)
	}
	if err == nil {
		err = a.accept(x, message, text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w", x, err)
	}
	if time.Since(at) < 2*day { // the service may still take a snapshot that is nearer to this time
		return x, nil
	}
	return x, a.store(x.archive.Snapshots, file, message)
}

package rebuilderd

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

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

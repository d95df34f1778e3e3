package submit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/archive"
)

const (
	// sourcesAtOnce is how many sources of a request are checked at the same time.
	sourcesAtOnce = 8
	// maxSourceWarnings bounds the warnings of one command. An import may have thousands.
	maxSourceWarnings = 10
)

// ErrSourceMissing means that every URL of a source responds with the HTTP status 404 or
// 410.
var ErrSourceMissing = errors.New("cannot be downloaded")

// SourceCheck checks that the sources of requests can be downloaded, before rebuilders wait for
// them. The zero value is ready for use. It is safe for concurrent use.
type SourceCheck struct {
	prober fetch.Prober

	mu     sync.Mutex
	warned int
}

// checkSources refuses a new request if all URLs of one of its sources report that the file
// is not found. Any other problem is only a warning, because the rebuilders' network may
// differ from this machine's, and they retry. digest identifies the signed request.
// checkSources does nothing if c.Sources is nil.
func (c *Client) checkSources(ctx context.Context, digest attest.Digest, request attest.Request) error {
	if c.Sources == nil {
		return nil
	}
	problems, err := c.Sources.probe(ctx, c.sourcesOf(request), c.Progress)
	if err != nil || len(problems) == 0 {
		return err
	}
	// Refuse only a request that the coordinator does not know, so that a repeated command
	// finds its release even if the sources are gone by now. For a known request, err and
	// the result of submitFailed are nil.
	if _, err := c.Conn.Status(ctx, bus.StatusRequest{Request: digest}); bus.KindOf(err) != bus.KindNotFound {
		return submitFailed(err)
	}
	var missing []error
	for _, p := range problems {
		if fetch.All(p.err, fetch.ErrNotFound) {
			missing = append(missing, fmt.Errorf("source %s %w: %s", p.name, ErrSourceMissing, p.responses()))
		}
	}
	if len(missing) > 0 {
		return failure.Advise(failure.New(failure.Usage, errors.Join(missing...)),
			"nothing was opened; upload the file or fix its URL; if only the rebuilders can download it, add --no-source-check")
	}
	for _, p := range problems {
		c.Sources.warn(c.Progress, p)
	}
	return nil
}

// sourcesOf returns the sources of a request with every URL that the rebuilders try. They look for
// a Debian source also in the snapshots of its archive.
func (c *Client) sourcesOf(r attest.Request) []attest.Source {
	if c.Policy == nil || r.Recipe.Backend != "debian" {
		return r.Recipe.Sources
	}
	suite, err := c.Policy.Suite(r.Suite)
	if err != nil {
		return r.Recipe.Sources // the coordinator will refuse the request
	}
	return archive.WithSnapshots(r.Recipe.Sources, c.Policy.SuiteArchives(suite), r.Architecture, time.Now())
}

// sourceProblem is the reason why a source cannot be downloaded from any of its URLs.
type sourceProblem struct {
	name string
	err  error
}

// responses returns the errors of all URLs on one line.
func (p sourceProblem) responses() string { return strings.ReplaceAll(p.err.Error(), "\n", "; ") }

// probe checks the URLs of sources concurrently, and returns the problems in the order of
// sources. It skips a source without URLs, which is uploaded, and a source with a file URL,
// which refers to the rebuilders' file systems.
func (s *SourceCheck) probe(ctx context.Context, sources []attest.Source, progress publisher.Progress) ([]sourceProblem, error) {
	defer progress.Idle()
	problems := make([]sourceProblem, len(sources))
	var group errgroup.Group
	group.SetLimit(sourcesAtOnce)
	for i, source := range sources {
		if len(source.URLs) == 0 || slices.ContainsFunc(source.URLs, func(u string) bool { return strings.HasPrefix(u, "file:") }) {
			continue
		}
		progress.Activityf("checking that %s can be downloaded", source.Name)
		group.Go(func() error {
			problems[i] = sourceProblem{source.Name, s.prober.Probe(ctx, source.URLs, source.Size)}
			return context.Cause(ctx)
		})
	}
	err := group.Wait()
	return slices.DeleteFunc(problems, func(p sourceProblem) bool { return p.err == nil }), err
}

func (s *SourceCheck) warn(progress publisher.Progress, p sourceProblem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.warned++
	switch {
	case s.warned <= maxSourceWarnings:
		progress.Warnf("source %s cannot be downloaded from this machine, and the rebuilders may fail too: %s", p.name, p.responses())
	case s.warned == maxSourceWarnings+1:
		progress.Warnf("more sources cannot be downloaded from this machine; --no-source-check turns this check off")
	}
}

package signstar

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/search"
)

// These are the reasons for which a client of Signstar, Arch Linux's signing service, gets
// no signature. An error's text begins with one of them. Scripts read them, so
// docs/guides/signstar.md lists them.
const (
	unknown     = "unknown file"
	waiting     = "waiting for votes"
	notYet      = "not signed yet"
	conflict    = "conflict"
	expired     = "expired"
	withdrawn   = "withdrawn"
	stolenKey   = "stolen key"
	differs     = "differs"
	otherSuite  = "another suite"
	otherKey    = "another key"
	unverified  = "not verified"
	unavailable = "service unavailable"
)

const adviceOnTheft = "have other keys confirm the release with reprosign submit --again"

// refusal is an error about the file, not about the service.
type refusal struct{ error }

func refusef(kind, format string, args ...any) error {
	return &refusal{fmt.Errorf(kind+": "+format, args...)}
}

// Unwrap returns the underlying error.
func (r *refusal) Unwrap() error { return r.error }

func releaseTitle(r query.Listed) string {
	return fmt.Sprintf("%s %s %s (release %s)", r.Source, r.Version, r.Architecture, r.Release.Short())
}

func notVerified(r query.Listed, err error) error {
	return refusef(unverified, "the evidence of %s: %w", releaseTitle(r), err)
}

// explainUnsigned returns the refusal for a release that the signer has decided to sign,
// but that provides no signature. In the state "stolen", the release depends on a key that
// has been declared stolen.
func explainUnsigned(r query.Listed) error {
	if r.State == bus.StateWithdrawn {
		return refusef(withdrawn, "%s: %s", releaseTitle(r), strings.TrimPrefix(r.Reason, "withdrawn: "))
	}
	if r.State == bus.StateStolen {
		return failure.Advise(refusef(stolenKey, "%s: %s", releaseTitle(r), r.Reason), adviceOnTheft)
	}
	return failure.Advise(refusef(notYet, "%s is decided: %s", releaseTitle(r), r.Reason), "retry later")
}

// explainUndecided returns the refusal for a file that is in no decision of the suite. To
// give a useful reason, it describes the first of these releases that it finds:
//
//  1. a release of the suite that has been decided with this file in the meantime;
//  2. a release that matches the package name and version in the file name;
//  3. an open release that matches only that version;
//  4. a release of another suite that was decided with this file.
func (e *exchange) explainUndecided(ctx context.Context) error {
	r, foundByName, err := e.releaseByName(ctx)
	if err != nil {
		return err
	}
	elsewhere, err := e.dashboard.ReleasesWith(ctx, e.SHA512, "")
	switch inOwnSuite := slices.IndexFunc(elsewhere, func(r query.Listed) bool { return r.Suite == e.suite }); {
	case err != nil:
		return err
	case inOwnSuite >= 0: // it was decided since the first lookup
		return explainUnsigned(elsewhere[inOwnSuite])
	case foundByName:
		return e.explainByName(r)
	}
	open, err := e.openWithVersion(ctx)
	switch {
	case err != nil:
		return err
	case len(open) > 0:
		return explainByVersion(open[0])
	case len(elsewhere) > 0:
		return failure.Advise(refusef(otherSuite, "the file was decided in suite %s, but this account is for suite %s", elsewhere[0].Suite, e.suite),
			"use the account of that suite, or submit the source to suite %s", e.suite)
	}
	return failure.Advise(refusef(unknown, "no decision in the log has a file with SHA-512 %.16s…", e.SHA512.String()),
		"a file is known only after the rebuilders agree on it, so an approval is not enough; if its source is submitted, reprosign list shows the state; otherwise run reprosign submit --wait, and retry")
}

// explainByName returns a refusal that describes the state of r, the release that matches
// the file's name. Until r's files are public, the refusal does not depend on the file's
// content, so it cannot reveal a rebuilder's vote.
func (e *exchange) explainByName(r query.Listed) error {
	refuse := func(kind, advice string) error {
		return failure.Advise(refusef(kind, "judging by its name, the file belongs to %s: %s", releaseTitle(r), r.Reason), "%s", advice)
	}
	explain := "see reprosign explain " + r.Release.Short()
	switch {
	case r.State == bus.StateWithdrawn:
		return refuse(withdrawn, "submit another version")
	case r.State == bus.StateStolen:
		return refuse(stolenKey, adviceOnTheft)
	case r.State == bus.StateConflict:
		return refuse(conflict, explain)
	case r.State == bus.StateExpired && r.Final:
		return refuse(expired, explain)
	case r.State == bus.StateAgreed:
		return refuse(notYet, "retry later")
	case isPublic(r):
		return failure.Advise(refusef(differs, "judging by its name, the file belongs to %s, but the rebuilders agreed on other bytes", releaseTitle(r)),
			"reprosign fetch %s downloads the files that they built", r.Release.Short())
	}
	return refuse(waiting, "retry when reprosign wait "+r.Release.Short()+" returns")
}

// explainByVersion is like explainByName, for an open release that matches only the version
// in the file's name.
func explainByVersion(r query.Listed) error {
	kind := waiting
	if r.State == bus.StateAgreed {
		kind = notYet
	}
	return failure.Advise(refusef(kind, "judging by its version, the file may belong to %s: %s", releaseTitle(r), r.Reason), "retry when reprosign wait %s returns", r.Release.Short())
}

// isPublic reports whether a release is logged or signed. The digests of its files are then
// no longer secret.
func isPublic(r query.Listed) bool { return r.State == bus.StateLogged || r.State == bus.StateSigned }

// versioned matches names such as hello-1.2.tar.gz and hello_1.2_linux_amd64.
var versioned = regexp.MustCompile(`^(.+?)[-_](v?[0-9]+(?:\.[0-9]+)*)`)

// parseName extracts the package name and version from the request's file name. They are
// empty if the name has no known form.
func (e *exchange) parseName() packaging.FileName {
	file, ok := packaging.ParseFileName(e.FileName)
	if m := versioned.FindStringSubmatch(e.FileName); !ok && m != nil {
		file.Name = m[1]
		file.Version = m[2]
	}
	return file
}

// maxOpen is how many of the newest releases in each state [exchange.openWithVersion]
// examines.
const maxOpen = 200

// openWithVersion returns the suite's open releases whose version matches the version in
// the file name. Releases whose source name occurs in the package name come first. It finds
// releases that releaseByName misses: a package may be named differently from its source,
// and the names of deb and rpm files omit the epoch.
func (e *exchange) openWithVersion(ctx context.Context) ([]query.Listed, error) {
	file := e.parseName()
	if file.Version == "" {
		return nil, nil
	}
	var named, others []query.Listed
	for _, state := range []bus.State{bus.StateBuilding, bus.StateHeld, bus.StateAgreed} { // in this order, so that a release that advances meanwhile is not missed
		open, err := e.dashboard.List(ctx, query.Filter{Suite: e.suite, State: state, Limit: maxOpen})
		if err != nil {
			return nil, err
		}
		for _, r := range open {
			switch {
			// Skip other versions. FullVersion adds the release's epoch if the rest is
			// equal.
			case packaging.FullVersion(file.Version, r.Version) != r.Version:
			case strings.Contains(file.Name, r.Source):
				named = append(named, r)
			default:
				others = append(others, r)
			}
		}
	}
	return append(named, others...), nil
}

// releaseByName searches the suite for the package name and version in the file name. It
// returns the first match for the file's architecture, or else the first match. If that
// release's files are public, found is true only if they include the file name.
//
// The search is by name because no public data links a digest to a release before the
// decision.
func (e *exchange) releaseByName(ctx context.Context) (_ query.Listed, found bool, err error) {
	file := e.parseName()
	q, err := search.Parse(file.Name + "=" + file.Version)
	if err != nil {
		return query.Listed{}, false, nil //nolint:nilerr // the name says nothing
	}
	results, err := e.dashboard.Search(ctx, q.String())
	if err != nil {
		return query.Listed{}, false, err
	}
	matches := slices.DeleteFunc(results.Matches, func(m bus.Match) bool { return m.Suite != e.suite })
	if len(matches) == 0 {
		return query.Listed{}, false, nil
	}
	// A Debian source can have two builds: Part "any" has the architecture-specific
	// packages, and Part "all" has the architecture-independent ones.
	best := slices.IndexFunc(matches, func(m bus.Match) bool {
		if file.Architecture == packaging.Independent {
			return m.Part != "any"
		}
		return m.Part != "all" && strings.Contains(e.FileName, m.Architecture)
	})
	// best is -1 if no match is for the file's architecture.
	r, names, err := e.dashboard.ReleaseFiles(ctx, matches[max(best, 0)].Release)
	return r, err == nil && (!isPublic(r) || slices.Contains(names, e.FileName)), err
}

package search

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// MaxMatches is the maximum number of matches that [Query.Run] returns. It is also the
// limit that Run passes to the methods of [Index].
const MaxMatches = 200

// Row is a match as the database returns it.
type Row struct {
	bus.Match

	Policy    attest.Digest // the release's policy; zero for a withdrawn file that is in no release
	Disclosed bool          // the release's digests are public: its embargo is over
	// Package is derived from the file name, if the query matched a package.
	Package struct{ Kind, Architecture string }
}

// Index looks up public data. Both methods return the newest release first, and at most limit
// rows for each kind of match.
type Index interface {
	// MatchDigests returns the releases whose id is between first and last. If there are
	// none, it returns one row for each request or file whose digest is in that range.
	MatchDigests(ctx context.Context, first, last attest.Digest, limit int) ([]Row, error)
	// MatchName returns the releases whose source, or one of whose packages, has the given
	// name. An empty version matches all versions.
	MatchName(ctx context.Context, name, version string, limit int) ([]Row, error)
}

// Policies returns the policy that has the given digest.
type Policies func(ctx context.Context, digest attest.Digest) (*policy.Policy, error)

// Run executes the query against index. A search by name lists each release once, and a
// search by prefix lists each digest once.
func (q Query) Run(ctx context.Context, index Index, policies Policies) (bus.Found, error) {
	rows, err := q.rows(ctx, index)
	if err != nil {
		return bus.Found{}, err
	}
	found := bus.Found{More: len(rows) >= MaxMatches}
	for _, row := range rows {
		fits := true
		note := ""
		if !row.Policy.IsZero() {
			p, err := policies(ctx, row.Policy)
			if err != nil {
				return bus.Found{}, err
			}
			row.Insecure = p.Insecure
			fits, note = fitsSuite(q.URL, p, row.Suite)
		}
		if note != "" && !slices.Contains(found.Notes, note) {
			found.Notes = append(found.Notes, note)
		}
		// In a search by name, rows with one digest are duplicates only within a release.
		isDuplicate := func(m bus.Match) bool { return m.Digest == row.Digest && (q.Prefix != "" || m.Release == row.Release) }
		// If a row fits and has a note, part of the package URL could not be checked.
		if fits && len(found.Matches) < MaxMatches && !slices.ContainsFunc(found.Matches, isDuplicate) {
			row.Doubtful = note != ""
			found.Matches = append(found.Matches, row.Match)
		}
	}
	return found, nil
}

func (q Query) rows(ctx context.Context, index Index) ([]Row, error) {
	if q.Prefix != "" {
		return index.MatchDigests(ctx, padded(q.Prefix, "0"), padded(q.Prefix, "f"), MaxMatches)
	}
	rows, err := index.MatchName(ctx, q.Name, q.Version, MaxMatches)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(r Row) bool { return !fitsRow(q.URL, r) })
	if q.Version == "" {
		rows = highestVersions(rows)
	}
	return withOpenTries(ctx, index, rows)
}

// padded returns the digest that consists of prefix followed by repetitions of digit.
// prefix must have been validated by [Parse].
func padded(prefix, digit string) (d attest.Digest) {
	_, _ = hex.Decode(d[:], []byte(prefix+strings.Repeat(digit, hex.EncodedLen(len(d))-len(prefix))))
	return d
}

// highestVersions keeps the rows with the highest version of their suite, in Debian's
// version order.
func highestVersions(rows []Row) []Row {
	highest := map[string]string{}
	for _, r := range rows {
		if old, ok := highest[r.Suite]; !ok || packaging.CompareVersions(r.Version, old) > 0 {
			highest[r.Suite] = r.Version
		}
	}
	return slices.DeleteFunc(rows, func(r Row) bool { return r.Version != highest[r.Suite] })
}

// withOpenTries returns rows, preceded by the releases under embargo that try again to
// build an unsigned release in rows. The files of such a later try are still secret, so a
// search by package name cannot find it. It is looked up by source name instead.
func withOpenTries(ctx context.Context, index Index, rows []Row) ([]Row, error) {
	var open []Row
	searched := map[[2]string]bool{}
	for _, r := range rows {
		// Look up each version of a source once, and only for an unsigned release that was
		// found by a package name.
		if r.By != bus.MatchedPackage || r.State == bus.StateSigned || searched[[2]string{r.Source, r.Version}] {
			continue
		}
		searched[[2]string{r.Source, r.Version}] = true
		tries, err := index.MatchName(ctx, r.Source, r.Version, MaxMatches)
		if err != nil {
			return nil, err
		}
		for _, t := range tries {
			follows := func(r Row) bool {
				return SameBuild(t.Match, r.Match) && t.Opened >= r.Opened && r.State != bus.StateSigned
			}
			if !t.Disclosed && slices.ContainsFunc(rows, follows) {
				open = append(open, t)
			}
		}
	}
	return append(open, rows...), nil
}

// SameBuild reports whether two releases are tries to build the same packages.
func SameBuild(a, b bus.Match) bool { return SameSource(a, b) && a.Part == b.Part }

// SameSource reports whether two releases build the same version of a source for the same
// suite and architecture. They may build different packages of that source.
func SameSource(a, b bus.Match) bool {
	return a.Suite == b.Suite && a.Source == b.Source && a.Version == b.Version && a.Architecture == b.Architecture
}

// Distinct removes duplicates from matches, keeping the first of each. Two matches are
// duplicates if they have the same digest and same reports true.
func Distinct(matches []bus.Match, same func(a, b bus.Match) bool) []bus.Match {
	var first []bus.Match
	for _, m := range matches {
		if !slices.ContainsFunc(first, func(f bus.Match) bool { return f.Digest == m.Digest && same(f, m) }) {
			first = append(first, m)
		}
	}
	return first
}

package query

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/release/search"
)

// maxCandidates is the maximum number of matches that the error for an ambiguous name
// lists.
const maxCandidates = 20

// maxOthers is the maximum number of further matches that are mentioned beside the chosen
// one.
const maxOthers = 3

// ParseRelease parses an argument that names a release. It is like [ParseTarget], but also
// accepts the start of a digest, NAME=VERSION and a package URL, unless a file has that
// name. Such a target has no digest until [Target.Resolve] has searched for it on a server.
func ParseRelease(s string) (Target, error) {
	q, err := search.Parse(s)
	_, digestErr := userfile.ParseDigest(s)
	_, statErr := os.Lstat(s)
	switch {
	case digestErr == nil || statErr == nil || errors.Is(statErr, fs.ErrPermission):
		return ParseTarget(s)
	case errors.Is(err, search.ErrNoQuery) && shortID.MatchString(s):
		return Target{}, failure.Usagef("%s is not a file, and an id must have at least %d digits", s, search.MinDigits)
	case errors.Is(err, search.ErrNoQuery):
		return parseFile(s, "name a release id, an artifact's SHA-256, a file, NAME=VERSION or a package URL")
	case err != nil:
		return Target{}, failure.Usagef("%s: %w", s, err)
	}
	return Target{Given: s, query: q}, nil
}

// ParseName is like [ParseRelease], but never treats s as a file.
func ParseName(s string) (Target, error) {
	if digest, err := userfile.ParseDigest(s); err == nil {
		return Target{Given: s, Digest: digest}, nil
	}
	q, err := search.Parse(s)
	if err != nil {
		return Target{}, failure.Usagef("%s: %w", s, err)
	}
	return Target{Given: s, query: q}, nil
}

// ParseReleases is [ParseRelease] for several arguments. It stops at the first error.
func ParseReleases(args []string) ([]Target, error) { return parseEach(args, ParseRelease) }

// Unresolved reports whether the target needs [Target.Resolve].
func (t Target) Unresolved() bool { return t.Digest.IsZero() && t.query != search.Query{} }

// Purpose is the use that a command makes of a release. It determines how certain a match
// must be.
type Purpose int

const (
	// ToShow is for commands that only display a release. Among several requests for the
	// same build it takes the server's first match, and the start of a file's digest
	// resolves to the file's release.
	ToShow Purpose = iota
	// ToWait is for commands that wait for signatures. A file's digest stays a file's
	// digest, because its release may be signed with other bytes. Only releases are
	// searched, and a full digest or a file is not looked up at all.
	ToWait
	// ToChange is for commands that change something, such as a withdrawal. A file's digest
	// stays a file's digest. A name must include a version, a short id must have 12 digits,
	// and only one request may match.
	ToChange
)

// Searcher finds releases, and other items such as indexes and approvals. [bus.Conn] and
// [Dashboard] implement it.
type Searcher interface {
	Search(ctx context.Context, text string) (bus.Found, error)
	Items(ctx context.Context, q bus.ItemsRequest) (bus.Items, error)
}

// Resolve is [Target.Identify] for a command that requires a release. For other items it returns a [*NoReleaseError].
func (t Target) Resolve(ctx context.Context, s Searcher, purpose Purpose, note func(format string, args ...any)) (Target, error) {
	t, err := t.Identify(ctx, s, purpose, note)
	if err != nil {
		return t, err
	}
	return t, t.checkRelease()
}

// checkRelease returns a [*NoReleaseError] if t has resolved to an item other than a
// release, such as an index or an approval.
func (t Target) checkRelease() error {
	if t.Item == nil || t.isRelease {
		return nil
	}
	return &NoReleaseError{t.Given, *t.Item}
}

// Identify resolves t, and returns it with its digest set. It calls note with remarks on
// the match, such as which release was chosen. Except for [ToWait], a file with evidence, a
// signature or an approval resolves to the item that it refers to. Other files and unknown
// digests are returned unchanged.
//
// If nothing matches a name, the error wraps [ErrUnknown]. If the match is ambiguous, the
// error is a usage error that lists the candidates.
func (t Target) Identify(ctx context.Context, s Searcher, purpose Purpose, note func(format string, args ...any)) (Target, error) {
	resolved, err := t.resolve(ctx, s, purpose, false, note)
	if err != nil {
		return t, err
	}
	return resolved[0], nil
}

// ResolveAll is [Target.Resolve] for a command that takes several releases. It stops at the
// first error.
//
// Except for [ToChange], one name may yield both builds of a Debian source: "any" for the
// architecture-specific packages, and "all" for the architecture-independent ones.
func ResolveAll(ctx context.Context, targets []Target, s Searcher, purpose Purpose, note func(format string, args ...any)) ([]Target, error) {
	var all []Target
	for _, t := range targets {
		resolved, err := t.resolve(ctx, s, purpose, purpose != ToChange, note)
		if err == nil {
			err = resolved[0].checkRelease()
		}
		if err != nil {
			return nil, err
		}
		all = append(all, resolved...)
	}
	return all, nil
}

// resolve implements [Target.Identify]. It returns a single target, unless bothBuilds is
// set and t names both builds of a Debian source.
func (t Target) resolve(ctx context.Context, s Searcher, purpose Purpose, bothBuilds bool, note func(format string, args ...any)) ([]Target, error) {
	switch {
	case t.Unresolved():
		return t.search(ctx, s, purpose, bothBuilds, note)
	case purpose == ToWait:
		return []Target{t}, nil
	}
	t, err := t.identify(ctx, s)
	return []Target{t}, err
}

// search is [Target.resolve] for a name or a short id. It looks for other items only if no
// release matches.
func (t Target) search(ctx context.Context, s Searcher, purpose Purpose, bothBuilds bool, note func(format string, args ...any)) ([]Target, error) {
	found, err := s.Search(ctx, t.query.String())
	if err != nil {
		return nil, err
	}
	if len(found.Matches) == 0 && purpose != ToWait {
		switch items, err := Items(ctx, s, t.query.String()); {
		case err != nil:
			return nil, err
		case len(items) > 0:
			t, err = t.chooseItem(items, purpose)
			return []Target{t}, err
		}
	}
	matches, err := t.choose(found, purpose, bothBuilds)
	if err != nil {
		return nil, withNotes(err, found.Notes)
	}
	// Doubtful means that the server could not check a part of the package URL. Its notes
	// say which.
	if matches[0].Doubtful {
		note("%s", words.Plain(strings.Join(found.Notes, "; ")))
	}
	var resolved []Target
	for _, m := range matches {
		if !strings.HasPrefix(m.Digest.String(), t.query.Prefix) {
			return nil, fmt.Errorf("%s: the server answered with another digest, %v", t.Given, m.Digest)
		}
		// Show the match if the command is about to change it, or if it is a file that the
		// rebuilders did not agree on.
		if purpose == ToChange || m.By == bus.MatchedOther {
			note("%s is %s", t.Given, describeMatch(m))
		}
		if len(matches) > 1 {
			t.Build = words.Plain(m.Part)
		}
		resolved = append(resolved, t.withMatch(m, purpose))
	}
	if purpose == ToShow && t.query.Version != "" {
		t.mentionOthers(found.Matches, matches, note)
	}
	return resolved, nil
}

// mentionOthers calls note for the first match of each request in all that is not in
// chosen, up to maxOthers.
func (t Target) mentionOthers(all, chosen []bus.Match, note func(format string, args ...any)) {
	seen := slices.Clone(chosen)
	var others []bus.Match
	for _, m := range all {
		if !slices.ContainsFunc(seen, func(n bus.Match) bool { return n.Request == m.Request }) {
			seen = append(seen, m)
			others = append(others, m)
		}
	}
	for _, m := range others[:min(len(others), maxOthers)] {
		note("%s also matches %s", t.Given, describeMatch(m))
	}
	if len(others) > maxOthers {
		note("%s has further matches; reprosign list --source %s shows them", t.Given, words.Plain(others[maxOthers].Source))
	}
}

// withMatch returns t resolved to m. A matched file resolves to its release if it has one
// and purpose is [ToShow]. Otherwise it resolves to its own digest.
func (t Target) withMatch(m bus.Match, purpose Purpose) Target {
	switch {
	// The match is a withdrawn file without a release. Or it is a file, agreed on or not,
	// and the command does more than show it.
	case m.Release.IsZero(), purpose != ToShow && (m.By == bus.MatchedFile || m.By == bus.MatchedOther):
		t.Digest = m.Digest
	case m.By == bus.MatchedRelease:
		t.Digest = m.Digest
		t.isRelease = true
	case m.By == bus.MatchedRequest:
		t.Digest = m.Release
		t.Request = m.Digest
		t.isRelease = true
	default:
		t.Digest = m.Release
		t.isRelease = true
	}
	return t
}

// Show resolves a target and finds its release, for a command that only shows it.
func (t Target) Show(ctx context.Context, conn *bus.Conn, note func(format string, args ...any)) (*bus.ReleaseStatus, error) {
	t, err := t.Resolve(ctx, conn, ToShow, note)
	if err != nil {
		return nil, err
	}
	status, err := t.Find(ctx, conn)
	if !errors.Is(err, ErrUnknown) {
		return status, err
	}
	// Find knows only the files of decided releases. The search also knows files that
	// rebuilders built but did not agree on. If the search fails too, err is the more
	// useful error.
	byPrefix := Target{Given: t.Given, query: search.Query{Prefix: t.Digest.String()}}
	if other, searchErr := byPrefix.Identify(ctx, conn, ToShow, note); searchErr == nil {
		if err := other.checkRelease(); err != nil {
			return nil, err
		}
		return other.Find(ctx, conn)
	}
	return nil, failure.Advise(err, "a release is found by its files only after it is decided; until then, use the id that submit printed")
}

// choose selects the matches that t means. It returns an error if there are none, if they
// are ambiguous, or if the match is not certain enough for purpose. bothBuilds is as in
// [Target.resolve].
func (t Target) choose(found bus.Found, purpose Purpose, bothBuilds bool) ([]bus.Match, error) {
	// Count the requests for the same build as one match, except for a command that changes
	// something: there, each request is a match of its own.
	same := search.SameBuild
	if purpose == ToChange {
		same = func(a, b bus.Match) bool { return a.Request == b.Request }
	}
	matches := search.Distinct(found.Matches, same)
	q := t.query
	switch {
	// Nothing matches a Debian package URL that names one processor architecture.
	case len(matches) == 0 && q.URL.Type == purl.Deb && !slices.Contains([]string{"", purl.ArchSource, packaging.Independent}, q.URL.Arch):
		return nil, failure.Advise(fmt.Errorf("%s: %w", t.Given, ErrUnknown),
			"arch=%s leaves out packages for all architectures; try it without arch, or see reprosign list", q.URL.Arch)
	case len(matches) == 0:
		return nil, failure.Advise(fmt.Errorf("%s: %w", t.Given, ErrUnknown),
			"until a release is decided, it is found only by its id and by its source; reprosign list shows releases")
	// the builds of one source version; accept them all
	case bothBuilds && len(search.Distinct(matches, search.SameSource)) == 1:
	case len(matches) > 1:
		return nil, ambiguousError(matches, "%s has %d matches", t.Given, len(matches))
	// a single match is enough; the remaining cases apply to ToChange
	case purpose != ToChange:
	case q.Prefix != "" && len(q.Prefix) < search.ShortDigits:
		return nil, ambiguousError(matches, "%s is too short for this command, which requires %d digits", t.Given, search.ShortDigits)
	case q.Prefix == "" && q.Version == "":
		return nil, ambiguousError(matches, "%s has no version, which this command requires", t.Given)
	// The server may have left out matches, or could not check a part of the package URL.
	case found.More || matches[0].Doubtful:
		return nil, ambiguousError(matches, "it is not certain that %s means this release", t.Given)
	}
	return matches, nil
}

func ambiguousError(matches []bus.Match, format string, args ...any) error {
	err := failure.Advise(failure.Usagef(format, args...), "name the release that you mean by its id")
	for _, m := range slices.Backward(matches[:min(len(matches), maxCandidates)]) { // the last advice is printed first
		line := describeMatch(m)
		if m.Opened != 0 { // After submit --again, nothing else tells a person which release is which.
			line += ", opened at " + m.Opened.String()
		}
		err = failure.Advise(err, "%s", line)
	}
	return err
}

func withNotes(err error, notes []string) error {
	for _, note := range notes {
		err = failure.Advise(err, "%s", words.Plain(note))
	}
	return err
}

// describeMatch describes m in one line. It prints a matched digest in full, because
// another digest may have the same prefix.
func describeMatch(m bus.Match) string {
	release := fmt.Sprintf("%s %s %s (%s)", m.Source, m.Version, m.Architecture, m.Suite)
	if m.Part != "" {
		release += ", build " + m.Part
	}
	release += ": " + Verdict(m.State, m.Insecure)
	switch {
	case m.Release.IsZero():
		return fmt.Sprintf("file %v: withdrawn", m.Digest)
	case m.By == bus.MatchedRequest:
		release = fmt.Sprintf("request %v of %s", m.Digest, release)
	case m.By == bus.MatchedFile:
		release = fmt.Sprintf("file %v, %s of %s", m.Digest, artifactname.Short(m.File), release)
	case m.By == bus.MatchedOther:
		release = fmt.Sprintf("file %v, a %s that was not agreed on, of %s", m.Digest, artifactname.Short(m.File), release)
	// The request has no release, so its own digest stands for the release's id.
	case m.Release == m.Request:
		release = fmt.Sprintf("request %s, %s", m.Request.Short(), release)
	case m.By == bus.MatchedRelease:
		release = fmt.Sprintf("release %v, %s", m.Release, release)
	default:
		release = fmt.Sprintf("release %s, %s", m.Release.Short(), release)
	}
	return words.Plain(release)
}

// Verdict returns state, followed by " (insecure)" if insecure is set.
func Verdict(state bus.State, insecure bool) string {
	if insecure {
		return string(state) + " (insecure)"
	}
	return string(state)
}

// Names reports whether the name and version in t match a release with the given source,
// version and file names. They may match the source or any of the files. It returns true
// for a target without a name.
func (t Target) Names(source, version string, files []string) bool {
	q := t.query
	fits := func(name, version string) bool { return name == q.Name && (q.Version == "" || version == q.Version) }
	return q.Name == "" || fits(source, version) || slices.ContainsFunc(files, func(file string) bool {
		if named, ok := artifactname.Package(file, version); ok {
			return fits(named.Name, named.Version)
		}
		return fits(artifactname.Short(file), version)
	})
}

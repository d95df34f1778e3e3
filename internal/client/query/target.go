package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/release/search"
)

var (
	// ErrUnknown means that the coordinator reports no such release. It does not
	// distinguish an artifact that is not decided yet from an artifact that never will be.
	ErrUnknown = errors.New("no such release, or no decided release with this artifact")
	// ErrWithdrawn means that a file is in no decided release, and has been withdrawn.
	ErrWithdrawn = errors.New("will not be signed")
)

// shortID matches 6 to 63 hexadecimal digits, which look like the start of a digest.
var shortID = regexp.MustCompile(`^[0-9a-fA-F]{6,63}$`)

// Target is a command's argument that identifies a release: its id, an artifact's digest,
// the artifact file itself, or search terms such as NAME=VERSION.
type Target struct {
	Given string // the argument as the user typed it
	File  string // the path, if it is a file that can be read again
	// Digest is the SHA-256 of the file. If the user gave a digest, it may be a release id,
	// an artifact's SHA-256 or the digest of a request, since these have the same form.
	Digest attest.Digest
	// Derived is the SHA-256 of the file's derived value: the part that an embedded
	// signature covers, such as an rpm header. Embedding a signature changes Digest but not
	// this value, which the decision also lists. It is zero unless the file seems to have
	// been signed by reprosign attach.
	Derived attest.Digest
	// Request is the digest of the release's request, if the caller has submitted it or a
	// search has matched it.
	Request attest.Digest
	// Build is "any" (architecture-specific packages) or "all" (architecture-independent
	// packages), if one name or one submission stands for both builds of a Debian source.
	Build string
	// Item is the release, index or approval that [Target.Identify] has found among the
	// coordinator's items, or nil. Digest is then the item's file or, if it has none, its
	// id.
	Item *bus.Item

	document  *document    // set if the file is evidence, a signature or a similar reference
	isRelease bool         // Digest is known to be a release id
	query     search.Query // the search terms, if they were given instead of a digest or a file
}

// Submitted returns the target for a release that the caller has requested. request may be zero.
func Submitted(release, request attest.Digest) Target {
	return Target{Given: release.String(), Digest: release, Request: request, isRelease: true}
}

// ParseTarget parses s as a digest if it consists of 64 hexadecimal digits. Otherwise it
// treats s as a path and hashes the file. A file whose name looks like a digest can be
// given as ./NAME.
func ParseTarget(s string) (Target, error) {
	if digest, err := userfile.ParseDigest(s); err == nil {
		return Target{Given: s, Digest: digest}, nil
	}
	return parseFile(s, "name a release id, an artifact's SHA-256 or a file")
}

func parseFile(s, advice string) (Target, error) {
	t, err := FileTarget(s)
	if errors.Is(err, fs.ErrNotExist) && shortID.MatchString(s) {
		err = fmt.Errorf("%s is not a file, and an id must be given in full, with all 64 digits", s)
	}
	if err != nil {
		return Target{}, failure.Advise(failure.New(failure.Usage, err), "%s", advice)
	}
	return t, nil
}

// ParseTargets is [ParseTarget] for several arguments. It stops at the first error.
func ParseTargets(args []string) ([]Target, error) { return parseEach(args, ParseTarget) }

func parseEach(args []string, parse func(string) (Target, error)) ([]Target, error) {
	targets := make([]Target, len(args))
	for i, s := range args {
		var err error
		if targets[i], err = parse(s); err != nil {
			return nil, err
		}
	}
	return targets, nil
}

// MayBeRelease reports whether Digest can be a release id. It cannot if it was computed
// from a file, or belongs to an Item that is not a release.
func (t Target) MayBeRelease() bool {
	_, err := userfile.ParseDigest(t.Given)
	// Without an Item, it may be a release id if the user typed a digest or search terms.
	return t.isRelease || t.Item == nil && (err == nil || t.query != search.Query{})
}

// IsRelease reports whether the digest is known to be a release id.
func (t Target) IsRelease() bool { return t.isRelease }

// Describe calls the function [Describe], and sets the result's Build from t.
func (t Target) Describe(r *bus.ReleaseStatus) *Release {
	d := Describe(r)
	d.Build = t.Build
	return d
}

// Coordinator answers requests for the status of a release. [bus.Conn] implements it.
type Coordinator interface {
	Status(context.Context, bus.StatusRequest) (bus.StatusReply, error)
	Withdrawable(ctx context.Context, about attest.Digest) (*bus.Withdrawable, error)
}

// Find returns the current status of the release. It does not wait. If there is no release, the
// error wraps [ErrUnknown] or [ErrWithdrawn].
func (t Target) Find(ctx context.Context, c Coordinator) (*bus.ReleaseStatus, error) {
	// Try the digest as a release id, as an artifact's SHA-256 and as the digest of a
	// request, in this order. Skip the meanings that are ruled out.
	var queries []bus.StatusRequest
	if t.File == "" {
		queries = append(queries, bus.StatusRequest{Release: t.Digest})
	}
	if !t.isRelease {
		queries = append(queries, bus.StatusRequest{Artifact: t.Digest})
	}
	if !t.isRelease && t.MayBeRelease() {
		queries = append(queries, bus.StatusRequest{Request: t.Digest})
	}
	for _, q := range queries {
		reply, err := c.Status(ctx, q)
		switch {
		case bus.KindOf(err) == bus.KindNotFound: // try the next meaning
		// The coordinator reports a withdrawn file as a conflict.
		case bus.KindOf(err) == bus.KindConflict:
			return nil, failure.Advise(failure.Newf(failure.Refused, "%s %w: %w", t.Given, ErrWithdrawn, err),
				"build another file, or have the admins lift the withdrawal")
		case err != nil:
			return nil, err
		case reply.Release == nil:
			return nil, errors.New("the coordinator answered without a release")
		default:
			return reply.Release, nil
		}
	}
	if !t.Derived.IsZero() {
		return t.findAttached(ctx, c)
	}
	return nil, fmt.Errorf("%s: %w", t.Given, ErrUnknown)
}

// FileTarget returns the target for a file or a pipe, which it hashes.
func FileTarget(path string) (Target, error) {
	f, err := userfile.Open(path)
	if err != nil {
		return Target{}, err
	}
	defer f.Close()
	t := Target{Given: path}
	if !userfile.IsPiped(path) {
		t.File = path
	}
	if t.Digest, _, err = osfile.ReadDigest(f); err != nil {
		return Target{}, fmt.Errorf("hashing %s: %w", path, err)
	}
	// An error only means that the file is of no kind that can have an embedded signature,
	// or cannot be read as one.
	if file, unfit := derive.ReadSigned(f); unfit == nil && file.LooksAttached() {
		t.Derived, _, err = osfile.ReadDigest(file.Value())
		return t, err
	}
	t.document, err = readDocument(f)
	return t, err
}

// Withdrawable returns decided releases that contain the target, up to [bus.MaxHolders],
// and the withdrawals that cover it. If the target has an attached signature and no release
// contains its exact bytes, the releases are looked up by its derived value, and the
// withdrawals of both digests are returned.
func (t Target) Withdrawable(ctx context.Context, c Coordinator) (*bus.Withdrawable, error) {
	exact, err := c.Withdrawable(ctx, t.Digest)
	if err != nil || t.Derived.IsZero() || len(exact.Holders) > 0 {
		return exact, err
	}
	byDerived, err := c.Withdrawable(ctx, t.Derived)
	if err != nil {
		return nil, err
	}
	byDerived.Withdrawals = append(byDerived.Withdrawals, exact.Withdrawals...)
	return byDerived, nil
}

// findAttached returns the release of a file with an attached signature. Among the releases
// that [Coordinator.Withdrawable] lists for t.Derived, it takes the last decided one that
// has an artifact with the file's name, or else the last decided one. A status request
// cannot be used, because it finds files only as they were built.
func (t Target) findAttached(ctx context.Context, c Coordinator) (*bus.ReleaseStatus, error) {
	if t.File == "" { // a pipe cannot be read again for comparison with the evidence
		return nil, fmt.Errorf("%s has an attached signature; name the file itself, not a pipe", t.Given)
	}
	found, err := c.Withdrawable(ctx, t.Derived)
	if err != nil {
		return nil, err
	}
	var newest *bus.ReleaseStatus
	for _, h := range slices.Backward(found.Holders) {
		s, err := Submitted(h.Release, attest.Digest{}).Find(ctx, c)
		if err != nil || slices.ContainsFunc(s.Artifacts, func(a bus.ArtifactStatus) bool { return artifactname.Short(a.Name) == filepath.Base(t.File) }) {
			return s, err
		}
		newest = cmp.Or(newest, s)
	}
	if newest == nil {
		return nil, fmt.Errorf("%s: %w", t.Given, ErrUnknown)
	}
	return newest, nil
}

package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/bus"
)

// Bounds of what rebuilders bring to explain why builds differ.
const (
	// MaxReleaseFiles bounds the files of one release together, in bytes: room for some of the
	// largest artifacts, or for all that differ in a usual package.
	MaxReleaseFiles = 1 << 30
	// MaxBuildFiles bounds the files of all releases together, in bytes. The oldest are removed.
	// Every backup of the database contains them.
	MaxBuildFiles = 8 << 30

	// maxPairs bounds the comparisons of one release. Files of one build usually differ for the
	// same reason, and nobody reads more.
	maxPairs = 32
	// comparisonLease is how long one rebuilder may work on a comparison before another one is
	// asked. It is longer than the settings of an agent allow for it.
	comparisonLease = 2 * time.Hour
)

// Explanation lists the files that explain why the builds of a release differ or fail.
type Explanation struct {
	Release attest.Digest
	// Statements is how many of them there were when the list was made.
	Statements int64
	Logs       []WantedFile // also .buildinfo files, and the outputs that contradict a secret claim
	Pairs      []WantedPair
	// Packages is the text with the packages of the build environment; nil if there is none.
	Packages []byte
}

// WantedFile is a file that any of some rebuilders can bring.
type WantedFile struct {
	bus.BuildFile

	Builders []string
}

// WantedPair is two versions of an artifact that are to be compared.
type WantedPair struct{ First, Second WantedFile }

// ExplainStore is the memory of what explains why builds differ. It is part of a [Store].
// Nothing is asked for or accepted before the embargo of a release is over.
type ExplainStore interface {
	// Unexplained returns each given release whose builds differ or failed, and that has more
	// statements than at the last call of WantFiles. The results do not contain the lists of files.
	Unexplained(ctx context.Context, releases []attest.Digest) ([]Explanation, error)
	// WantFiles notes which files are wanted. What does not fit into the rest of perRelease bytes
	// is left out. If all releases then have more than total bytes, the oldest files are removed.
	WantFiles(ctx context.Context, x Explanation, perRelease, total int64) error
	// WantedFrom returns the files of some releases that a rebuilder is to bring. Nobody else is
	// asked for them within the next hour.
	WantedFrom(ctx context.Context, rebuilder string, releases []attest.Digest) ([]bus.BuildFile, error)
	// AllWantedFrom is WantedFrom for an agent that also uploads published files and .buildinfo files.
	AllWantedFrom(ctx context.Context, rebuilder string, releases []attest.Digest) ([]bus.BuildFile, error)
	// NoteMissingFile stores why a rebuilder cannot upload a file that it was asked for, else it
	// returns ErrNotFound. Other rebuilders are asked at once, this one after a growing pause.
	NoteMissingFile(ctx context.Context, rebuilder string, m bus.MissingFile) error
	// StoreBuildPiece keeps a piece of a file that this rebuilder was asked for, else it returns
	// ErrNotFound. When all pieces are there, it compares the file with its digest. If it is
	// wrong, the pieces go.
	StoreBuildPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) (wrong bool, err error)
	// ClaimComparison leases a comparison whose files are there; ErrNotFound if there is none.
	ClaimComparison(ctx context.Context, rebuilder string, lease time.Duration) (*bus.Comparison, error)
	// FinishComparison notes how a comparison ended, and that its text is wanted from the
	// rebuilder. ErrFenced if it was handed to another one since.
	FinishComparison(ctx context.Context, rebuilder string, r bus.ComparisonResult) error
	// NoteWork stores what an agent builds now, in place of what it said before.
	NoteWork(ctx context.Context, rebuilder string, w bus.Working) error
}

var errNotWanted = bus.Errorf(bus.KindDenied, "this file was not requested from this rebuilder, or is no longer needed")

// WantedFiles tells a rebuilder which files would explain why its builds differ. None of them
// has a part in any decision.
func (c api) WantedFiles(ctx context.Context, rebuilder string, releases []attest.Digest, allKinds bool) ([]bus.BuildFile, *bus.Error) {
	wanted, err := c.wantedFrom(ctx, rebuilder, releases, allKinds)
	return wanted, c.rebuilderBusError(ctx, rebuilder, "listing files to upload", err)
}

// UploadBuildPiece takes a piece of a file that this rebuilder was asked for.
func (c api) UploadBuildPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) *bus.Error {
	return c.rebuilderBusError(ctx, rebuilder, "upload", c.storeBuildPiece(ctx, rebuilder, p))
}

// ReportMissingFile notes why a file that this rebuilder was asked for does not come.
func (c api) ReportMissingFile(ctx context.Context, rebuilder string, m bus.MissingFile) *bus.Error {
	err := c.store.NoteMissingFile(ctx, rebuilder, m)
	if errors.Is(err, ErrNotFound) {
		err = errNotWanted
	}
	return c.rebuilderBusError(ctx, rebuilder, "reporting a missing file", err)
}

// ClaimComparison hands out a comparison, if there is one to make.
func (c api) ClaimComparison(ctx context.Context, rebuilder string) (*bus.Comparison, *bus.Error) {
	comparison, err := c.store.ClaimComparison(ctx, rebuilder, comparisonLease)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return comparison, c.rebuilderBusError(ctx, rebuilder, "claiming a comparison", err)
}

// FinishComparison notes how a comparison ended.
func (c api) FinishComparison(ctx context.Context, rebuilder string, r bus.ComparisonResult) *bus.Error {
	err := c.store.FinishComparison(ctx, rebuilder, r)
	if errors.Is(err, ErrFenced) {
		err = bus.Errorf(bus.KindConflict, "the comparison was reassigned to another rebuilder")
	}
	return c.rebuilderBusError(ctx, rebuilder, "finishing a comparison", err)
}

// rebuilderBusError is [toBusError] for a rebuilder's request, whose refusal is logged.
func (c api) rebuilderBusError(ctx context.Context, rebuilder, request string, err error) *bus.Error {
	if err != nil {
		c.log.WarnContext(ctx, "request of a rebuilder refused", slog.String("rebuilder", rebuilder), slog.String("request", request), slog.Any("reason", err))
	}
	return toBusError(err)
}

func (c *Coordinator) storeBuildPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) error {
	store := c.store.StoreBuildPiece
	if p.File.Kind == bus.FileArtifact {
		store = c.deliveries.storePiece
	}
	wrong, err := store(ctx, rebuilder, p)
	if errors.Is(err, ErrNotFound) {
		return errNotWanted
	}
	if wrong {
		return fmt.Errorf("%s %s of release %s: %w", p.File.Kind, p.File.Name, p.File.Release.Short(), errWrongPieces)
	}
	return err
}

func (c *Coordinator) wantedFrom(ctx context.Context, rebuilder string, releases []attest.Digest, allKinds bool) ([]bus.BuildFile, error) {
	unexplained, err := c.store.Unexplained(ctx, releases)
	if err != nil {
		return nil, err
	}
	for _, x := range unexplained {
		if err := x.listFiles(ctx, c.reader); err != nil {
			return nil, fmt.Errorf("listing the build logs and differing files of release %s: %w", x.Release.Short(), err)
		}
		if err := c.wantRebuilt(ctx, &x); err != nil {
			return nil, fmt.Errorf("listing the files that contradict the claim of release %s: %w", x.Release.Short(), err)
		}
		if x.Packages, err = c.packagesOf(ctx, x.Release); err != nil {
			return nil, fmt.Errorf("reading the build environment of release %s: %w", x.Release.Short(), err)
		}
		if err := c.store.WantFiles(ctx, x, MaxReleaseFiles, MaxBuildFiles); err != nil {
			return nil, err
		}
	}
	if allKinds {
		return c.store.AllWantedFrom(ctx, rebuilder, releases)
	}
	return c.store.WantedFrom(ctx, rebuilder, releases)
}

// packagesOf returns the packages of a release's build environment, one a line. The list itself
// is removed after the suite's keep_packages, so the explanation gets a copy. The text is nil if
// the list is gone or invalid, or the release has none.
func (c *Coordinator) packagesOf(ctx context.Context, id attest.Digest) ([]byte, error) {
	release, err := c.store.Release(ctx, id)
	if err != nil {
		return nil, err
	}
	request, err := attest.ParseRequest(release.Body.Payload)
	if err != nil {
		return nil, err
	}
	sources := request.Recipe.Sources
	i := slices.IndexFunc(sources, func(s attest.Source) bool { return s.Name == buildenv.SourceName && s.Size <= buildenv.MaxList })
	if i < 0 {
		return nil, nil
	}
	var data, text []byte
	file := bus.RepositoryFile{SHA256: sources[i].SHA256, Size: sources[i].Size}
	for number := range file.Pieces() {
		piece, err := c.store.Piece(ctx, bus.PieceOf{File: file, Number: number})
		if errors.Is(err, ErrNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		data = append(data, piece...)
	}
	if list, err := buildenv.Parse(data); err == nil {
		for _, p := range list.Packages {
			x := list.Indexes[p.Index]
			text = fmt.Appendln(text, p, strings.TrimSuffix(x.Archive+"@"+x.Snapshot, "@"))
		}
	}
	return text, nil
}

// listFiles fills in the files: the logs of failed builds; if builds differ, all logs and .buildinfo files;
// and of each artifact that differs, every version, to be compared with the first one.
func (x *Explanation) listFiles(ctx context.Context, r BuildReader) error {
	builds, err := r.Builds(ctx, x.Release)
	if err != nil {
		return err
	}
	sets, err := r.Sets(ctx, x.Release)
	if err != nil {
		return err
	}
	published, err := r.Published(ctx, x.Release)
	if err != nil {
		return err
	}
	differing, _ := differingFiles(builds, sets, published)
	differ := len(differing) > 0 || anyDiffers(builds)
	for _, b := range builds {
		if !b.Rebuild.Log.IsZero() && (differ || b.Rebuild.Outcome != attest.Built) {
			x.Logs = append(x.Logs, WantedFile{x.file(bus.FileLog, b.Rebuilder, bus.RepositoryFile{SHA256: b.Rebuild.Log}), []string{b.Rebuilder}})
		}
		if differ && slices.ContainsFunc(sets[b.Rebuild.Set], hasBuildInfo) {
			x.Logs = append(x.Logs, WantedFile{x.file(bus.FileBuildInfo, b.Rebuilder, bus.RepositoryFile{}), []string{b.Rebuilder}})
		}
	}
	for _, f := range differing {
		versions := slices.DeleteFunc(slices.Clone(f.Versions), badSize)
		for i := 1; i < len(versions) && len(x.Pairs) < maxPairs; i++ {
			x.Pairs = append(x.Pairs, WantedPair{x.version(f, versions[0]), x.version(f, versions[i])})
		}
	}
	return nil
}

func hasBuildInfo(a attest.Artifact) bool {
	return a.Kind == packaging.Deb || a.Kind == packaging.Pacman
}

// badSize reports whether a version cannot be uploaded for a comparison.
func badSize(v bus.FileVersion) bool { return v.Size < 1 || v.Size > bus.MaxOutput }

func (x *Explanation) file(kind, name string, f bus.RepositoryFile) bus.BuildFile {
	return bus.BuildFile{Release: x.Release, Kind: kind, Name: name, File: f}
}

// version returns who can upload a version of a file. One that was only published is downloaded by
// a rebuilder that built another: its agent has the request, and knows the archives.
func (x *Explanation) version(f bus.DifferingFile, v bus.FileVersion) WantedFile {
	file := bus.RepositoryFile{SHA256: v.SHA256, Size: v.Size}
	if len(v.Rebuilders) > 0 {
		return WantedFile{x.file(bus.FileOutput, f.Name, file), v.Rebuilders}
	}
	wanted := WantedFile{BuildFile: x.file(bus.FilePublished, f.Name, file)}
	for _, built := range f.Versions {
		wanted.Builders = append(wanted.Builders, built.Rebuilders...)
	}
	return wanted
}

// withDifferences adds to an answer about a release why its builds differ, if it was asked
// for and may be known.
func (c *Coordinator) withDifferences(ctx context.Context, reply bus.StatusReply, v *View, q bus.StatusRequest) bus.StatusReply {
	if !q.Differences || !v.Disclosed || reply.Error != nil {
		return reply
	}
	var err error
	if reply.Differences, err = DifferencesOf(ctx, c.reader, v.Release); err != nil {
		c.log.WarnContext(ctx, "reading the differences between builds failed", slog.Any("release", v.Release), slog.Any("reason", err))
		return bus.StatusReply{Error: toBusError(err)}
	}
	if !q.Details {
		reply.Differences.RemoveDetails()
	}
	reply.CauseCode = reply.Differences.CauseCode
	return reply
}

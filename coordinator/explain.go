package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// Limits on the files that rebuilders upload to explain why builds differ.
const (
	// MaxReleaseFiles limits the total size of these files for one release, in bytes, but
	// the texts of comparisons are stored even beyond it. It allows a few of the largest
	// artifacts, or all differing files of a typical package.
	MaxReleaseFiles = 1 << 30
	// MaxBuildFiles bounds the files of all releases together, in bytes. The oldest are removed.
	// Every backup of the database contains them.
	MaxBuildFiles = 8 << 30

	// maxPairs bounds the comparisons of one release. Files of one build usually differ for the
	// same reason, and nobody reads more.
	maxPairs = 32
	// comparisonLease is how long a rebuilder may work on a comparison, a run of diffoscope
	// on two versions of a file, before it is offered to another rebuilder. It exceeds the
	// longest timeout that a rebuilder's settings allow.
	comparisonLease = 2 * time.Hour
)

// Explanation lists the files that explain why the builds of a release differ or fail. The
// coordinator requests them from the rebuilders once the release's embargo, the time during
// which its digests are secret, is over.
type Explanation struct {
	Release attest.Digest
	// Statements is the number of rebuild statements that the release had when the list was
	// made.
	Statements int64
	// Logs lists the files that are not compared here: build logs, .buildinfo files, and
	// rebuilt files that differ from the publisher's own secret build (its claim).
	Logs  []WantedFile
	Pairs []WantedPair
	// Packages lists the packages of the build environment as text. It is nil if there is
	// no such list.
	Packages []byte
}

// WantedFile is a file to request from one of the rebuilders in Builders.
type WantedFile struct {
	bus.BuildFile

	Builders []string
}

// WantedPair is two versions of an artifact that are to be compared. Versions are files
// with the same name but different content.
type WantedPair struct{ First, Second WantedFile }

var errNotWanted = bus.Errorf(bus.KindDenied, "this file was not requested from this rebuilder, or is no longer needed")

// WantedFiles returns the files that rebuilder should upload to explain why the builds of
// releases differ. These files affect no decision.
func (c api) WantedFiles(ctx context.Context, rebuilder string, releases []attest.Digest) ([]bus.BuildFile, *bus.Error) {
	wanted, err := c.wantedFrom(ctx, rebuilder, releases)
	return wanted, c.rebuilderBusError(ctx, rebuilder, "listing files to upload", err)
}

// UploadBuildPiece stores a piece of a file that was requested from rebuilder.
func (c api) UploadBuildPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) *bus.Error {
	return c.rebuilderBusError(ctx, rebuilder, "upload", c.storeBuildPiece(ctx, rebuilder, p))
}

// ReportMissingFile records why rebuilder cannot upload a file that was requested from it.
func (c api) ReportMissingFile(ctx context.Context, rebuilder string, m bus.MissingFile) *bus.Error {
	err := c.store.NoteMissingFile(ctx, rebuilder, m)
	if errors.Is(err, ErrNotFound) {
		err = errNotWanted
	}
	return c.rebuilderBusError(ctx, rebuilder, "reporting a missing file", err)
}

// ClaimComparison leases a comparison to rebuilder. It returns nil if none is waiting.
func (c api) ClaimComparison(ctx context.Context, rebuilder string) (*bus.Comparison, *bus.Error) {
	comparison, err := c.store.ClaimComparison(ctx, rebuilder, comparisonLease)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return comparison, c.rebuilderBusError(ctx, rebuilder, "claiming a comparison", err)
}

// FinishComparison records the outcome of a comparison.
func (c api) FinishComparison(ctx context.Context, rebuilder string, r bus.ComparisonResult) *bus.Error {
	err := c.store.FinishComparison(ctx, rebuilder, r)
	if errors.Is(err, ErrFenced) {
		err = bus.Errorf(bus.KindConflict, "the comparison was reassigned to another rebuilder")
	}
	return c.rebuilderBusError(ctx, rebuilder, "finishing a comparison", err)
}

// rebuilderBusError logs err, if it is not nil, as the failure of a rebuilder's request,
// and converts it with [toBusError].
func (c api) rebuilderBusError(ctx context.Context, rebuilder, request string, err error) *bus.Error {
	if err != nil {
		c.log.WarnContext(ctx, "request of a rebuilder refused", slog.String("rebuilder", rebuilder), slog.String("request", request), slog.Any("reason", err))
	}
	return toBusError(err)
}

func (c *Coordinator) storeBuildPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) error {
	store := c.store.StoreBuildPiece
	// An artifact that is uploaded for delivery to its publisher uses the same message, but
	// is stored separately.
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

// wantedFrom updates the lists of wanted files for those of releases that have new
// statements, and then returns the files that rebuilder should upload.
func (c *Coordinator) wantedFrom(ctx context.Context, rebuilder string, releases []attest.Digest) ([]bus.BuildFile, error) {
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
	return c.store.WantedFrom(ctx, rebuilder, releases)
}

// packagesOf returns the packages of a release's build environment as text, one per line.
// The uploaded list is deleted after the time that the suite's setting keep_packages gives,
// so the explanation needs this copy. The text is nil if the list is deleted, too large or
// invalid, or if the release has none.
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

// listFiles fills in x.Logs and x.Pairs. It adds the logs of failed builds and, if builds
// differ, all logs and .buildinfo files. For each differing artifact, it pairs the first
// version that can be uploaded with each other such version, up to maxPairs in total.
func (x *Explanation) listFiles(ctx context.Context, r Reader) error {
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
		// A log is wanted if the statement names one, and builds differ or this build
		// failed.
		if !b.Rebuild.Log.IsZero() && (differ || b.Rebuild.Outcome != attest.Built) {
			x.Logs = append(x.Logs, WantedFile{x.file(bus.FileLog, b.Rebuilder, bus.RepositoryFile{SHA256: b.Rebuild.Log}), []string{b.Rebuilder}})
		}
		if differ && slices.ContainsFunc(sets[b.Rebuild.Set], hasBuildInfo) {
			x.Logs = append(x.Logs, WantedFile{x.file(bus.FileBuildInfo, b.Rebuilder, bus.RepositoryFile{}), []string{b.Rebuilder}})
		}
	}
	for _, f := range differing {
		versions := slices.DeleteFunc(slices.Clone(f.Versions), hasBadSize)
		for i := 1; i < len(versions) && len(x.Pairs) < maxPairs; i++ {
			x.Pairs = append(x.Pairs, WantedPair{x.wantedVersion(f, versions[0]), x.wantedVersion(f, versions[i])})
		}
	}
	return nil
}

// hasBuildInfo reports whether the build of a also writes a .buildinfo file or its
// equivalent.
func hasBuildInfo(a attest.Artifact) bool {
	return a.Kind == packaging.Deb || a.Kind == packaging.Pacman
}

// hasBadSize reports whether a version is empty or too large, and so cannot be uploaded for
// a comparison.
func hasBadSize(v bus.FileVersion) bool { return v.Size < 1 || v.Size > bus.MaxOutput }

func (x *Explanation) file(kind, name string, f bus.RepositoryFile) bus.BuildFile {
	return bus.BuildFile{Release: x.Release, Kind: kind, Name: name, File: f}
}

// wantedVersion returns the WantedFile for version v of f. If v was published but not built
// by any rebuilder, it is requested from the rebuilders that built another version. They
// can download it, because they have the request and know the archives.
func (x *Explanation) wantedVersion(f bus.DifferingFile, v bus.FileVersion) WantedFile {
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

// withDifferences adds the differences between the builds of v to reply, if q requests them
// and the embargo is over.
func (c *Coordinator) withDifferences(ctx context.Context, reply bus.StatusReply, v *View, q bus.StatusRequest) bus.StatusReply {
	if !q.Differences || !v.Disclosed || reply.Error != nil {
		return reply
	}
	var err error
	if reply.Differences, err = DifferencesOf(ctx, c.reader, v.Release); err != nil {
		c.log.WarnContext(ctx, "reading the differences between builds failed", slog.Any("release", v.Release), slog.Any("reason", err))
		return bus.StatusReply{Error: toBusError(err)}
	}
	reply.CauseCode = reply.Differences.CauseCode
	return reply
}

// A publisher can submit a claim, the digests of its own build, without uploading the
// files. If the rebuilders build something else, only the publisher has its version. So the
// coordinators get the rebuilt file from a rebuilder, and the publisher downloads it and
// compares the two.

// RebuiltFiles returns the rebuilt files of release id that contradict the publisher's
// claim, if the release is in the state [bus.StateConflict]. Only the release's publisher may call
// it.
func (c api) RebuiltFiles(ctx context.Context, publisher string, id attest.Digest) ([]bus.RebuiltFile, *bus.Error) {
	files, err := c.rebuiltFiles(ctx, publisher, id)
	return files, toBusError(err)
}

// DownloadRebuilt returns a piece of a stored file that RebuiltFiles lists.
func (c api) DownloadRebuilt(ctx context.Context, publisher string, id attest.Digest, p bus.PieceOf) ([]byte, *bus.Error) {
	files, err := c.rebuiltFiles(ctx, publisher, id)
	if err != nil {
		return nil, toBusError(err)
	}
	// The store looks up a piece by its digest alone, across all releases, so the file must
	// be checked against this release here.
	if !slices.ContainsFunc(files, func(f bus.RebuiltFile) bool { return f.File == p.File && f.Stored }) {
		return nil, bus.Errorf(bus.KindNotFound, "no rebuilt file %s of release %s is stored", p.File.SHA256.Short(), id.Short())
	}
	return c.DownloadPiece(ctx, p)
}

func (c *Coordinator) rebuiltFiles(ctx context.Context, publisher string, id attest.Digest) ([]bus.RebuiltFile, error) {
	release, request, err := c.releaseWithRequest(ctx, id)
	if err != nil {
		return nil, err
	}
	if request.Publisher != publisher {
		return nil, bus.Errorf(bus.KindDenied, "only the publisher of a release gets its unsigned files")
	}
	if release.State != bus.StateConflict {
		return nil, nil
	}
	differing, err := c.contradictingClaim(ctx, id, request)
	if err != nil {
		return nil, err
	}
	explained, err := c.reader.Explained(ctx, id)
	if err != nil {
		return nil, err
	}
	var files []bus.RebuiltFile
	for _, f := range differing {
		v := f.Versions[0]
		upload := explained.version(f.Name, v.SHA256)
		files = append(files, bus.RebuiltFile{
			Name: f.Name, File: bus.RepositoryFile{SHA256: v.SHA256, Size: v.Size}, Stored: upload.Stored, Pending: explained.expects(upload),
		})
	}
	return files, nil
}

// expects reports whether a rebuilder will probably upload f soon. It stops expecting an
// upload once nothing has happened for requestWait or, if the upload is assigned to a
// rebuilder, for uploadWait.
func (x Explained) expects(f BuildFileView) bool {
	switch {
	// No rebuilder has asked yet what to upload. x.Ended is the time since the release
	// ended.
	case !x.Listed:
		return x.Ended < requestWait
	// A zero digest means that the file was not requested.
	case f.SHA256.IsZero(), f.Stored, f.Dropped:
		return false
	case f.Requested:
		return f.Idle < uploadWait
	}
	// The file is wanted, but is not assigned to a rebuilder.
	return f.Problem == "" && f.Idle < requestWait
}

// wantRebuilt adds to x.Logs up to maxPairs of the rebuilt files that contradict a secret
// claim, so that a rebuilder uploads them. Despite its name, x.Logs lists all wanted
// files that are not compared here. If the publisher has declared its claim public,
// wantRebuilt does nothing, because [Explanation.listFiles] pairs those files for
// comparison.
func (c *Coordinator) wantRebuilt(ctx context.Context, x *Explanation) error {
	_, request, err := c.releaseWithRequest(ctx, x.Release)
	if err != nil || request.ClaimPublic {
		return err
	}
	differing, err := c.contradictingClaim(ctx, x.Release, request)
	for _, f := range differing[:min(len(differing), maxPairs)] {
		if !hasBadSize(f.Versions[0]) {
			x.Logs = append(x.Logs, x.wantedVersion(f, f.Versions[0]))
		}
	}
	return err
}

// contradictingClaim returns the claimed files for which the rebuilders built only other
// versions. The first version of each is a rebuilt one. It reads the builds through the
// public reader, so it returns nothing while the release's digests are still secret.
func (c *Coordinator) contradictingClaim(ctx context.Context, id attest.Digest, request attest.Request) ([]bus.DifferingFile, error) {
	if request.Claim.IsZero() {
		return nil, nil
	}
	claim, err := c.store.EarlierClaim(ctx, request)
	if errors.Is(err, ErrNotFound) { // a missing claim must not keep rebuilders from uploading other files
		return nil, nil
	}
	if err != nil || claim.Files == nil {
		return nil, err
	}
	builds, err := c.reader.Builds(ctx, id)
	if err != nil {
		return nil, err
	}
	sets, err := c.reader.Sets(ctx, id)
	if err != nil {
		return nil, err
	}
	// renameClaimed matches a claimed file whose name nobody built to its likely
	// counterpart. differingFiles sorts a version that nobody built last.
	differing, _ := differingFiles(builds, sets, renameClaimed(*claim.Files, sets))
	onlyClaimed := func(v bus.FileVersion) bool { return len(v.Rebuilders) == 0 }
	// Keep a file if some rebuilder built it, and no rebuilder built the claimed version.
	return slices.DeleteFunc(differing, func(f bus.DifferingFile) bool {
		return onlyClaimed(f.Versions[0]) || !slices.ContainsFunc(f.Versions, onlyClaimed)
	}), nil
}

func (c *Coordinator) releaseWithRequest(ctx context.Context, id attest.Digest) (*Release, attest.Request, error) {
	release, err := c.store.Release(ctx, id)
	if err != nil {
		return nil, attest.Request{}, err
	}
	request, err := attest.ParseRequest(release.Body.Payload)
	return release, request, err
}

// renameClaimed matches the publisher's claim (the names and digests of its own build) to
// the rebuilders' sets of files, in case the names differ. It returns a copy of claimed. If
// no rebuilder built a file with a claimed name, the copy uses the name of the likely
// counterpart in sets, if there is one, so that the publisher can download the counterpart
// and compare it. At most maxPairs files are considered.
//
// A renamed file has no digest, so that it counts as different from the built file even if
// their content is the same.
func renameClaimed(claimed attest.Artifacts, sets map[attest.Digest]attest.Artifacts) attest.Artifacts {
	builtUnclaimed := map[string]bool{}
	for _, set := range sets {
		for _, a := range set.Files() {
			builtUnclaimed[a.Name] = true
		}
	}
	var unbuilt []int
	for i, a := range claimed {
		if !builtUnclaimed[a.Name] {
			unbuilt = append(unbuilt, i)
		}
		delete(builtUnclaimed, a.Name)
	}
	names := slices.Sorted(maps.Keys(builtUnclaimed))
	// Compare the plain file names, without a prefix such as "hello@1.2@amd64@" that makes
	// a name unique in the log.
	var shortNames []string
	for _, name := range names {
		shortNames = append(shortNames, artifactname.Short(name))
	}
	renamed := slices.Clone(claimed)
	for _, i := range unbuilt[:min(len(unbuilt), maxPairs)] {
		at := builddiff.Counterpart(artifactname.Short(claimed[i].Name), nil, shortNames)
		if at >= 0 {
			renamed[i] = attest.Artifact{Name: names[at]}
		}
	}
	return renamed
}

package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// Comparison describes how a file that the publisher built locally differs from the
// rebuilders' file. It explains why the rebuilders contradict the publisher's claim, the
// digests of its own build.
type Comparison struct {
	Path string
	// OtherName is the name of the rebuilders' file, if it is not the local file's name.
	OtherName string
	// Difference is nil if only the name differs, or if Err explains why the contents could
	// not be compared.
	Difference *builddiff.Difference
	Err        error
}

// Lines describes the comparison as [builddiff.Describe] does.
func (c Comparison) Lines() (lines []string) {
	if c.OtherName != "" {
		lines = []string{builddiff.NameDiffers(c.OtherName)}
	}
	return append(lines, builddiff.Describe(c.Difference, c.Err)...)
}

// SignedOtherwiseError reports that a commit is already signed, with files that differ from
// the claimed files.
type SignedOtherwiseError struct {
	Release    *query.Release
	difference error
}

// Error implements error.
func (e *SignedOtherwiseError) Error() string {
	return fmt.Sprintf("this commit is signed already, as release %v, and %v", e.Release.Release, e.difference)
}

// CompareClaim compares the local files at paths, which are part of a claim, with the
// rebuilders' files of release. The release is signed, or is in conflict with the claim.
// The result omits the files that are equal or have no counterpart. In a conflict, a
// counterpart must have the same name.
func (c *Client) CompareClaim(ctx context.Context, release *query.Release, paths []string) ([]Comparison, error) {
	return c.compareClaim(ctx, release, paths, false)
}

// CompareWholeClaim is like [Client.CompareClaim], but paths must be all files of the
// claim. It can then tell that a rebuilt file is missing from the claim, so in a conflict
// it also pairs files whose names differ.
func (c *Client) CompareWholeClaim(ctx context.Context, release *query.Release, paths []string) ([]Comparison, error) {
	return c.compareClaim(ctx, release, paths, true)
}

// compareClaim implements [Client.CompareClaim] and [Client.CompareWholeClaim]. If a
// rebuilt file has no local counterpart, it returns the comparisons together with an error.
func (c *Client) compareClaim(ctx context.Context, release *query.Release, paths []string, isWholeClaim bool) (comparisons []Comparison, err error) {
	defer c.Progress.Idle()
	var rebuilt []bus.RebuiltFile
	if release.State == bus.StateConflict {
		rebuilt, err = c.awaitRebuilt(ctx, release)
		if err != nil {
			return nil, err
		}
	}
	// With only part of the claim, a rebuilt file of another name may belong to the rest of
	// the claim, so it is left out.
	if !isWholeClaim {
		rebuilt = slices.DeleteFunc(rebuilt, func(f bus.RebuiltFile) bool { return indexByName(paths, artifactname.Short(f.Name)) < 0 })
	}
	counterparts, unpaired := pairRebuilt(rebuilt, paths)
	for _, path := range paths {
		digest, err := userfile.Digest(path)
		if err != nil {
			return comparisons, err
		}
		comparison := Comparison{Path: path}
		// A signed release lists its files itself. For a release in conflict, the
		// counterpart is one of the rebuilt files.
		if signed := signedCounterpart(release, path, paths); signed != nil {
			comparison.OtherName = differingName(path, signed.Name)
			if signed.SHA256 != digest {
				comparison.Difference, comparison.Err = c.CompareWithSigned(ctx, release.Release, *signed, path)
			}
		} else if f, found := counterparts[path]; found {
			comparison.OtherName = differingName(path, artifactname.Short(f.Name))
			if f.File.SHA256 != digest {
				comparison.Difference, comparison.Err = c.compareWithRebuilt(ctx, release.Release, f, path)
			}
		}
		if comparison.OtherName != "" || comparison.Difference != nil || comparison.Err != nil {
			comparisons = append(comparisons, comparison)
		}
	}
	if len(unpaired) > 0 {
		return comparisons, fmt.Errorf("the rebuilders built %q, and none of your files has that name", unpaired[0])
	}
	return comparisons, nil
}

// differingName returns built, the name of a rebuilders' file, if it differs from the name
// of the local file at path, and "" otherwise. The names also match if the local file
// merely has the name under which apt saves the package; see [verify.ArchiveName].
func differingName(path, built string) string {
	if name := filepath.Base(path); built == name || built == verify.ArchiveName(name) {
		return ""
	}
	return built
}

// indexByName returns the index of the local file that has a built file's name, or -1.
func indexByName(paths []string, built string) int {
	return slices.IndexFunc(paths, func(path string) bool { return differingName(path, built) == "" })
}

// pairRebuilt pairs each rebuilt file with the local file that it contradicts. It returns
// the pairs by local path, and the names of the rebuilt files without a counterpart. It
// starts from the rebuilt files, because the coordinators list only the files that
// contradict the claim.
func pairRebuilt(rebuilt []bus.RebuiltFile, paths []string) (byPath map[string]bus.RebuiltFile, unpaired []string) {
	var names []string
	for _, f := range rebuilt {
		names = append(names, artifactname.Short(f.Name))
	}
	byPath = map[string]bus.RebuiltFile{}
	for i, name := range names {
		at := indexByName(paths, name)
		if at >= 0 {
			byPath[paths[at]] = rebuilt[i]
			continue
		}
		// No local file has this name, so look for a similar name. The match counts only if
		// that local file is not paired yet.
		at = builddiff.Counterpart(name, names, baseNames(paths))
		if at < 0 || byPath[paths[at]].Name != "" {
			unpaired = append(unpaired, name)
			continue
		}
		byPath[paths[at]] = rebuilt[i]
	}
	return byPath, unpaired
}

// signedCounterpart returns the artifact of release that corresponds to path, which is one
// of paths. It returns nil if there is none, or if release is not signed.
func signedCounterpart(release *query.Release, path string, paths []string) *query.Artifact {
	if release.State != bus.StateSigned {
		return nil
	}
	var signed []string
	for _, a := range release.Artifacts {
		signed = append(signed, a.Name)
	}
	at := builddiff.Counterpart(filepath.Base(path), baseNames(paths), signed)
	if at < 0 {
		return nil
	}
	return &release.Artifacts[at]
}

func baseNames(paths []string) (names []string) {
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	return names
}

// awaitRebuilt lists the files that contradict a claim. It waits for their upload for at most
// [query.ComparisonWait], and not beyond the client's deadline.
func (c *Client) awaitRebuilt(ctx context.Context, release *query.Release) ([]bus.RebuiltFile, error) {
	pauses := retry.Pauses{First: 100 * time.Millisecond, Longest: time.Second}
	until := time.Now().Add(min(query.ComparisonWait, time.Until(c.Deadline)))
	for {
		files, err := c.Conn.RebuiltFiles(ctx, c.Name, release.Release)
		pending := slices.ContainsFunc(files, func(f bus.RebuiltFile) bool { return f.Pending })
		if err != nil || !pending || time.Now().After(until) {
			return files, err
		}
		c.Progress.WaitOn(release.Title(), "it will not be signed; waiting for a rebuilder to upload the files that differ from yours")
		if err := pauses.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

func (c *Client) compareWithRebuilt(ctx context.Context, release attest.Digest, f bus.RebuiltFile, path string) (*builddiff.Difference, error) {
	if !f.Stored {
		return nil, errors.New("the coordinators do not have the rebuilt file; no rebuilder has uploaded it yet, or it is empty or too large")
	}
	from, err := c.Conn.OpenRebuilt(ctx, c.Name, release, f.File)
	if err != nil {
		return nil, fmt.Errorf("downloading the rebuilders' file: %w", err)
	}
	defer from.Close()
	return compareWithDownload(ctx, path, c.Progress.Reading(ctx, "downloading "+artifactname.Short(f.Name), f.File.Size, from))
}

// CompareWithSigned downloads artifact, a signed file of release, and compares the local
// file at path with it. It trusts the coordinator about which file is signed.
func (c *Client) CompareWithSigned(ctx context.Context, release attest.Digest, artifact query.Artifact, path string) (*builddiff.Difference, error) {
	defer c.Progress.Idle()
	a := attest.Artifact{Name: cmp.Or(artifact.Qualified, artifact.Name), Size: artifact.Size, SHA256: artifact.SHA256}
	if a.Size == 0 {
		return nil, errors.New("the signed file is empty")
	}
	if err := c.awaitUpload(ctx, release, a); err != nil {
		return nil, fmt.Errorf("getting the signed file: %w", err)
	}
	from, err := c.Conn.OpenArtifact(ctx, c.Name, release, a)
	if err != nil {
		return nil, fmt.Errorf("downloading the signed file: %w", err)
	}
	defer from.Close()
	return compareWithDownload(ctx, path, c.Progress.Reading(ctx, "downloading "+artifact.Name, a.Size, from))
}

// compareWithDownload compares the file at path with the data read from download. It stores
// the data in a temporary file, because a zip file is read from its end.
func compareWithDownload(ctx context.Context, path string, download io.Reader) (_ *builddiff.Difference, err error) {
	dir, err := os.MkdirTemp("", "reprosign-compare-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	reference := filepath.Join(dir, "reference")
	if err := durable.Copy(reference, download, 0o600); err != nil {
		return nil, fmt.Errorf("downloading the rebuilders' file: %w", err)
	}
	return builddiff.CompareFiles(ctx, path, reference)
}

// awaitUpload requests the artifact a, and waits until the coordinators have it. A
// comparison only adds detail to a known result, so it gives up soon unless an upload makes
// progress.
func (c *Client) awaitUpload(ctx context.Context, release attest.Digest, a attest.Artifact) error {
	const startTimeout = 5 * time.Second
	pauses := retry.Pauses{First: 20 * time.Millisecond, Longest: 500 * time.Millisecond}
	var uploaded int64
	lastProgress := time.Now()
	for {
		delivery, err := c.Conn.RequestArtifacts(ctx, c.Name, bus.DeliveryRequest{Release: release, Names: []string{a.Name}})
		if err != nil || slices.Contains(delivery.Stored, a.Name) {
			return err
		}
		// Count only a whole piece as progress.
		if delivery.Uploaded >= uploaded+bus.MaxPiece && delivery.Uploaded <= a.Size {
			uploaded = delivery.Uploaded
			lastProgress = time.Now()
		}
		stalled := time.Since(lastProgress)
		// Give up if an upload has stalled, or if none has begun within startTimeout.
		// delivery.Asked lists the rebuilders that may have the file, and is empty during
		// an upload.
		if stalled > bus.PieceTimeout || stalled > startTimeout && len(delivery.Asked) > 0 {
			return errors.New("no rebuilder uploads it; try again when a rebuilder that built it is running")
		}
		c.Progress.Transfer("a rebuilder uploads the signed file", uploaded, a.Size)
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

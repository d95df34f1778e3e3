package publisher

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
	"github.com/reprosign/reprosign/internal/format/archivediff"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// Comparison says how a local file differs from the rebuilders' file.
type Comparison struct {
	Path string
	// OtherName is the name of the rebuilders' file, if it is not the local file's name.
	OtherName string
	// Difference is nil if only the name differs, or if Err says why the members are not compared.
	Difference *archivediff.Difference
	Err        error
}

// Lines describes the comparison as [archivediff.Describe] does.
func (c Comparison) Lines() (lines []string) {
	if c.OtherName != "" {
		lines = []string{archivediff.NameDiffers(c.OtherName)}
	}
	return append(lines, archivediff.Describe(c.Difference, c.Err)...)
}

// SignedOtherwiseError says that a commit is signed already, with other files than are claimed.
type SignedOtherwiseError struct {
	Release    *query.Release
	difference error
}

// Error implements error.
func (e *SignedOtherwiseError) Error() string {
	return fmt.Sprintf("this commit is signed already, as release %v, and %v", e.Release.Release, e.difference)
}

// CompareClaim compares some claimed files with the rebuilders' files of a release that is signed or in
// conflict. It leaves out the files that are equal, and those that have no counterpart. In a conflict,
// a counterpart must have the same name.
func (c *Client) CompareClaim(ctx context.Context, d *query.Release, paths []string) ([]Comparison, error) {
	return c.compareClaim(ctx, d, paths, false)
}

// CompareWholeClaim is [Client.CompareClaim] for all files of a claim. Only then is it known which
// files of a conflict are not claimed, so it also compares files whose names differ.
func (c *Client) CompareWholeClaim(ctx context.Context, d *query.Release, paths []string) ([]Comparison, error) {
	return c.compareClaim(ctx, d, paths, true)
}

func (c *Client) compareClaim(ctx context.Context, d *query.Release, paths []string, whole bool) (all []Comparison, err error) {
	defer c.Progress.Idle()
	var rebuilt []bus.RebuiltFile
	if d.State == "conflict" {
		rebuilt, err = c.awaitRebuilt(ctx, d)
		if err != nil {
			return nil, err
		}
	}
	if !whole {
		rebuilt = slices.DeleteFunc(rebuilt, func(f bus.RebuiltFile) bool { return indexByName(paths, outputname.Short(f.Name)) < 0 })
	}
	counterparts, unpaired := pairRebuilt(rebuilt, paths)
	for _, path := range paths {
		digest, err := userfile.Digest(path)
		if err != nil {
			return all, err
		}
		file := Comparison{Path: path}
		if signed := signedCounterpart(d, path, paths); signed != nil {
			file.OtherName = otherName(path, signed.Name)
			if signed.SHA256 != digest {
				file.Difference, file.Err = c.CompareWithSigned(ctx, d.Release, *signed, path)
			}
		} else if f, found := counterparts[path]; found {
			file.OtherName = otherName(path, outputname.Short(f.Name))
			if f.File.SHA256 != digest {
				file.Difference, file.Err = c.compareWithRebuilt(ctx, d.Release, f, path)
			}
		}
		if file.OtherName != "" || file.Difference != nil || file.Err != nil {
			all = append(all, file)
		}
	}
	if len(unpaired) > 0 {
		return all, fmt.Errorf("the rebuilders built %q, and none of your files has that name", unpaired[0])
	}
	return all, nil
}

// otherName returns the name of a built file, or "" if a local file has that name.
func otherName(path, built string) string {
	if name := filepath.Base(path); built == name || built == verify.ArchiveName(name) {
		return ""
	}
	return built
}

// indexByName returns the index of the local file that has a built file's name, or -1.
func indexByName(paths []string, built string) int {
	return slices.IndexFunc(paths, func(path string) bool { return otherName(path, built) == "" })
}

// pairRebuilt finds the local file that each rebuilt file contradicts. It starts from the rebuilt
// files, because the coordinators do not list the counterparts of local files that are right.
func pairRebuilt(rebuilt []bus.RebuiltFile, paths []string) (byPath map[string]bus.RebuiltFile, unpaired []string) {
	var names []string
	for _, f := range rebuilt {
		names = append(names, outputname.Short(f.Name))
	}
	byPath = map[string]bus.RebuiltFile{}
	for i, name := range names {
		at := indexByName(paths, name)
		if at >= 0 {
			byPath[paths[at]] = rebuilt[i]
			continue
		}
		at = archivediff.Counterpart(name, names, baseNames(paths))
		if at < 0 || byPath[paths[at]].Name != "" {
			unpaired = append(unpaired, name)
			continue
		}
		byPath[paths[at]] = rebuilt[i]
	}
	return byPath, unpaired
}

// signedCounterpart returns the file of a signed release with which one of some files is compared, or nil.
func signedCounterpart(d *query.Release, path string, paths []string) *query.Artifact {
	if d.State != "signed" {
		return nil
	}
	var signed []string
	for _, a := range d.Artifacts {
		signed = append(signed, a.Name)
	}
	at := archivediff.Counterpart(filepath.Base(path), baseNames(paths), signed)
	if at < 0 {
		return nil
	}
	return &d.Artifacts[at]
}

func baseNames(paths []string) (names []string) {
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	return names
}

// awaitRebuilt lists the files that contradict a claim. It waits for their upload for at most
// [query.ComparisonWait], and not beyond the client's deadline.
func (c *Client) awaitRebuilt(ctx context.Context, d *query.Release) ([]bus.RebuiltFile, error) {
	pauses := retry.Pauses{First: 100 * time.Millisecond, Longest: time.Second}
	until := time.Now().Add(min(query.ComparisonWait, time.Until(c.Deadline)))
	for {
		files, err := c.Conn.RebuiltFiles(ctx, c.Name, d.Release)
		if bus.KindOf(err) == bus.KindInvalid {
			return nil, errors.New("the coordinators are too old to hand out the rebuilt files")
		}
		pending := slices.ContainsFunc(files, func(f bus.RebuiltFile) bool { return f.Pending })
		if err != nil || !pending || time.Now().After(until) {
			return files, err
		}
		c.Progress.WaitOn(d.Title(), "it will not be signed; waiting for a rebuilder to upload the files that differ from yours")
		if err := pauses.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

func (c *Client) compareWithRebuilt(ctx context.Context, release attest.Digest, f bus.RebuiltFile, path string) (*archivediff.Difference, error) {
	if !f.Stored {
		return nil, errors.New("the coordinators do not have the rebuilt file; no rebuilder has uploaded it yet, or it is empty or too large")
	}
	from, err := c.Conn.OpenRebuilt(ctx, c.Name, release, f.File)
	if err != nil {
		return nil, fmt.Errorf("downloading the rebuilders' file: %w", err)
	}
	defer from.Close()
	return compareWithDownload(ctx, path, c.Progress.Reading(ctx, "downloading "+outputname.Short(f.Name), f.File.Size, from))
}

// CompareWithSigned downloads a file of a signed release, and compares a local file with it. Which
// file is signed is the coordinator's word.
func (c *Client) CompareWithSigned(ctx context.Context, release attest.Digest, signed query.Artifact, path string) (*archivediff.Difference, error) {
	defer c.Progress.Idle()
	a := attest.Artifact{Name: cmp.Or(signed.Qualified, signed.Name), Size: signed.Size, SHA256: signed.SHA256}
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
	return compareWithDownload(ctx, path, c.Progress.Reading(ctx, "downloading "+signed.Name, a.Size, from))
}

// compareWithDownload needs a temporary file, because a zip file is read from its end.
func compareWithDownload(ctx context.Context, path string, from io.Reader) (_ *archivediff.Difference, err error) {
	dir, err := os.MkdirTemp("", "reprosign-compare-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	reference := filepath.Join(dir, "reference")
	if err := durable.Copy(reference, from, 0o600); err != nil {
		return nil, fmt.Errorf("downloading the rebuilders' file: %w", err)
	}
	return archivediff.CompareFiles(ctx, path, reference)
}

// awaitUpload returns when the coordinators have an artifact. A comparison only adds to an answer
// that is known, so it waits briefly unless an upload advances.
func (c *Client) awaitUpload(ctx context.Context, release attest.Digest, a attest.Artifact) error {
	const startTimeout = 5 * time.Second
	pauses := retry.Pauses{First: 20 * time.Millisecond, Longest: 500 * time.Millisecond}
	var uploaded int64
	advanced := time.Now()
	for {
		d, err := c.Conn.RequestArtifacts(ctx, c.Name, bus.DeliveryRequest{Release: release, Names: []string{a.Name}})
		if err != nil || slices.Contains(d.Stored, a.Name) {
			return err
		}
		if d.Uploaded >= uploaded+bus.MaxPiece && d.Uploaded <= a.Size {
			uploaded = d.Uploaded
			advanced = time.Now()
		}
		silence := time.Since(advanced)
		if silence > bus.PieceTimeout || silence > startTimeout && len(d.Asked) > 0 {
			return errors.New("no rebuilder uploads it; try again when a rebuilder that built it is running")
		}
		c.Progress.Transfer("a rebuilder uploads the signed file", uploaded, a.Size)
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

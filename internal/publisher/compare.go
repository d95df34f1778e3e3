package publisher

import (
	"bytes"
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

// Comparison says how a local file differs from the rebuilders' file of the same name.
type Comparison struct {
	Path  string
	Lines []string // as of [archivediff.Describe]
}

// SignedOtherwiseError says that a commit is signed already, with other files than are claimed.
type SignedOtherwiseError struct {
	Release *query.Release
	how     error
}

// Error implements error.
func (e *SignedOtherwiseError) Error() string {
	return fmt.Sprintf("this commit is signed already, as release %v, and %v", e.Release.Release, e.how)
}

// CompareClaim compares the claimed files that differ from the files of a release. The rebuilders'
// files are available only if the release is signed or its claim is public. For any other
// release the result is empty.
func (c *Client) CompareClaim(ctx context.Context, d *query.Release, paths []string) (all []Comparison) {
	for _, path := range paths {
		digest, err := userfile.Digest(path)
		if err != nil { // it was readable when it was claimed
			c.Progress.Warnf("%s is not compared: %v", path, err)
			continue
		}
		signed := d.Namesake(path)
		rebuilt, public := rebuiltVersion(d, path)
		switch {
		case d.State == "signed" && signed != nil && signed.SHA256 != digest:
			all = append(all, Comparison{path, archivediff.Describe(c.CompareWithSigned(ctx, d.Release, *signed, path))})
		case public && rebuilt.SHA256 != digest:
			all = append(all, Comparison{path, archivediff.Describe(compareWithRebuilt(ctx, d, rebuilt, path))})
		}
	}
	return all
}

// rebuiltVersion returns the version of a publicly claimed file that most rebuilders built.
func rebuiltVersion(d *query.Release, path string) (_ bus.FileVersion, found bool) {
	if d.Differences == nil {
		return bus.FileVersion{}, false
	}
	names := []string{filepath.Base(path), verify.ArchiveName(filepath.Base(path))}
	for _, f := range d.Differences.Files {
		public := slices.ContainsFunc(f.Versions, func(v bus.FileVersion) bool { return v.Published })
		if public && slices.Contains(names, outputname.Short(f.Name)) && len(f.Versions[0].Rebuilders) > 0 {
			return f.Versions[0], true
		}
	}
	return bus.FileVersion{}, false
}

func compareWithRebuilt(ctx context.Context, d *query.Release, v bus.FileVersion, path string) (*archivediff.Difference, error) {
	data, err := d.DownloadRebuilt(ctx, v)
	if err != nil {
		return nil, err
	}
	return archivediff.CompareFile(ctx, path, io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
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

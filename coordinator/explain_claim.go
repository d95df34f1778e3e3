package coordinator

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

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

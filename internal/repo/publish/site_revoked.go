package publish

import (
	"context"
	"path"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// checkNotRevoked refuses an index with an rpm that has the signature of a revoked key. It
// is part of the check of a planned rollback. The signer's verdict would not show these
// packages: the signer looks for them only in an index that has no other fault, and a
// rollback's lower versions are a fault until the admins have signed it.
func (run *publishRun) checkNotRevoked(ctx context.Context, x *signindex.Index) error {
	// Only rpm sets SignerReadsPackages.
	if !run.format.SignerReadsPackages {
		return nil
	}
	isRevoked := map[string]bool{} // by fingerprint
	var refused []string
	err := x.Packages(func(e repoindex.Entry) (err error) {
		// The path of an rpm has the fingerprint of the certificate that signed it, or none
		// if reprosign has not signed it.
		repoPath, _ := pkgname.ParseRPMPath(e.File) // The index parser has rejected malformed paths.
		if _, isKnown := isRevoked[repoPath.Certificate]; !isKnown && repoPath.Certificate != "" {
			isRevoked[repoPath.Certificate], err = run.isRevoked(ctx, repoPath.Certificate, e.SHA256)
		}
		if isRevoked[repoPath.Certificate] {
			refused = append(refused, path.Base(e.File))
		}
		return err
	})
	if err != nil || len(refused) == 0 {
		return publisher.AdviseRetry(err)
	}
	err = publisher.Refusedf("%v is refused: the key that has signed %s is revoked: %s", run.target.Name(), words.Count(len(refused), "package"), signindex.AbbreviateList(refused))
	return failure.Advise(err, "submit their sources again, and publish the files again to give them the signature of the current key, or remove them (docs/guides/rpm.md#after-a-theft)")
}

// isRevoked reports whether the coordinator lists the certificate with the given
// fingerprint as revoked. The coordinator reports revocations per release, so signedFile
// must be the digest of a file that this certificate has signed.
func (run *publishRun) isRevoked(ctx context.Context, fingerprint string, signedFile attest.Digest) (bool, error) {
	suites := append([]string{run.target.Suite.Name}, run.target.Index.Also...)
	decisions, err := run.Conn.FileDecisions(ctx, suites, []attest.Digest{signedFile})
	if err != nil {
		return false, err
	}
	for _, d := range decisions {
		reply, err := run.Conn.Status(ctx, bus.StatusRequest{Release: d.Release, Revoked: true})
		if err != nil {
			return false, err
		}
		for _, data := range reply.Revoked {
			published, err := openpgp.ParsePublished(data)
			if err != nil {
				return false, err
			}
			if published.Certificate().Fingerprint() == fingerprint {
				return true, nil
			}
		}
	}
	return false, nil
}

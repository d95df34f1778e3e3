package monitor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
)

// packagesTime is how long one pass may start downloads of a repository's packages, so that
// the monitor keeps following the log. A monitor that has just started has to download all
// packages of an rpm index.
const packagesTime = time.Minute

// errUnfinished means that the next pass must continue to download packages.
var errUnfinished = errors.New("not all packages were read yet")

// confirmEntries downloads the packages of the new entries in an rpm index, and checks that
// each entry describes its package, as the signer must have done. It also verifies the
// signatures that reprosign put in these packages. An entry is new if the index that was
// counted last (repoState.listing) does not have it. For other index formats, confirmEntries
// does nothing.
//
// The error wraps errDiffers if an entry or signature is wrong, and is errUnfinished if
// packagesTime has run out.
func (w *watch) confirmEntries(ctx context.Context, r Repository, listing *coverage.Listing, repoState *repositoryState) error {
	began := time.Now()
	verifier := &packageVerifier{watch: w, certificates: map[string]*openpgp.Certificate{}}
	for _, e := range listing.Unconfirmed(repoState.listing) {
		if repoState.confirmed[e.Text] {
			continue
		}
		if time.Since(began) > packagesTime {
			return errUnfinished
		}
		scanned, err := r.scanListed(ctx, e)
		if err != nil {
			return err
		}
		if err := verifier.verify(ctx, e.File, scanned); err != nil {
			return err
		}
		if repoState.confirmed == nil {
			repoState.confirmed = map[repoindex.TextID]bool{}
		}
		repoState.confirmed[e.Text] = true
	}
	return nil
}

// scanListed downloads the package of e. The error wraps errDiffers if e misstates that package.
func (r Repository) scanListed(ctx context.Context, e repoindex.Entry) (*rpmfile.Scanned, error) {
	if r.Root == nil {
		return nil, errors.New("the monitor cannot find the packages, because the URL of the index does not end with repodata/repomd.xml")
	}
	content, err := r.Root.Get(ctx, e.File, min(e.Size, rpmfile.MaxListedSize))
	if err != nil {
		return nil, err
	}
	// A file with another digest is not the signer's fault, and clients reject it.
	if attest.SHA256(content) != e.Served {
		return nil, fmt.Errorf("%s does not have the SHA-256 that the index lists", e.File)
	}
	scanned, err := rpmfile.ScanListed(e, bytes.NewReader(content))
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", errDiffers, e.File, err)
	}
	return scanned, nil
}

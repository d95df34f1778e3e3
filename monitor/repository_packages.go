package monitor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
)

// packagesTime bounds how long one look at a repository downloads packages, so that the monitor goes on
// following the log. After its start, the monitor has to read all packages of an index.
const packagesTime = time.Minute

// errUnfinished says that the next look must continue with the packages.
var errUnfinished = errors.New("not all packages were read yet")

// confirmEntries compares the new entries of an index for dnf and zypper with their packages, as the signer
// has done. It does not verify the signature in a package, which clients do.
func (r Repository) confirmEntries(ctx context.Context, listing *coverage.Listing, known *reading) error {
	began := time.Now()
	for _, e := range listing.Unconfirmed(known.listing) {
		if known.confirmed[e.Text] {
			continue
		}
		if time.Since(began) > packagesTime {
			return errUnfinished
		}
		if err := r.confirmEntry(ctx, e); err != nil {
			return err
		}
		if known.confirmed == nil {
			known.confirmed = map[repoindex.TextID]bool{}
		}
		known.confirmed[e.Text] = true
	}
	return nil
}

func (r Repository) confirmEntry(ctx context.Context, e repoindex.Entry) error {
	if r.Root == nil {
		return errors.New("the monitor cannot find the packages, because the URL of the index does not end with repodata/repomd.xml")
	}
	content, err := r.Root.Get(ctx, e.File, min(e.Size, rpmfile.MaxListedSize))
	if err != nil {
		return err
	}
	// Other bytes say nothing about the signer, and clients refuse them.
	if attest.SHA256(content) != e.Served {
		return fmt.Errorf("%s does not have the SHA-256 that the index lists", e.File)
	}
	if _, err := rpmfile.ScanListed(e, bytes.NewReader(content)); err != nil {
		return fmt.Errorf("%w: %s: %w", errDiffers, e.File, err)
	}
	return nil
}

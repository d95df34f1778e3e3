package store

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// decidingRelease returns the release that currently determines the status of file, which
// several releases may have built. first is the earliest of them in the log, with withdrawn
// and expired releases sorted last ([bestFirst]).
//
// A publisher submits a source again to replace its votes or signatures, so the newest
// signed release counts. It must have the same suite, source, version and publisher as
// first. Another suite has other keys, a later version may merely share the file, and
// another publisher must not take over the file's page by building the same bytes.
//
// If that release needed a stolen key and another release of its suite has confirmed the
// file, decidingRelease returns the confirming release.
func (r *Reader) decidingRelease(ctx context.Context, first, file attest.Digest) (attest.Digest, error) {
	// Prefer signed releases, then logged but unsigned ones, then expired ones, and
	// withdrawn ones last.
	newest, err := r.queryDigest(ctx, "looking for the newest release with a file", `
		SELECT release FROM artifacts a
		 WHERE sha256 = $2
		   AND (SELECT (r.suite, r.source, r.version, r.publisher) FROM releases r WHERE r.id = a.release)
		     = (SELECT (r.suite, r.source, r.version, r.publisher) FROM releases r WHERE r.id = $1)
		 ORDER BY `+isWithdrawn+`,
		          (SELECT l.state = 'expired' FROM listing l WHERE l.id = a.release),
		          (SELECT l.state = 'logged' FROM listing l WHERE l.id = a.release),
		          log_index DESC
		 LIMIT 1`, first[:], file[:])
	if err != nil {
		return first, err
	}
	return r.confirmingRelease(ctx, newest, file)
}

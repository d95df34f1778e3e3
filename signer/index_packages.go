package signer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
)

// maxConfirmed is the number of entries at which [confirmedEntries] is emptied. One request
// can upload at most a quarter of that many packages.
const maxConfirmed = 4 * bus.MaxRepositoryFiles

// logDelay is how long after an index's decision the signer assumes that the log may still
// lack its signature. During that time, [indexCase.refusePackage] makes the refusal for a
// missing package retryable.
const logDelay = 10 * time.Minute

// confirmedEntries caches the index entries that the signer has compared with their
// packages, by the digest of each entry's text. That saves a second download, because the
// signer checks an index both to decide it and to sign it.
type confirmedEntries struct {
	mu    sync.Mutex
	texts map[repoindex.TextID]bool
}

func (c *confirmedEntries) has(text repoindex.TextID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.texts[text]
}

func (c *confirmedEntries) add(text repoindex.TextID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.texts == nil || len(c.texts) == maxConfirmed {
		c.texts = map[repoindex.TextID]bool{}
	}
	c.texts[text] = true
}

// confirmEntries compares each new entry of an rpm index with its package, because dnf and
// zypper trust an entry and never compare it themselves. Entries that are already in the
// last signed index were confirmed before that index was signed.
func (s *Signer) confirmEntries(ctx context.Context, c *indexCase, requested *repository, earlier earlierIndexes) error {
	for _, e := range requested.listing.Unconfirmed(earlier.signed.listing) {
		if s.confirmed.has(e.Text) {
			continue
		}
		if err := s.confirmEntry(ctx, c, e); err != nil {
			return c.refusePackage(e, err)
		}
		s.confirmed.add(e.Text)
	}
	return nil
}

// confirmEntry downloads the package of e and checks that it matches e. If the package's
// path names a certificate that is not revoked, it also verifies the package's signature
// with that certificate.
//
// The package is read only once, so its headers are parsed before its digest is verified.
// The parser is bounded, and no decompressor sees these bytes.
func (s *Signer) confirmEntry(ctx context.Context, c *indexCase, e repoindex.Entry) error {
	file := &pieceReader{ctx: ctx, files: s.files, file: bus.RepositoryFile{SHA256: e.Served, Size: e.Size}}
	scanned, err := rpmfile.ScanListed(e, file)
	if err != nil {
		return err
	}
	fingerprint := scanned.Path.Certificate
	if fingerprint == "" {
		// Another program has signed the package. The index's rule evaluates it by the
		// digest of the whole file.
		return nil
	}
	if s.isRevoked(fingerprint) {
		return nil // [indexCase.refuseRevoked] keeps the index from passing, and revocations are final.
	}
	certificate, isHeld := s.certificate(fingerprint)
	if !isHeld || !c.hasSignedArtifacts(fingerprint) {
		return fmt.Errorf("it is signed by %s, which is no certificate for artifacts that this signer holds; %s", fingerprint, howToSignAgain)
	}
	return scanned.VerifySignature(certificate.Certificate)
}

const howToSignAgain = "submit its source again, and publish the file again to give it the signature of the current key"

// hasSignedArtifacts reports whether any policy in the log lets this certificate sign
// artifacts. Earlier policies count, because an old package keeps its signature when the
// key is replaced.
func (c *indexCase) hasSignedArtifacts(fingerprint string) bool {
	return slices.ContainsFunc(c.policies, func(v *policy.Version) bool {
		suites, _ := v.Uses(fingerprint)
		return suites > 0
	})
}

// refusePackage turns the error of [Signer.confirmEntry] into a refusal.
func (c *indexCase) refusePackage(e repoindex.Entry, err error) error {
	if !errors.Is(err, repoindex.ErrMissing) {
		return refuseIndex(fmt.Errorf("%s: %w", pkgname.AbbreviateRPMPath(e.File), err))
	}
	// The coordinators delete a package once it is in a signed index. If the previous index
	// was decided recently and is not known to be signed (c.before != c.signed), another
	// signer may just have signed it, so the coordinator should retry.
	if c.before != c.signed && c.at < c.newest.Decision.Decided.Add(logDelay) {
		return refusal(bus.KindNotReady, "the published log does not show yet whether the previous index %s of %s was signed", c.rules.Name, c.suite.Name)
	}
	return refusal(bus.KindDenied, "the entry of %s is new, but the package was not uploaded with the index; run the command again", pkgname.AbbreviateRPMPath(e.File))
}

// refuseRevoked returns result with a refusal added for each rpm package that reprosign has
// signed with a key that is now revoked. Clients must drop that key, and could then not
// install these packages. It returns a result that already has refusals unchanged, so that
// no package is counted twice.
func (c *indexCase) refuseRevoked(result coverage.Result, requested *repository) coverage.Result {
	if !requested.index.Format.SignerReadsPackages || result.Refused > 0 {
		return result
	}
	for file := range requested.listing.Files() {
		parsed, _ := pkgname.ParseRPMPath(file) // Reading the index has refused paths that do not parse.
		if parsed.Certificate == "" || !c.isRevoked(parsed.Certificate) {
			continue
		}
		result.Refused++
		if len(result.Problems) < coverage.MaxProblems {
			why := "the key that has signed it is revoked; " + howToSignAgain + ", or remove it from the repository"
			result.Problems = append(result.Problems, coverage.Problem{File: file, Why: why})
		}
	}
	return result
}

// pieceReader downloads a file piece by piece, and verifies nothing.
type pieceReader struct {
	ctx    context.Context //nolint:containedctx // an io.Reader knows no contexts
	files  Files
	file   bus.RepositoryFile
	next   int
	unread []byte
}

// Read implements [io.Reader].
func (r *pieceReader) Read(b []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.next == r.file.Pieces() {
			return 0, io.EOF
		}
		piece, err := downloadPiece(r.ctx, r.files, r.file, r.next)
		if err != nil {
			return 0, err
		}
		r.unread = piece
		r.next++
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

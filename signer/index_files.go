package signer

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Limits of the [listingCache]. A listing is the parsed set of packages that an index
// lists. The two newest listings stay whatever their size, because the signer compares each
// index with the index before it.
const (
	maxListings = 6
	maxPackages = 128 << 10 // in all listings together; 60,000 packages take about 20 MiB
	maxContent  = 64 << 20  // bytes of all index files together; pacman's file lists are large
)

// repository is an index with all packages that it lists.
type repository struct {
	index   *indexfile.Index // nil if there is no such index
	listing *coverage.Listing
}

// earlierIndexes are the indexes that a new index is compared with. They differ if the
// previous index was decided but not signed. An index that does not exist lists no
// packages.
type earlierIndexes struct {
	decided *repository // the index of the previous decision
	signed  *repository // the last index that was signed
}

// readIndexes downloads and parses the requested index, and the indexes that it is compared
// with. If the format requires it, it also compares new entries with their packages, see
// [Signer.confirmEntries].
func (s *Signer) readIndexes(ctx context.Context, c *indexCase) (requested *repository, earlier earlierIndexes, err error) {
	if s.files == nil {
		return nil, earlier, refusal(bus.KindUnavailable, "this signer reads no repositories")
	}
	earlier.signed, err = s.readEarlierIndex(ctx, c.signed, &coverage.Listing{})
	if err != nil {
		return nil, earlier, err
	}
	earlier.decided, err = s.readEarlierIndex(ctx, c.before, earlier.signed.listing)
	if err != nil {
		return nil, earlier, err
	}
	requested, err = s.readIndex(ctx, c.rules, c.request.File, earlier.decided.listing)
	if err != nil {
		return nil, earlier, err
	}
	return requested, earlier, s.confirmEntries(ctx, c, requested, earlier)
}

// readEarlierIndex is like readIndex for an index that was decided earlier. If index is
// nil, it returns an empty repository. Its errors are retryable refusals.
func (s *Signer) readEarlierIndex(ctx context.Context, index *decidedIndex, similar *coverage.Listing) (*repository, error) {
	if index == nil {
		return &repository{listing: &coverage.Listing{}}, nil
	}
	r, err := s.readIndex(ctx, index.rules, index.file, similar)
	if err != nil {
		return nil, refusal(bus.KindUnavailable, "the index before this one must be read again, to see what left it; "+
			"run reprosign index check on a copy of it, which uploads its files again: %w", err)
	}
	return r, nil
}

// readIndex downloads and parses an index file and its lists, or returns them from the
// cache. similar is the listing of an earlier index. Entries that have the same bytes
// there are not parsed again. That saves time and memory, and does not change the result.
func (s *Signer) readIndex(ctx context.Context, rules *policy.Index, file attest.IndexFile, similar *coverage.Listing) (*repository, error) {
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return nil, refusal(bus.KindDenied, "%w", err)
	}
	key := listingKey{file: file, format: rules.Format, unchecked: strings.Join(rules.Unchecked, " ")}
	if known := s.listings.get(key); known != nil {
		return known, nil
	}
	content, err := downloadIndex(ctx, s.files, file)
	if err != nil {
		return nil, err
	}
	index, err := indexfile.Parse(format, content)
	if err != nil {
		return nil, refuseIndex(err)
	}
	openList := func(f repoindex.File) (io.ReadCloser, error) {
		list, err := downloadList(ctx, s.files, f)
		if err != nil {
			return nil, err
		}
		return io.NopCloser(list), nil
	}
	listing, err := similar.ReadNext(ctx, rules, content, openList)
	if err != nil {
		return nil, refuseIndex(err)
	}
	r := &repository{index: index, listing: listing}
	s.listings.put(key, r)
	return r, nil
}

// refuseIndex turns an error of reading an index into a refusal. The refusal is final,
// unless the coordinators were unavailable or the context ended.
func refuseIndex(err error) error {
	if bus.KindOf(err) == bus.KindUnavailable || isContextError(err) {
		return refusal(bus.KindUnavailable, "%w", err)
	}
	return refusal(bus.KindDenied, "%w", err)
}

// listingCache holds the most recently parsed repositories. The signer needs an index to
// decide it, to sign it, and to check its successor. The cache holds no verdicts.
type listingCache struct {
	mu    sync.Mutex
	known []cachedListing // the newest is last
}

type cachedListing struct {
	key        listingKey
	repository *repository
}

// listingKey is everything that determines a listing.
type listingKey struct {
	file   attest.IndexFile
	format policy.IndexFormat
	// unchecked has the patterns of the lists that may be missing, joined by blanks, which no pattern
	// contains. A listing that was read under lenient patterns must not pass under stricter ones.
	unchecked string
}

func (l *listingCache) get(key listingKey) *repository {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, cached := range l.known {
		if cached.key == key {
			return cached.repository
		}
	}
	return nil
}

// put adds a repository, and drops the oldest repositories that exceed a limit.
func (l *listingCache) put(key listingKey, r *repository) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known = append(l.known, cachedListing{key, r})
	var count, packages, content int
	for i, cached := range slices.Backward(l.known) {
		count++
		packages += cached.repository.listing.Len()
		content += len(cached.repository.index.Content)
		tooLarge := packages > maxPackages || content > maxContent
		if count > maxListings || (count > 2 && tooLarge) {
			l.known = slices.Delete(l.known, 0, i+1)
			return
		}
	}
}

// Files fetches the data that the signer needs from the coordinators to check an index: the
// files of repositories, and the votes of earlier releases. The signer does not trust the
// results. It compares an index or a list of packages with its digest before it
// decompresses or parses any of it. It compares votes with the digests in their decision.
// Only the headers of an rpm package are parsed before its digest is compared; see
// [Signer.confirmEntry].
type Files interface {
	// Piece returns one piece of a file, which is split to fit into the messages of the
	// bus. If the file does not exist, the error must have the kind [bus.KindNotFound].
	Piece(ctx context.Context, p bus.PieceOf) ([]byte, error)
	// VotesOf returns the votes of the decisions at the log indexes in entries, in the same
	// order. It may return results for just a prefix of entries, but must return at least
	// one.
	VotesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error)
}

// maxKeptBytes limits how much of one list the signer holds in memory between comparing its digest
// and parsing it. Debian's largest compressed list fits.
const maxKeptBytes = 16 << 20

var errOtherList = errors.New("the file has another size or digest than given in the Release file")

// downloadIndex downloads the index file want, and returns it if its SHA-256 and SHA-512
// both match.
func downloadIndex(ctx context.Context, files Files, want attest.IndexFile) ([]byte, error) {
	file := bus.RepositoryFile{SHA256: want.SHA256, Size: want.Size}
	var content []byte
	for number := range file.Pieces() {
		piece, err := downloadPiece(ctx, files, file, number)
		if err != nil {
			return nil, refusal(bus.KindUnavailable, "reading index file %s: %w", want.SHA256.Short(), err)
		}
		content = append(content, piece...)
	}
	if attest.SHA256(content) != want.SHA256 || sha512.Sum512(content) != want.SHA512 {
		return nil, refusal(bus.KindInvalid, "index file %s does not match its digests", want.SHA256.Short())
	}
	return content, nil
}

// downloadList returns a reader of a list of packages, once the whole list has matched
// want, its size and digest in the index file (such as apt's Release file). A coordinator
// therefore cannot choose the bytes that reach a decompressor. Only the publisher can,
// whose signed request names the index file.
//
// A list can have 256 MiB, which is too much to keep. Beyond [maxKeptBytes] the signer
// keeps only the digest of each piece, and the reader downloads these pieces a second time.
func downloadList(ctx context.Context, files Files, want repoindex.File) (*listReader, error) {
	r := &listReader{ctx: ctx, files: files, file: bus.RepositoryFile{SHA256: want.SHA256, Size: want.Size}}
	whole := sha256.New()
	var size int64
	for number := range r.file.Pieces() {
		piece, err := downloadPiece(ctx, files, r.file, number)
		if err != nil {
			return nil, err
		}
		whole.Write(piece)
		size += int64(len(piece))
		if size <= maxKeptBytes {
			r.pieces = append(r.pieces, verifiedPiece{kept: true, data: piece})
		} else {
			r.pieces = append(r.pieces, verifiedPiece{sha256: attest.SHA256(piece)})
		}
	}
	if size != want.Size || attest.Digest(whole.Sum(nil)) != want.SHA256 {
		return nil, errOtherList
	}
	return r, nil
}

// downloadPiece returns one piece of a file, still unverified. If the coordinators do not have the
// file, the error wraps [repoindex.ErrMissing].
func downloadPiece(ctx context.Context, files Files, file bus.RepositoryFile, number int) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	piece, err := files.Piece(ctx, bus.PieceOf{File: file, Number: number})
	if bus.KindOf(err) == bus.KindNotFound {
		return nil, fmt.Errorf("%w: %w", repoindex.ErrMissing, err)
	}
	return piece, err
}

// verifiedPiece is a piece of a list that has matched its digest. It holds the piece's data
// if kept is true, and otherwise the piece's SHA-256.
type verifiedPiece struct {
	kept   bool
	data   []byte
	sha256 attest.Digest
}

// listReader returns only bytes that [downloadList] has verified.
type listReader struct {
	ctx    context.Context //nolint:containedctx // an io.Reader knows no contexts
	files  Files
	file   bus.RepositoryFile
	pieces []verifiedPiece
	next   int    // the number of the next piece
	unread []byte // the rest of the current piece
}

// Read implements [io.Reader].
func (r *listReader) Read(b []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.next == len(r.pieces) {
			return 0, io.EOF
		}
		piece, err := r.takePiece(r.next)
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

// takePiece returns a piece from memory, or downloads it again.
func (r *listReader) takePiece(number int) ([]byte, error) {
	verified := r.pieces[number]
	if verified.kept {
		r.pieces[number].data = nil // the parser needs the memory now
		return verified.data, nil
	}
	piece, err := downloadPiece(r.ctx, r.files, r.file, number)
	if err != nil {
		return nil, err
	}
	// The coordinator could send the right bytes the first time, and different bytes now.
	if attest.SHA256(piece) != verified.sha256 {
		return nil, errOtherList
	}
	return piece, nil
}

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

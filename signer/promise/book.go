package promise

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
)

const directoryMode = 0o700

// lostAdvice is appended to errors about a missing or damaged file.
const lostAdvice = "what was promised there is not known, and nothing is signed; " +
	"docs/operate/troubleshooting.md, \"The signer's promises are damaged\", says what to do"

var (
	// ErrOther means that a different decision was already promised for the same bytes and
	// certificate.
	ErrOther = errors.New("another decision was promised")
	// ErrBroken means that a write to the file failed. The book cannot tell which promises
	// reached the disk until the signer is restarted.
	ErrBroken = errors.New("promises cannot be written any more")
)

// Decision identifies the decision that a promise names. The decision's statement
// determines the values in a signature: its time, its ground (why signing was permitted)
// and, through the statement's policy, the log's origin.
type Decision struct {
	Release   attest.Digest // what was decided: a release, the request of an index, or an approval
	Statement attest.Digest // the decision's own digest
	// ShortForm is true if the signature is a short one over an rpm header. A setting chooses the
	// form, and settings can change, so the form is promised too.
	ShortForm bool
}

// Promise records which decision a signature names. SHA512 is the digest of the signed
// bytes. The signer stores the promise before it signs, so that it cannot be made to sign
// the same bytes again under another decision.
type Promise struct {
	SHA512   attest.Digest512
	Decision Decision
	// Replaces is the statement digest of a decision that was promised for these bytes, and
	// that was lost when the log was restored from a backup. It is zero for a first
	// promise.
	Replaces attest.Digest
}

// Config configures a [Book].
type Config struct {
	// Directory is where the book keeps its file. [Open] creates it if it is missing.
	Directory string
	// Used is true if the signer has run before. A missing file has then been lost, and
	// [Open] fails instead of creating an empty one.
	Used bool
	Log  *slog.Logger // nil discards
}

// Book holds the promises of a signer. It is safe for concurrent use.
//
// Concurrent calls of [Book.Give] share one write (group commit). Each adds its promises to
// the open batch, and the first of them to acquire the write lock syncs the whole batch to
// disk.
type Book struct {
	count  prometheus.Gauge
	broken chan struct{} // closed when a write fails

	mu        sync.Mutex
	decisions []Decision
	// earlier is the number of leading elements of decisions that were read from the file,
	// and so were promised by an earlier process.
	earlier uint32
	// certificates assigns a number to each fingerprint, and promised maps a signature to
	// an index into decisions. That keeps the large map free of pointers, so the garbage
	// collector need not scan it.
	certificates map[string]uint32
	promised     map[signatureKey]uint32
	open         *batch // the batch for the next write
	fault        error  // wraps ErrBroken

	writing sync.Mutex // held during a write; always taken before mu
	file    *file
}

// signatureKey identifies one signature.
type signatureKey struct {
	bytes       [32]byte // the first half of a SHA-512, which is enough to tell contents apart
	certificate uint32   // a number from Book.certificates
}

// batch holds the promises that one write puts on disk.
type batch struct {
	entries []entry
	size    int // the number of promises in entries

	// Book.writing guards these two. If written is true, err is the result of the write.
	written bool
	err     error
}

// Open reads the promises from their file. It cuts off a torn last line. Any other damage
// is an error, and so is a missing file if c.Used is set. An empty file is valid: the
// signer then knows only from the log what it has signed.
func Open(c Config) (*Book, error) {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	began := time.Now()
	b := &Book{
		count: newCount(), broken: make(chan struct{}),
		certificates: map[string]uint32{}, promised: map[signatureKey]uint32{}, open: &batch{},
	}
	if err := os.MkdirAll(c.Directory, directoryMode); err != nil {
		return nil, fmt.Errorf("opening the signer's promises: %w", err)
	}
	path := filepath.Join(c.Directory, fileName)
	_, err := os.Lstat(path)
	if c.Used && errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("opening the signer's promises: %s is missing, but this signer has run before: %s", path, lostAdvice)
	}
	b.file, err = openFile(path)
	if err != nil {
		return nil, fmt.Errorf("opening the signer's promises %s: %w", path, err)
	}
	tornBytes, err := b.file.load(b.loadLine)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading the signer's promises: %s is damaged: %w; %s", path, err, lostAdvice), b.Close())
	}
	b.earlier = uint32(len(b.decisions))
	b.count.Set(float64(len(b.promised)))
	c.Log.Info("promises read", slog.Int("promises", len(b.promised)), slog.Int64("torn_bytes", tornBytes), slog.Duration("took", time.Since(began)))
	return b, nil
}

// Close releases the file.
func (b *Book) Close() error { return b.file.f.Close() }

// Given returns the decision that was promised for the certificate with this fingerprint
// and the bytes with the digest sha512, and whether there is such a promise. The promise
// may not be on disk yet. Only [Book.Give] waits for that.
func (b *Book) Given(certificate string, sha512 attest.Digest512) (d Decision, given bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.given(certificate, sha512)
}

func (b *Book) given(certificate string, sha512 attest.Digest512) (d Decision, given bool) {
	number, known := b.certificates[certificate]
	if !known {
		return d, false
	}
	i, given := b.promised[signatureKey{[32]byte(sha512[:32]), number}]
	if given {
		d = b.decisions[i]
	}
	return d, given
}

// Earlier reports whether the promise about some bytes was made before this process
// started. The signature may then exist already.
func (b *Book) Earlier(certificate string, sha512 attest.Digest512) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	number, known := b.certificates[certificate]
	i, given := b.promised[signatureKey{[32]byte(sha512[:32]), number}]
	return known && given && i < b.earlier
}

// Give stores promises for a certificate, all of them or none, and returns when they are on
// disk. The caller may sign only after that. Repeating an earlier promise adds nothing to
// the file.
//
// The error wraps [ErrOther] if another decision was promised for some of the bytes and the
// new promise does not name it in Replaces. It wraps [ErrBroken] if the file cannot be
// written any more.
func (b *Book) Give(certificate string, promises []Promise) error {
	if certificate == "" || len(certificate) > maxCertificate || len(promises) > MaxBatch {
		return fmt.Errorf("%d promises for certificate %.64q, at most %d for a fingerprint allowed", len(promises), certificate, MaxBatch)
	}
	for {
		open, added, err := b.addToOpenBatch(certificate, promises)
		if err != nil {
			return err
		}
		if err := b.write(open); err != nil {
			return err
		}
		if added {
			return nil
		}
		// The batch was full. It is on disk now, so the next batch may have room.
	}
}

// addToOpenBatch adds promises to the open batch if they fit, and returns that batch.
// added is false if they did not fit.
//
// The caller must wait for the batch even if all its promises were known. Another request
// may have added the same promises a moment ago, and then they are not on disk yet.
func (b *Book) addToOpenBatch(certificate string, promises []Promise) (open *batch, added bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fault != nil {
		return nil, false, b.fault
	}
	if b.open.size+len(promises) > MaxBatch {
		return b.open, false, nil
	}
	for _, p := range promises {
		d, given := b.given(certificate, p.SHA512)
		// Check all promises before adding any. A promise conflicts if another decision
		// was promised for its bytes, and Replaces does not name that decision.
		if given && d != p.Decision && d.Statement != p.Replaces {
			return nil, false, fmt.Errorf("%w: decision %s about release %s", ErrOther, d.Statement.Short(), d.Release.Short())
		}
	}
	for _, p := range promises {
		d, given := b.given(certificate, p.SHA512)
		// Add a first promise or a replacement, but not a repetition.
		if !given || d != p.Decision {
			b.add(certificate, p)
		}
	}
	return b.open, true, nil
}

// add puts a new promise into the open batch and into memory.
func (b *Book) add(certificate string, p Promise) {
	open := b.open
	// Start a new entry unless the last one can hold p. Entries and b.decisions grow
	// together, so the last decision is always that of the last entry.
	if len(open.entries) == 0 || !open.entries[len(open.entries)-1].canHold(certificate, p) {
		open.entries = append(open.entries, entry{
			Certificate: certificate, Release: p.Decision.Release, Statement: p.Decision.Statement, ShortForm: p.Decision.ShortForm, Replaces: p.Replaces,
		})
		b.decisions = append(b.decisions, p.Decision)
	}
	last := &open.entries[len(open.entries)-1]
	last.SHA512 = append(last.SHA512, p.SHA512)
	open.size++
	b.promiseLastDecision(certificate, p.SHA512)
}

func (e *entry) decision() Decision { return Decision{e.Release, e.Statement, e.ShortForm} }

// canHold reports whether a promise differs from the entry's promises only in its bytes.
func (e *entry) canHold(certificate string, p Promise) bool {
	return e.Certificate == certificate && e.decision() == p.Decision && e.Replaces == p.Replaces
}

// promiseLastDecision records in memory that the last element of b.decisions is promised
// for certificate and sha512.
func (b *Book) promiseLastDecision(certificate string, sha512 attest.Digest512) {
	number, known := b.certificates[certificate]
	if !known {
		number = uint32(len(b.certificates))
		b.certificates[certificate] = number
	}
	b.promised[signatureKey{[32]byte(sha512[:32]), number}] = uint32(len(b.decisions) - 1)
}

// write returns when the pending batch is on disk, or could not be written. The first
// caller writes it, and later callers get the same result.
func (b *Book) write(pending *batch) error {
	b.writing.Lock()
	defer b.writing.Unlock()
	if pending.written {
		return pending.err
	}
	b.mu.Lock()
	b.open = &batch{} // later promises go into the next write
	pending.err = b.fault
	b.mu.Unlock()
	pending.written = true
	if pending.err != nil {
		return pending.err
	}
	if pending.size == 0 {
		return nil
	}
	if err := b.file.append(pending.entries); err != nil {
		pending.err = fmt.Errorf("%w: %w", ErrBroken, err)
		b.mu.Lock()
		b.fault = pending.err
		b.mu.Unlock()
		close(b.broken)
		return pending.err
	}
	b.count.Add(float64(pending.size))
	return nil
}

// Watch blocks until ctx is done, and then returns nil, or until a write fails, and then
// returns an error that wraps [ErrBroken]. The book may then differ from the file, and the
// program must be restarted.
func (b *Book) Watch(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-b.broken:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.fault
}

// loadLine puts the promises of one line of the file into memory.
func (b *Book) loadLine(l line) error {
	for _, e := range l.Promises {
		b.decisions = append(b.decisions, e.decision())
		for _, sha512 := range e.SHA512 {
			d, twice := b.given(e.Certificate, sha512)
			// A second promise for the same bytes is valid only if it replaces the first.
			if twice && d.Statement != e.Replaces {
				return fmt.Errorf("it promises for bytes %s what was promised before", sha512)
			}
			b.promiseLastDecision(e.Certificate, sha512)
		}
	}
	return nil
}

const (
	fileName = "promises.jsonl"
	fileMode = 0o600
)

// file is the append-only file of a [Book]. Each line holds promises, which record the
// decision under which the signer signs given bytes. One process holds the file's lock.
// Each line's checksum includes that of the previous line.
type file struct {
	f    *durable.Locked
	last attest.Digest // the checksum of the last line
}

func openFile(path string) (*file, error) {
	f, err := durable.OpenAppend(path, fileMode)
	if err != nil {
		return nil, err
	}
	// The chain of checksums starts from the name of the format.
	return &file{f: f, last: attest.SHA256([]byte(form))}, nil
}

// load calls visit for each line, and truncates a torn line at the end. It returns how many
// bytes it removed.
func (c *file) load(visit func(line) error) (cut int64, err error) {
	info, err := c.f.Stat()
	if err != nil {
		return 0, err
	}
	var intact int64 // the length of the lines that were read
	lines := bufio.NewReaderSize(io.NewSectionReader(c.f, 0, info.Size()), 1<<16)
	for n := 1; ; n++ {
		data, err := durable.ReadLine(lines, maxLine)
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
			break
		}
		end := intact + int64(len(data))
		// A crash can also leave the last line with its full length, but not all of its
		// content.
		if end == info.Size() && hasHoles(data) {
			break
		}
		if err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		l, err := parse(c.last, bytes.TrimSuffix(data, []byte{'\n'}))
		if err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		if err := visit(l); err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		intact = end
		c.last = l.Sum
	}
	if intact == info.Size() {
		return 0, nil
	}
	if err := c.f.Truncate(intact); err != nil {
		return 0, err
	}
	return info.Size() - intact, c.f.Sync()
}

// hasHoles reports whether a line contains a zero byte, which an intact line never does.
// Pages that a crash kept from the disk read as zeros.
func hasHoles(data []byte) bool { return bytes.IndexByte(data, 0) >= 0 }

// append adds a line and returns when it is on disk.
func (c *file) append(promises []entry) error {
	data, checksum, err := encode(c.last, promises)
	if err != nil {
		return err
	}
	if _, err := c.f.Write(data); err != nil {
		return err
	}
	if err := c.f.Sync(); err != nil {
		return err
	}
	c.last = checksum
	return nil
}

const (
	// MaxBatch bounds the promises of one line, and of one call of [Book.Give].
	MaxBatch = 1 << 13
	// maxLine limits a line of the file, in bytes. If each promise of a batch names another decision,
	// each takes about 480 bytes.
	maxLine = MaxBatch * 512
	// maxCertificate bounds the fingerprint of a certificate, in bytes.
	maxCertificate = 64
)

// form names the file's format. It goes into the checksum of the first line, so that a
// [Book] refuses a file of another format.
const form = "reprosign signer's promises, form 1"

// line is one line of the file of promises. A [Promise] records, before the signer signs
// some bytes, which decision the signature will name.
type line struct {
	Promises []entry `json:"promises"`
	// Sum covers Promises and the previous line's Sum, so that a changed line or a gap
	// between lines is noticed.
	Sum attest.Digest `json:"sum"`
}

// entry holds promises that differ only in the signed bytes. SHA512 has one digest for each
// promise. The other fields are the certificate's fingerprint, the fields of [Decision],
// and [Promise].Replaces.
type entry struct {
	Certificate string             `json:"certificate"`
	Release     attest.Digest      `json:"release"`
	Replaces    attest.Digest      `json:"replaces,omitzero"`
	SHA512      []attest.Digest512 `json:"sha512"`
	ShortForm   bool               `json:"shortForm,omitzero"`
	Statement   attest.Digest      `json:"statement"`
}

// sum returns the SHA-256 of the previous checksum and of the promises in canonical JSON.
func sum(previousSum attest.Digest, promises []entry) (attest.Digest, error) {
	data, err := attest.MarshalCanonical(promises)
	if err != nil {
		return attest.Digest{}, err
	}
	return attest.SHA256(append(previousSum[:], data...)), nil
}

// encode returns the line for promises, with its line feed, and its checksum. previousSum
// is the previous line's checksum.
func encode(previousSum attest.Digest, promises []entry) (data []byte, checksum attest.Digest, err error) {
	checksum, err = sum(previousSum, promises)
	if err != nil {
		return nil, checksum, err
	}
	data, err = attest.MarshalCanonical(line{promises, checksum})
	if err != nil {
		return nil, checksum, err
	}
	if len(data) >= maxLine {
		return nil, checksum, fmt.Errorf("line of %d bytes, at most %d allowed", len(data), maxLine-1)
	}
	return append(data, '\n'), checksum, nil
}

// parse parses a line without its line feed, and verifies its checksum. previousSum is
// the previous line's checksum. It refuses a line without promises, or with an incomplete
// one.
func parse(previousSum attest.Digest, data []byte) (line, error) {
	var l line
	if err := attest.UnmarshalStrict(data, maxLine, &l); err != nil {
		return line{}, err
	}
	want, err := sum(previousSum, l.Promises)
	if err != nil {
		return line{}, err
	}
	if l.Sum != want {
		return line{}, errors.New("its checksum does not match it and the lines before it")
	}
	if len(l.Promises) == 0 {
		return line{}, errors.New("it promises nothing")
	}
	for _, e := range l.Promises {
		if e.Certificate == "" || len(e.Certificate) > maxCertificate || len(e.SHA512) == 0 || e.Release.IsZero() || e.Statement.IsZero() {
			return line{}, errors.New("a promise in it lacks the certificate, the bytes or the decision")
		}
	}
	return l, nil
}

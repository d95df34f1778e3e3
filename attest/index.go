package attest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/canonical"
)

// MaxIndex is the size limit of a repository index in bytes. It applies to the signed file,
// not to the package lists that the file names. Debian's Release file is 200 KiB, and the
// largest pacman database is 10 MiB.
const MaxIndex = 64 << 20

// IndexFile identifies the signed file that a package manager reads first, such as apt's
// Release file or a pacman database. Size is in bytes.
type IndexFile struct {
	SHA256 Digest
	SHA512 Digest512
	Size   int64
}

// IndexRequest is a publisher's signed request to sign a repository index. It contains no
// time or counter, so repeating a request for the same file and index yields the same
// statement.
type IndexRequest struct {
	Publisher string
	Suite     string
	Index     string // name of the index in the policy
	File      IndexFile
}

// indexSubject is the name of the index file in the subject of an in-toto statement.
const indexSubject = "index"

// check returns an error if f lacks a digest or its size is out of range.
func (f IndexFile) check() error {
	if f.SHA256.IsZero() || f.SHA512.IsZero() {
		return malformed("digest of the index file missing")
	}
	if f.Size < 1 || f.Size > MaxIndex {
		return malformed("index file of %d bytes, 1 to %d allowed", f.Size, MaxIndex)
	}
	return nil
}

// walkSubject reads or writes the end of a statement whose only subject is the index file.
func (f *IndexFile) walkSubject(w *canonical.Walk, predicateType string) {
	w.Hex(`},"predicateType":"`+predicateType+oneSubject, f.SHA256[:])
	w.Hex(`,"sha512":`, f.SHA512[:])
	w.Text(`},"name":"` + indexSubject + `"}]}`)
}

// Check returns nil if the request is well-formed, else an error that wraps [ErrMalformed].
func (r IndexRequest) Check() error {
	for what, name := range map[string]string{"publisher": r.Publisher, "suite": r.Suite, "index": r.Index} {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("index request: %s: %w", what, err)
		}
	}
	if err := r.File.check(); err != nil {
		return fmt.Errorf("index request: %w", err)
	}
	return nil
}

// Encode returns the request in canonical JSON: the payload of its envelope. It fails if [IndexRequest.Check] does.
func (r IndexRequest) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

// walk reads or writes r as an in-toto statement in canonical JSON.
func (r *IndexRequest) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"index":`, &r.Index)
	canonical.Word(w, `,"publisher":`, &r.Publisher)
	canonical.Number(w, `,"size":`, &r.File.Size)
	canonical.Word(w, `,"suite":`, &r.Suite)
	r.File.walkSubject(w, IndexRequestType)
}

// Seal signs the request with the publisher's key.
func (r IndexRequest) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("index request", r.Publisher, key, r.Encode)
}

// ParseIndexRequest reads a payload and verifies no signature; [OpenIndexRequest] does both.
func ParseIndexRequest(payload []byte) (IndexRequest, error) {
	return parseStatement[IndexRequest]("index request", payload)
}

// OpenIndexRequest verifies the signature with the key of the publisher that the
// request names, and returns the request.
func OpenIndexRequest(e *Envelope, publishers Keys) (IndexRequest, error) {
	return openStatement("index request", e, ParseIndexRequest, func(r IndexRequest) string { return r.Publisher }, publishers)
}

// GroundCoverage is the [Ground], or justification, of a decision about a repository index
// that satisfies its [IndexRule].
const GroundCoverage Ground = "coverage"

// IndexRule determines which packages of an index must be covered, unless the admins exempt
// them. A package is covered if the log has a still valid decision to sign exactly its
// bytes (for an rpm, the bytes before reprosign signed it), and the index describes it as
// that decision does.
type IndexRule string

// The rules, from the weakest to the strictest.
const (
	IndexReport IndexRule = "report" // no package must be covered; uncovered packages are only counted
	// IndexNew requires coverage of the packages that the last signed index did not list in
	// the same way.
	IndexNew IndexRule = "new"
	IndexAll IndexRule = "all" // both new and unchanged packages must be covered
)

// IndexRules returns all rules, from the weakest to the strictest.
func IndexRules() []IndexRule { return []IndexRule{IndexReport, IndexNew, IndexAll} }

// Key is a short identifier of a package or file: the first 8 bytes of a SHA-256. It is
// long enough for a lookup among millions, but too short for verification.
type Key [8]byte

// KeyOf returns the key of a digest.
func KeyOf(d Digest) Key { return Key(d[:len(Key{})]) }

// KeyOfPackage returns the key of a package in one architecture. All versions of the
// package have the same key.
func KeyOfPackage(name, architecture string) Key {
	return KeyOf(SHA256([]byte(name + "\x00" + architecture)))
}

// Removed identifies a package file that left the index without a successor. The file may
// return as long as no other version of the package has been listed. That other version can
// be for a specific architecture or for all architectures, so a file is recorded twice. For
// example, a file of hello for amd64 has one record for hello on amd64, and one for hello
// on "all". Records of this type also encode the epochs of rpm files; see
// [IndexDecision].Removed.
type Removed struct {
	Package Key
	File    Key // key of the file's SHA-256
}

// Counts breaks down the packages of an index by the reason why they may be listed. The
// remaining packages, Packages - Covered - Exempt - Kept, are not covered, which only
// [IndexReport] allows.
type Counts struct {
	Packages int // all packages
	Covered  int // covered packages, as [IndexRule] defines them
	Exempt   int // uncovered packages with an [ApprovalListing] or a [NameExemption]
	Kept     int // other uncovered packages that stay from the last signed index
	// Uncompared counts the covered packages whose relations (dependencies, conflicts and
	// similar fields) could not be compared with the index, because they were decided
	// before rebuilders had to vote on relations. It applies only to an index that compares
	// relations.
	Uncompared int
}

// IndexDecision is the signer's decision to sign a repository index: the index satisfies
// its rule and is the successor of the previous index. The decision and the certificate
// together determine every byte of the OpenPGP signatures.
//
// A package must not go back to an older version, so each decision lists the files that
// left the index, in Removed and Barred. These lists tell a signer which files may not
// return, even if it never read the older indexes.
type IndexDecision struct {
	Signer       string // name of the signer's key that signs this decision
	Request      Digest
	Policy       Digest // digest of the policy in force at the decision
	PolicySerial uint64
	Suite        string
	Index        string
	File         IndexFile
	Rule         IndexRule
	// Decided is when the signer evaluated the index. It is also the creation time of the
	// OpenPGP signatures.
	Decided Time
	// Date and ValidUntil are fields of the index, zero if it has none.
	Date, ValidUntil Time
	// Previous is the decision about the previous index, zero for the first one.
	Previous Digest
	Counts   Counts
	// Removed lists the files that have just left the index with no other version of
	// their package in their place. It omits those that the log still records as removed.
	// It may also list files that gave way to a lower version. For an rpm file that
	// leaves, it also holds records that encode the file's epoch; see package coverage.
	// It is sorted by package, then by file.
	Removed []Removed
	// Barred lists the files that another version of their package has just replaced. They
	// may return only as docs/spec/coverage.md allows. It is sorted.
	Barred []Key
}

// Check returns nil if the decision is well-formed, else an error that wraps [ErrMalformed].
func (d IndexDecision) Check() error {
	for what, name := range map[string]string{"signer": d.Signer, "suite": d.Suite, "index": d.Index} {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("index decision: %s: %w", what, err)
		}
	}
	if err := d.File.check(); err != nil {
		return fmt.Errorf("index decision: %w", err)
	}
	if d.Request.IsZero() || d.Policy.IsZero() || !isPolicySerial(d.PolicySerial) || d.Decided.IsZero() {
		return fmt.Errorf("index decision: %w", malformed("request, policy or time missing"))
	}
	if !slices.Contains(IndexRules(), d.Rule) {
		return fmt.Errorf("index decision: %w", malformed("rule %q", clip(string(d.Rule))))
	}
	if !d.ValidUntil.IsZero() && d.ValidUntil <= d.Date {
		return fmt.Errorf("index decision: %w", malformed("valid until %v, dated %v", d.ValidUntil, d.Date))
	}
	c := d.Counts
	anyNegative := min(c.Packages, c.Covered, c.Exempt, c.Kept) < 0
	if anyNegative || c.Covered+c.Exempt+c.Kept > c.Packages {
		return fmt.Errorf("index decision: %w", malformed("%d packages, of which %d covered, %d exempt and %d kept", c.Packages, c.Covered, c.Exempt, c.Kept))
	}
	if c.Uncompared < 0 || c.Uncompared > c.Covered {
		return fmt.Errorf("index decision: %w", malformed("%d covered packages, of which %d uncompared", c.Covered, c.Uncompared))
	}
	if d.Previous.IsZero() && len(d.Removed)+len(d.Barred) > 0 {
		return fmt.Errorf("index decision: %w", malformed("the first index of a suite lists removed packages"))
	}
	if !isAscending(d.Removed, compareRemoved) || !isAscending(d.Barred, compareKeys) {
		return fmt.Errorf("index decision: %w", malformed("removed packages are not sorted or listed twice"))
	}
	return nil
}

// isAscending reports whether list is sorted and contains no value twice.
func isAscending[T any](list []T, compare func(a, b T) int) bool {
	for i := 1; i < len(list); i++ {
		if compare(list[i-1], list[i]) >= 0 {
			return false
		}
	}
	return true
}

func compareKeys(a, b Key) int { return bytes.Compare(a[:], b[:]) }

func compareRemoved(a, b Removed) int {
	if c := compareKeys(a.Package, b.Package); c != 0 {
		return c
	}
	return compareKeys(a.File, b.File)
}

// SortRemoved sorts r as [IndexDecision].Removed requires it.
func SortRemoved(r []Removed) { slices.SortFunc(r, compareRemoved) }

// SortKeys sorts k as [IndexDecision].Barred requires it.
func SortKeys(k []Key) { slices.SortFunc(k, compareKeys) }

// Encode returns the decision in canonical JSON: the payload of its envelope. It fails if
// [IndexDecision.Check] does, or if the payload exceeds [MaxPayload]. That limit leaves
// room for about 15,000 removed packages or 60,000 replaced packages in one decision.
func (d IndexDecision) Encode() ([]byte, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	payload, err := writeStatement(d.walk)
	if err == nil && len(payload) > MaxPayload {
		err = fmt.Errorf("index decision: %w", malformed("%d packages left the index at the same time, more than a decision can list; remove them in several steps",
			len(d.Removed)/2+len(d.Barred))) // a removed file has two entries
	}
	return payload, err
}

// walk reads or writes d as an in-toto statement in canonical JSON.
func (d *IndexDecision) walk(w *canonical.Walk) {
	walkPacked(w, beginStatement+`{"barred":`, &d.Barred)
	canonical.Number(w, `,"counts":{"covered":`, &d.Counts.Covered)
	canonical.Number(w, `,"exempt":`, &d.Counts.Exempt)
	canonical.Number(w, `,"kept":`, &d.Counts.Kept)
	canonical.Number(w, `,"packages":`, &d.Counts.Packages)
	// The member is omitted if its value is 0.
	if w.Has(`,"uncompared":`, `0`, d.Counts.Uncompared != 0) {
		canonical.Number(w, "", &d.Counts.Uncompared)
	}
	w.Text(`}`)
	walkTimeUnlessZero(w, `,"date":`, &d.Date)
	walkTime(w, `,"decided":`, &d.Decided)
	w.Text(`,"ground":"` + string(GroundCoverage) + `"`)
	canonical.Word(w, `,"index":`, &d.Index)
	w.Hex(`,"policy":`, d.Policy[:])
	canonical.Number(w, `,"policySerial":`, &d.PolicySerial)
	w.HexUnlessZero(`,"previous":"`, d.Previous[:])
	walkPacked(w, `,"removed":`, &d.Removed)
	w.Hex(`,"request":`, d.Request[:])
	canonical.Word(w, `,"rule":`, &d.Rule)
	canonical.Word(w, `,"signer":`, &d.Signer)
	canonical.Number(w, `,"size":`, &d.File.Size)
	canonical.Word(w, `,"suite":`, &d.Suite)
	walkTimeUnlessZero(w, `,"validUntil":`, &d.ValidUntil)
	d.File.walkSubject(w, IndexDecisionType)
}

// walkPacked reads or writes a list of values of a fixed size as one string in base64.
func walkPacked[T any](w *canonical.Walk, before string, list *[]T) {
	var raw []byte
	if !w.Reading() {
		raw, _ = binary.Append(nil, binary.BigEndian, *list) // cannot fail for values of a fixed size
	}
	w.Base64(before, &raw)
	if !w.Reading() {
		return
	}
	var one T
	size := binary.Size(one)
	if len(raw)%size != 0 {
		w.Fail(malformed("%d bytes are not a list of values of %d bytes", len(raw), size))
		return
	}
	if len(raw) > 0 {
		*list = make([]T, len(raw)/size)
		_, _ = binary.Decode(raw, binary.BigEndian, *list) // cannot fail, because raw has exactly the size of the list
	}
}

// Seal signs the decision with the signer's statement key.
func (d IndexDecision) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("index decision", d.Signer, key, d.Encode)
}

// ParseIndexDecision reads a payload and verifies no signature; [OpenIndexDecision] does both.
func ParseIndexDecision(payload []byte) (IndexDecision, error) {
	return parseStatement[IndexDecision]("index decision", payload)
}

// OpenIndexDecision verifies the signature with the statement key of the signer that the
// decision names, and returns the decision.
func OpenIndexDecision(e *Envelope, signers Keys) (IndexDecision, error) {
	return openStatement("index decision", e, ParseIndexDecision, func(d IndexDecision) string { return d.Signer }, signers)
}

// IndexSigned is the signer's statement that the signing device (HSM) made the listed
// signatures for an [IndexDecision]. It is logged, so that monitors can compare the log
// with the HSM's signature count.
type IndexSigned struct {
	Signer      string
	Decision    Digest
	LogIndex    int64  // number of the decision's log entry, from 0
	Certificate string // fingerprint of the signing key, 40 upper-case hexadecimal digits
	Signatures  []IndexSignature
}

// IndexSignature is one signature: its kind and the SHA-256 of its binary packet. An
// [IndexSigned] has at most one of each kind, sorted by kind.
type IndexSignature struct {
	Kind      SignatureKind
	Signature Digest
}

// Check returns nil if the statement is well-formed, else an error that wraps [ErrMalformed].
func (s IndexSigned) Check() error {
	if err := CheckName(s.Signer); err != nil {
		return fmt.Errorf("index signed: signer: %w", err)
	}
	if err := CheckFingerprint(s.Certificate); err != nil {
		return fmt.Errorf("index signed: %w", err)
	}
	if s.Decision.IsZero() || !isLogIndex(s.LogIndex) || len(s.Signatures) == 0 {
		return fmt.Errorf("index signed: %w", malformed("decision, log index or signatures missing"))
	}
	kinds := []SignatureKind{Cleartext, DetachedBinary}
	for i, g := range s.Signatures {
		wellFormed := slices.Contains(kinds, g.Kind) && !g.Signature.IsZero()
		outOfOrder := i > 0 && s.Signatures[i-1].Kind >= g.Kind
		if !wellFormed || outOfOrder {
			return fmt.Errorf("index signed: %w", malformed("signature of kind %q has no digest, is not sorted or is listed twice", clip(string(g.Kind))))
		}
	}
	return nil
}

// Encode returns the statement in canonical JSON: the payload of its envelope. It fails if [IndexSigned.Check] does.
func (s IndexSigned) Encode() ([]byte, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	return writeStatement(s.walk)
}

// walk reads or writes s as an in-toto statement in canonical JSON.
func (s *IndexSigned) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"certificate":`, &s.Certificate)
	canonical.Number(w, `,"logIndex":`, &s.LogIndex)
	canonical.List(w, `,"signatures":`, &s.Signatures, func(g *IndexSignature) {
		canonical.Word(w, `{"kind":`, &g.Kind)
		w.Hex(`,"signature":`, g.Signature[:])
		w.Text(`}`)
	})
	canonical.Word(w, `,"signer":`, &s.Signer)
	w.Hex(`},"predicateType":"`+IndexSignedType+oneSubject, s.Decision[:])
	w.Text(`},"name":"decision"}]}`)
}

// Seal signs the statement with the signer's statement key.
func (s IndexSigned) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("index signed", s.Signer, key, s.Encode)
}

// ParseIndexSigned reads a payload and verifies no signature; [OpenIndexSigned] does both.
func ParseIndexSigned(payload []byte) (IndexSigned, error) {
	return parseStatement[IndexSigned]("index signed", payload)
}

// OpenIndexSigned verifies the signature with the statement key of the signer that the
// statement names, and returns the statement.
func OpenIndexSigned(e *Envelope, signers Keys) (IndexSigned, error) {
	return openStatement("index signed", e, ParseIndexSigned, func(s IndexSigned) string { return s.Signer }, signers)
}

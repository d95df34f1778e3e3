package translog

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Limits of checkpoints.
const (
	// MaxCheckpoint is the size limit of a signed checkpoint in bytes. It is enough for the
	// log's signature and 16 cosignatures of the largest kind.
	MaxCheckpoint = 64 << 10
	// MaxTreeSize is the largest number of entries in a log: the largest integer that JSON
	// numbers represent exactly.
	MaxTreeSize = 1<<53 - 1
	// MaxOrigin is the size limit of a log's name in bytes.
	MaxOrigin = 253
)

// emptyRoot is the root of the tree without leaves: SHA-256 of nothing.
var emptyRoot = tlog.Hash(attest.SHA256(nil))

// Checkpoint is the state of a log at one time: its name (origin), its number of entries and
// the root hash over all of them.
type Checkpoint struct {
	Origin string
	Size   int64
	Root   tlog.Hash
}

// CheckOrigin returns an error unless s can be the name of a log: a host name in lower
// case, without port and path. The name must have this form because cosign derives it from
// the log's URL.
func CheckOrigin(s string) error {
	if s == "" || len(s) > MaxOrigin {
		return malformed("log origin of %d bytes, 1 to %d allowed", len(s), MaxOrigin)
	}
	for label := range strings.SplitSeq(s, ".") {
		if !isHostLabel(label) {
			return malformed("log origin %.80q is not a bare host name in lower case", s)
		}
	}
	return nil
}

// isHostLabel reports whether a text can stand between the dots of a host name in lower case.
func isHostLabel(label string) bool {
	if label == "" || len(label) > 63 {
		return false
	}
	if label[0] == '-' || label[len(label)-1] == '-' {
		return false
	}
	return strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

// check validates the origin and the size, and that an empty tree has the empty root.
func (c Checkpoint) check() error {
	if err := CheckOrigin(c.Origin); err != nil {
		return err
	}
	if c.Size < 0 || c.Size > MaxTreeSize {
		return malformed("tree size %d, 0 to %d allowed", c.Size, int64(MaxTreeSize))
	}
	if c.Size == 0 && c.Root != emptyRoot {
		return malformed("tree size is 0, but the root is not the root of an empty tree")
	}
	return nil
}

// text returns the note text that the log signs: origin, size and root, without extension
// lines.
func (c Checkpoint) text() string {
	return fmt.Sprintf("%s\n%d\n%s\n", c.Origin, c.Size, c.Root)
}

// Sign returns the checkpoint as a signed note. key must be an Ed25519 key named c.Origin.
// The caller must store the tree durably first, because a signed checkpoint cannot be
// revoked.
func (c Checkpoint) Sign(key attest.SigningKey) ([]byte, error) {
	if err := checkLogKey(key.VerifierKey); err != nil {
		return nil, fmt.Errorf("signing checkpoint: %w", err)
	}
	if err := c.check(); err != nil {
		return nil, fmt.Errorf("signing checkpoint: %w", err)
	}
	if c.Origin != key.Name() {
		return nil, fmt.Errorf("signing checkpoint: its origin is %q, but the key belongs to %q", c.Origin, key.Name())
	}
	signed, err := note.Sign(&note.Note{Text: c.text()}, noteSigner{key})
	if err != nil {
		return nil, fmt.Errorf("signing checkpoint: %w", err)
	}
	return signed, nil
}

// OpenCheckpoint verifies the log's signature on a signed note, and returns the checkpoint in
// it. The key's name must be the origin. Signatures by other keys, such as cosignatures, are
// ignored; see [Witnesses].
func OpenCheckpoint(signed []byte, key attest.VerifierKey) (Checkpoint, error) {
	c, err := openCheckpoint(signed, key)
	if err != nil {
		return Checkpoint{}, fmt.Errorf("opening checkpoint: %w", err)
	}
	return c, nil
}

func openCheckpoint(signed []byte, key attest.VerifierKey) (Checkpoint, error) {
	if err := checkLogKey(key); err != nil {
		return Checkpoint{}, err
	}
	text, err := openNote(signed, key.Name(), key)
	if err != nil {
		return Checkpoint{}, err
	}
	c, err := parseText(text)
	if err != nil {
		return Checkpoint{}, err
	}
	if c.Origin != key.Name() {
		return Checkpoint{}, fmt.Errorf("checkpoint of log %q, expected %q", c.Origin, key.Name())
	}
	return c, nil
}

// openNote verifies that at least one of keys signed the note, and returns its text. log is
// the log's name, for errors.
func openNote(signed []byte, log string, keys ...attest.VerifierKey) (string, error) {
	opened, err := openSigned(signed, log, keys)
	if err != nil {
		return "", err
	}
	return opened.Text, nil
}

// openSigned is [openNote], but also returns the verified signatures.
func openSigned(signed []byte, log string, keys []attest.VerifierKey) (*note.Note, error) {
	if len(signed) > MaxCheckpoint {
		return nil, malformed("%d bytes, at most %d allowed", len(signed), MaxCheckpoint)
	}
	verifiers := make([]note.Verifier, len(keys))
	for i, k := range keys {
		verifiers[i] = noteVerifier{k}
	}
	opened, err := note.Open(signed, note.VerifierList(verifiers...))
	var unverified *note.UnverifiedNoteError
	var invalid *note.InvalidSignatureError
	switch {
	case errors.As(err, &unverified):
		return nil, fmt.Errorf("%w: no signature of log %q", attest.ErrBadSignature, log)
	case errors.As(err, &invalid):
		return nil, fmt.Errorf("%w of log %q", attest.ErrBadSignature, log)
	case err != nil:
		return nil, malformed("%w", err)
	}
	return opened, nil
}

// parseText parses the text of a checkpoint. It accepts only the canonical form that
// [Checkpoint.text] produces.
func parseText(text string) (Checkpoint, error) {
	lines := strings.Split(text, "\n")
	if len(lines) != 4 || lines[3] != "" {
		return Checkpoint{}, malformed("checkpoint has other lines than origin, size and root")
	}
	size, err := strconv.ParseInt(lines[1], 10, 64)
	if err != nil {
		return Checkpoint{}, malformed("tree size %.20q", lines[1])
	}
	root, err := tlog.ParseHash(lines[2])
	if err != nil {
		return Checkpoint{}, malformed("root hash %.50q", lines[2])
	}
	c := Checkpoint{Origin: lines[0], Size: size, Root: root}
	if err := c.check(); err != nil {
		return Checkpoint{}, err
	}
	// ParseInt and ParseHash accept several spellings of a value, but a checkpoint must have only one.
	if c.text() != text {
		return Checkpoint{}, malformed("size or root of the checkpoint is not in canonical form")
	}
	return c, nil
}

func checkLogKey(key attest.VerifierKey) error {
	if key.Algorithm() != attest.Ed25519 {
		return fmt.Errorf("log key of %q is %v, must be %v", key.Name(), key.Algorithm(), attest.Ed25519)
	}
	return CheckOrigin(key.Name())
}

// noteVerifier and noteSigner adapt the keys of package attest to the interfaces of package note.
type noteVerifier struct{ attest.VerifierKey }

func (v noteVerifier) KeyHash() uint32 { return v.ID() }
func (v noteVerifier) Verify(msg, signature []byte) bool {
	return v.VerifierKey.Verify(msg, signature) == nil
}

type noteSigner struct{ attest.SigningKey }

func (s noteSigner) KeyHash() uint32 { return s.ID() }

// LogID returns the identifier of a log in Sigstore bundles and trusted roots:
// SHA-256(name ‖ LF ‖ 0x01 ‖ public key). Its first four bytes are the key id.
func LogID(key attest.VerifierKey) (attest.Digest, error) {
	if err := checkLogKey(key); err != nil {
		return attest.Digest{}, err
	}
	public, ok := key.Public().(ed25519.PublicKey)
	if !ok {
		return attest.Digest{}, fmt.Errorf("log key of %q is a %T", key.Name(), key.Public())
	}
	return attest.SHA256(slices.Concat([]byte(key.Name()+"\n"), []byte{byte(attest.Ed25519)}, public)), nil
}

// MaxCosignatures is the size limit of a witness's response in bytes. The largest
// cosignature has 3.4 kB.
const MaxCosignatures = 32 << 10

// Cosignature records that a witness signed a checkpoint at time At, and knew of no larger
// tree of the log at that time. A witness is a party that checks that the log only grows.
type Cosignature struct {
	Witness string // the name of the witness's key
	At      attest.Time
}

// Cosign returns the line with a witness's cosignature, to be appended to the signed
// checkpoint (C2SP tlog-cosignature). key must be a witness key. Before the call the witness
// must verify the log's signature and call [CheckConsistency]; Cosign does neither.
func Cosign(signed []byte, key attest.SigningKey, at attest.Time) ([]byte, error) {
	text, err := noteText(signed)
	if err != nil {
		return nil, fmt.Errorf("cosigning checkpoint: %w", err)
	}
	cosignature, err := key.Cosign(text, at)
	if err != nil {
		return nil, err
	}
	return cosignatureLine(key.VerifierKey, cosignature), nil
}

// FindCosignature verifies the cosignature by key on a signed checkpoint. answer is the
// body of the witness's response (C2SP tlog-witness, status 200). It returns the signature
// line, as [Cosign] writes it, and its parsed form. Lines of other keys are ignored. It
// returns an error if answer is malformed, or has no valid cosignature by key.
func FindCosignature(signed, answer []byte, key attest.VerifierKey) ([]byte, Cosignature, error) {
	line, c, err := findCosignature(signed, answer, key)
	if err != nil {
		return nil, Cosignature{}, fmt.Errorf("cosignature of %q: %w", key.Name(), err)
	}
	return line, c, nil
}

func findCosignature(signed, answer []byte, key attest.VerifierKey) ([]byte, Cosignature, error) {
	if len(answer) > MaxCosignatures {
		return nil, Cosignature{}, malformed("answer of %d bytes, at most %d allowed", len(answer), MaxCosignatures)
	}
	text, err := noteText(signed)
	if err != nil {
		return nil, Cosignature{}, err
	}
	// In a note, the last empty line ends the signed text. A witness could therefore extend
	// the verified text by putting an empty line into its response.
	if len(answer) == 0 || answer[0] == '\n' || bytes.Contains(answer, []byte("\n\n")) {
		return nil, Cosignature{}, malformed("answer is not a list of signature lines")
	}
	cosigned := bytes.Join([][]byte{text, answer}, []byte("\n"))
	found, err := openCosignatures(cosigned, Witnesses{Keys: []attest.VerifierKey{key}})
	if err != nil {
		return nil, Cosignature{}, err
	}
	if len(found) == 0 {
		return nil, Cosignature{}, fmt.Errorf("%w: the answer has no cosignature by this witness", attest.ErrBadSignature)
	}
	return cosignatureLine(key, found[0].bytes), found[0].Cosignature, nil
}

// verifiedCosignature is a cosignature with its bytes.
type verifiedCosignature struct {
	Cosignature

	bytes []byte
}

// openCosignatures verifies the cosignatures by the given witnesses, and returns them in the order of
// their lines. It ignores the lines of all other keys.
func openCosignatures(signed []byte, w Witnesses) ([]verifiedCosignature, error) {
	if len(signed) > MaxCheckpoint {
		return nil, malformed("%d bytes, at most %d allowed", len(signed), MaxCheckpoint)
	}
	var out []verifiedCosignature
	verifiers := make([]note.Verifier, len(w.Keys))
	for i, k := range w.Keys {
		verifiers[i] = cosignatureVerifier{k, &out}
	}
	_, err := note.Open(signed, note.VerifierList(verifiers...))
	var unverified *note.UnverifiedNoteError
	var invalid *note.InvalidSignatureError
	switch {
	case errors.As(err, &unverified):
		// No line is by one of these witnesses.
		return nil, nil
	case errors.As(err, &invalid):
		return nil, fmt.Errorf("%w: bad cosignature of witness %q", attest.ErrBadSignature, invalid.Name)
	case err != nil:
		return nil, malformed("%w", err)
	}
	return out, nil
}

// noteText returns the part of a signed note that is signed.
func noteText(signed []byte) ([]byte, error) {
	i := bytes.LastIndex(signed, []byte("\n\n"))
	if i < 0 {
		return nil, malformed("no signed note")
	}
	return signed[:i+1], nil
}

func cosignatureLine(key attest.VerifierKey, cosignature []byte) []byte {
	line := append(binary.BigEndian.AppendUint32(nil, key.ID()), cosignature...)
	return fmt.Appendf(nil, "— %s %s\n", key.Name(), base64.StdEncoding.EncodeToString(line))
}

// cosignatureVerifier adapts a witness's key to [note.Verifier]. Package note verifies only
// the first line by each key, so no witness is counted twice.
type cosignatureVerifier struct {
	attest.VerifierKey

	found *[]verifiedCosignature // Verify appends each valid cosignature
}

func (v cosignatureVerifier) KeyHash() uint32 { return v.ID() }
func (v cosignatureVerifier) Verify(text, cosignature []byte) bool {
	at, err := v.VerifyCosignature(text, cosignature)
	if err == nil {
		*v.found = append(*v.found, verifiedCosignature{Cosignature{v.Name(), at}, cosignature})
	}
	return err == nil
}

// MaxWitnesses is the largest number of trusted witnesses.
const MaxWitnesses = 32

// ErrNotWitnessed indicates that too few witnesses have cosigned a checkpoint.
var ErrNotWitnessed = errors.New("not cosigned by enough witnesses")

// Witnesses lists the trusted witnesses, and how many of them must cosign a checkpoint. A
// witness cosigns a checkpoint of the log after checking that no earlier entry has changed.
// The zero value requires no witnesses.
type Witnesses struct {
	Keys   []attest.VerifierKey // witness keys, see [attest.Cosignature]
	Quorum int
}

// Check returns an error if there are too many keys, if a key is not a cosigning key, if a
// name or a key occurs twice, or if the quorum is negative or larger than the number of
// keys.
func (w Witnesses) Check() error {
	if len(w.Keys) > MaxWitnesses {
		return malformed("%d witnesses, at most %d allowed", len(w.Keys), MaxWitnesses)
	}
	names := map[string]bool{}
	keys := map[attest.Digest]bool{}
	for _, k := range w.Keys {
		if !k.Algorithm().Cosigns() {
			return malformed("key of witness %q is %v, must be %v or %v", k.Name(), k.Algorithm(), attest.Cosignature, attest.CosignatureMLDSA44)
		}
		if names[k.Name()] || keys[k.Fingerprint()] {
			return malformed("witness %q or its key is listed twice", k.Name())
		}
		names[k.Name()] = true
		keys[k.Fingerprint()] = true
	}
	if w.Quorum < 0 || w.Quorum > len(w.Keys) {
		return malformed("quorum of %d out of %d witnesses", w.Quorum, len(w.Keys))
	}
	return nil
}

// Cosignatures returns the valid cosignatures by trusted witnesses on a signed checkpoint,
// sorted by time, at most one for each witness. It ignores signatures by unknown keys. It
// is an error if a trusted witness's first cosignature is invalid (C2SP signed-note). It
// does not verify the log's own signature; use [OpenCheckpoint] for that.
func (w Witnesses) Cosignatures(signed []byte) ([]Cosignature, error) {
	if err := w.Check(); err != nil {
		return nil, fmt.Errorf("opening cosignatures: %w", err)
	}
	found, err := openCosignatures(signed, w)
	if err != nil {
		return nil, fmt.Errorf("opening cosignatures: %w", err)
	}
	var out []Cosignature
	for _, v := range found {
		out = append(out, v.Cosignature)
	}
	slices.SortFunc(out, func(a, b Cosignature) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Witness, b.Witness))
	})
	return out, nil
}

// Time returns the time at which a signed checkpoint reached the witness quorum, and the
// earliest cosignatures that make up the quorum. If too few witnesses cosigned, or the
// quorum is zero, the error wraps [ErrNotWitnessed], and by holds the cosignatures that
// exist.
func (w Witnesses) Time(signed []byte) (at attest.Time, by []Cosignature, err error) {
	by, err = w.Cosignatures(signed)
	if err != nil {
		return 0, nil, err
	}
	if w.Quorum == 0 {
		return 0, by, fmt.Errorf("%w: the quorum is zero", ErrNotWitnessed)
	}
	if len(by) < w.Quorum {
		return 0, by, fmt.Errorf("%w: %d of %d", ErrNotWitnessed, len(by), w.Quorum)
	}
	return by[w.Quorum-1].At, by[:w.Quorum], nil
}

// WitnessesOf returns the witnesses of a policy or a trust file.
func WitnessesOf(w policy.Witnesses) Witnesses {
	set := Witnesses{Quorum: w.Quorum}
	for _, k := range w.Keys {
		set.Keys = append(set.Keys, k.Key)
	}
	return set
}

// Origin returns the first line of a signed note. For a checkpoint this is the name of the
// log. Use it only to choose the keys for verification.
func Origin(signed []byte) string {
	line, _, _ := bytes.Cut(signed, []byte("\n"))
	return string(line)
}

// OpenForeign verifies a checkpoint of any log that follows C2SP tlog-checkpoint, not only
// of reprosign. Its origin need not be a host name, and it can have extension lines, which
// are not returned. keys are the keys of the log. At least one of them must have signed, and
// a bad signature by any of them is an error. The root of an empty tree is not checked here,
// but in [CheckConsistency].
func OpenForeign(signed []byte, origin string, keys ...attest.VerifierKey) (Checkpoint, error) {
	c, err := openForeign(signed, origin, keys)
	if err != nil {
		return Checkpoint{}, fmt.Errorf("opening checkpoint: %w", err)
	}
	return c, nil
}

func openForeign(signed []byte, origin string, keys []attest.VerifierKey) (Checkpoint, error) {
	text, err := openNote(signed, origin, keys...)
	if err != nil {
		return Checkpoint{}, err
	}
	c, err := parseForeign(text)
	if err != nil {
		return Checkpoint{}, err
	}
	if c.Origin != origin {
		return Checkpoint{}, fmt.Errorf("checkpoint of log %.80q, expected %.80q", c.Origin, origin)
	}
	return c, nil
}

// ReadForeign reads the same checkpoints as [OpenForeign] without verifying them.
func ReadForeign(signed []byte) (Checkpoint, error) {
	text, err := noteText(signed)
	if err != nil {
		return Checkpoint{}, err
	}
	return parseForeign(string(text))
}

// parseForeign reads origin, size and root from the text of a checkpoint, and skips its extension lines.
func parseForeign(text string) (Checkpoint, error) {
	lines := strings.SplitN(text, "\n", 4)
	if len(lines) != 4 || strings.HasPrefix(lines[3], "\n") || strings.Contains(lines[3], "\n\n") {
		return Checkpoint{}, malformed("checkpoint has an empty line, or fewer lines than origin, size and root")
	}
	size, err := strconv.ParseInt(lines[1], 10, 64)
	if err != nil || size < 0 || size > MaxTreeSize || strconv.FormatInt(size, 10) != lines[1] {
		return Checkpoint{}, malformed("tree size %.20q", lines[1])
	}
	root, err := tlog.ParseHash(lines[2])
	if err != nil || root.String() != lines[2] {
		return Checkpoint{}, malformed("root hash %.50q", lines[2])
	}
	return Checkpoint{Origin: lines[0], Size: size, Root: root}, nil
}

// Prune returns the signed checkpoint with only the signatures of keys, because anyone
// could have added the others. It returns an error unless at least one of keys has signed.
func Prune(signed []byte, keys ...attest.VerifierKey) ([]byte, error) {
	opened, err := openSigned(signed, Origin(signed), keys)
	if err != nil {
		return nil, fmt.Errorf("pruning checkpoint: %w", err)
	}
	pruned := []byte(opened.Text + "\n")
	for _, s := range opened.Sigs {
		pruned = fmt.Appendf(pruned, "— %s %s\n", s.Name, s.Base64)
	}
	return pruned, nil
}

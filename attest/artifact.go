package attest

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Limits of artifact sets. Debian's largest source builds 521 artifacts.
const (
	MaxArtifacts    = 1024
	MaxArtifactName = 128
	// MaxSet bounds the files and the derived values of a set together.
	MaxSet = 1200
	// MaxArtifactSize is the largest integer that JSON numbers keep exact.
	MaxArtifactSize = 1<<53 - 1
	// MaxArtifactList bounds the canonical JSON of a full set, in bytes.
	MaxArtifactList = 512 << 10

	maxKind = 32
)

// Artifact is one built file. Kind is its format, as the agent found it: deb,
// pkg.tar.zst, rpm, sdist, wheel, executable and others. Size is in bytes.
// It can also be a value that the agent derived from a file, see [Derivation].
//
// Rebuilders vote on both digests, because one does not prove the other: the signer
// makes signatures from the SHA-512 [State], and the log lists files by SHA-256.
type Artifact struct {
	Kind   string    `json:"kind"`
	Name   string    `json:"name"`
	SHA256 Digest    `json:"sha256"`
	SHA512 Digest512 `json:"sha512"`
	Size   int64     `json:"size"`
}

// Artifacts is an artifact set: all files of one build and the values derived from them, sorted
// by name. [Artifacts.Files] returns only the files.
type Artifacts []Artifact

// ErrNoArtifacts says that an artifact set is empty.
var ErrNoArtifacts = errors.New("artifact set is empty")

// CheckArtifactName returns an error unless s can name an artifact: a file name of
// printable ASCII without spaces, slashes and backslashes, which starts with a letter
// or digit and has at most [MaxArtifactName] bytes.
func CheckArtifactName(s string) error {
	if s == "" || len(s) > MaxArtifactName {
		return malformed("artifact name of %d bytes, 1 to %d allowed", len(s), MaxArtifactName)
	}
	if !isPrintableASCII(s) || strings.ContainsAny(s, `/\`) {
		return malformed("artifact name %q contains a path separator, a space or a character outside printable ASCII", clip(s))
	}
	if !isAlphanumeric(rune(s[0])) {
		return malformed("artifact name %q does not start with a letter or digit", clip(s))
	}
	return nil
}

func (a Artifact) check() error {
	if err := checkMemberName(a.Name); err != nil {
		return err
	}
	if err := checkKind(a.Kind); err != nil {
		return malformed("artifact %q: %w", a.Name, err)
	}
	if a.Size < 0 || a.Size > MaxArtifactSize {
		return malformed("artifact %q: size %d", a.Name, a.Size)
	}
	if a.SHA256.IsZero() || a.SHA512.IsZero() {
		return malformed("artifact %q: digest missing", a.Name)
	}
	return nil
}

func checkKind(kind string) error {
	if kind == "" || len(kind) > maxKind || strings.Trim(kind, "abcdefghijklmnopqrstuvwxyz0123456789.-") != "" {
		return malformed("kind %q", clip(kind))
	}
	return nil
}

// Check returns an error that wraps [ErrMalformed] if the list is empty, beyond [MaxArtifacts]
// or [MaxSet], not sorted by name, or holds a name twice or an invalid artifact.
func (s Artifacts) Check() error {
	if len(s) == 0 {
		return fmt.Errorf("%w: %w", ErrMalformed, ErrNoArtifacts)
	}
	if err := checkMemberCount("artifacts", s, func(a Artifact) string { return a.Name }); err != nil {
		return err
	}
	for i, a := range s {
		if err := a.check(); err != nil {
			return err
		}
		if i > 0 && s[i-1].Name >= a.Name {
			return malformed("artifact %q is not sorted by name, or listed twice", a.Name)
		}
	}
	return s.checkDerived()
}

// Find returns the file or the derived value with this name. The set must be sorted.
func (s Artifacts) Find(name string) (Artifact, bool) {
	i, ok := slices.BinarySearchFunc(s, name, func(a Artifact, name string) int { return strings.Compare(a.Name, name) })
	if !ok {
		return Artifact{}, false
	}
	return s[i], true
}

// Sort puts the artifacts into the order of a set: by name, bytewise.
func (s Artifacts) Sort() {
	slices.SortFunc(s, func(a, b Artifact) int { return strings.Compare(a.Name, b.Name) })
}

// Encode returns the canonical JSON of a valid set.
func (s Artifacts) Encode() ([]byte, error) {
	if err := s.Check(); err != nil {
		return nil, fmt.Errorf("encoding artifact set: %w", err)
	}
	const usualSize = 320 // bytes of one artifact
	return canonical.Append(make([]byte, 0, usualSize*len(s)), s.Walk)
}

// Walk reads or writes the set as a part of a larger message; see package canonical.
// After reading, call [Artifacts.Check].
func (s *Artifacts) Walk(w *canonical.Walk) {
	canonical.List(w, "", (*[]Artifact)(s), func(a *Artifact) {
		canonical.Word(w, `{"kind":`, &a.Kind)
		canonical.Word(w, `,"name":`, &a.Name)
		w.Hex(`,"sha256":`, a.SHA256[:])
		w.Hex(`,"sha512":`, a.SHA512[:])
		canonical.Number(w, `,"size":`, &a.Size)
		w.Text(`}`)
	})
}

// SetDigest returns the digest that rebuilders vote on: the SHA-256 of [Artifacts.Encode].
func (s Artifacts) SetDigest() (Digest, error) {
	data, err := s.Encode()
	if err != nil {
		return Digest{}, err
	}
	return SHA256(data), nil
}

// ParseArtifacts reads an artifact set from canonical JSON.
func ParseArtifacts(data []byte) (Artifacts, error) {
	var s Artifacts
	if err := canonical.Read(data, MaxArtifactList, s.Walk); err != nil {
		return nil, fmt.Errorf("parsing artifact set: %w", err)
	}
	if err := s.Check(); err != nil {
		return nil, fmt.Errorf("parsing artifact set: %w", err)
	}
	return s, nil
}

// HashArtifact reads r to its end, once, and returns the artifact and its SHA-512
// state. It uses the same small amount of memory for a file of any size.
func HashArtifact(r io.Reader, name, kind string) (Artifact, State, error) {
	// Hashing a large file can take hours, so the name and the kind are checked first.
	if err := CheckArtifactName(name); err != nil {
		return Artifact{}, nil, err
	}
	if err := checkKind(kind); err != nil {
		return Artifact{}, nil, fmt.Errorf("artifact %q: %w", name, err)
	}
	h256, h512 := sha256.New(), sha512.New()
	size, err := io.Copy(io.MultiWriter(h256, h512), r)
	if err != nil {
		return Artifact{}, nil, fmt.Errorf("hashing artifact %q: %w", name, err)
	}
	a := Artifact{Kind: kind, Name: name, Size: size}
	h256.Sum(a.SHA256[:0])
	h512.Sum(a.SHA512[:0])
	state, err := stateOf(h512)
	if err != nil {
		return Artifact{}, nil, fmt.Errorf("hashing artifact %q: %w", name, err)
	}
	return a, state, nil
}

func stateOf(h hash.Hash) (State, error) {
	m, ok := h.(encoding.BinaryMarshaler)
	if !ok {
		return nil, errors.New("SHA-512 implementation cannot give its state")
	}
	return m.MarshalBinary()
}

// Derivation is a way to compute a small value from a built file
// (docs/spec/derived-values.md). The signer cannot compute the value without the file, so
// rebuilders vote on it too: they add it to the [Artifacts] in their vote, as an artifact
// whose kind is the derivation.
//
// The value that a derivation yields for a file must never change, because rebuilders of
// all versions must agree on it.
type Derivation string

// The derivations. At most one applies to a file.
const (
	// DeriveAuthenticode gives the Authenticode digest of an EFI program: 32 bytes of SHA-256.
	DeriveAuthenticode Derivation = "authenticode"
	// DeriveRelations gives the fields of a package by which apt or pacman decide what to install.
	DeriveRelations Derivation = "relations"
	// DeriveRPMHeader gives the header of an rpm package, which is what rpm verifies a signature over.
	DeriveRPMHeader Derivation = "rpm-header"
)

// Derivations returns all derivations, sorted.
func Derivations() []Derivation {
	return []Derivation{DeriveAuthenticode, DeriveRelations, DeriveRPMHeader}
}

// NameFor returns the artifact name of the value that d derives from file: FILE/DERIVATION.
// File names cannot contain a slash, so a build cannot forge a derived value, and no file
// of an earlier release can be mistaken for one.
func (d Derivation) NameFor(file string) string { return file + "/" + string(d) }

// SplitDerived is the inverse of [Derivation.NameFor]. If name is a plain file name, it
// returns name and "".
func SplitDerived(name string) (file string, d Derivation) {
	file, rest, _ := strings.Cut(name, "/")
	return file, Derivation(rest)
}

// IsDerived reports whether an artifact's name refers to a derived value rather than a
// file.
func IsDerived(name string) bool { return strings.Contains(name, "/") }

// Hash is like [HashArtifact], but hashes the value that d derived from file, and names the
// artifact with [Derivation.NameFor].
func (d Derivation) Hash(value io.Reader, file string) (Artifact, State, error) {
	a, state, err := HashArtifact(value, file, string(d))
	if err != nil {
		return Artifact{}, nil, err
	}
	a.Name = d.NameFor(file)
	return a, state, nil
}

// Derivation returns how the artifact was derived, or "" if it is a file.
func (a Artifact) Derivation() Derivation {
	_, d := SplitDerived(a.Name)
	return d
}

// Files returns a copy of the set without its derived values.
func (s Artifacts) Files() Artifacts {
	return slices.DeleteFunc(slices.Clone(s), func(a Artifact) bool { return IsDerived(a.Name) })
}

// Files returns a copy of the decided artifacts without the derived values.
func (d Decision) Files() []Agreed {
	return slices.DeleteFunc(slices.Clone(d.Artifacts), func(a Agreed) bool { return IsDerived(a.Name) })
}

// checkMemberName checks that name is a valid name for a file or for a derived value.
func checkMemberName(name string) error {
	if file, d := SplitDerived(name); slices.Contains(Derivations(), d) {
		name = file
	}
	return CheckArtifactName(name)
}

// checkDerived checks that each derived value in s belongs to a file in s and has its
// derivation as its kind. s must be sorted.
func (s Artifacts) checkDerived() error {
	for _, a := range s {
		file, d := SplitDerived(a.Name)
		if d == "" {
			continue
		}
		if _, ok := s.Find(file); !ok || a.Kind != string(d) {
			return malformed("derived value %q has no file in the set, or is not of kind %s", a.Name, d)
		}
	}
	return nil
}

// checkMemberCount checks that list has 1 to [MaxSet] members, of which at most
// [MaxArtifacts] are files. The argument what names the members in errors.
func checkMemberCount[T any](what string, list []T, name func(T) string) error {
	files := 0
	for _, member := range list {
		if !IsDerived(name(member)) {
			files++
		}
	}
	switch {
	case files > MaxArtifacts:
		return malformed("%d %s, at most %d allowed", files, what, MaxArtifacts)
	case len(list) == 0 || len(list) > MaxSet:
		return malformed("%d %s with the derived values, 1 to %d allowed", len(list), what, MaxSet)
	}
	return nil
}

// DeriveParameter is the recipe parameter that lists the recipe's derivations, sorted and
// separated by single spaces. It applies to every back-end. A rebuilder that does not know
// the parameter refuses the recipe.
const DeriveParameter = "derive"

// Derivations parses the recipe's [DeriveParameter]. It returns nil if the parameter is
// absent. Errors wrap [ErrMalformed].
func (r Recipe) Derivations() ([]Derivation, error) {
	value, given := r.Parameters[DeriveParameter]
	if !given {
		return nil, nil
	}
	var list []Derivation
	for word := range strings.SplitSeq(value, " ") {
		d := Derivation(word)
		outOfOrder := len(list) > 0 && list[len(list)-1] >= d
		if !slices.Contains(Derivations(), d) || outOfOrder {
			return nil, malformed("parameter %q is %q; it must list some of %v, in this order", DeriveParameter, clip(value), Derivations())
		}
		list = append(list, d)
	}
	return list, nil
}

// WithDerivations returns a copy of the recipe whose [DeriveParameter] names the
// derivations in list. Unknown derivations are ignored.
func (r Recipe) WithDerivations(list ...Derivation) Recipe {
	var words []string
	for _, d := range Derivations() {
		if slices.Contains(list, d) {
			words = append(words, string(d))
		}
	}
	// Unlike maps.Clone, this gives a map that can be written to even if Parameters is nil.
	r.Parameters = maps.Collect(maps.All(r.Parameters))
	delete(r.Parameters, DeriveParameter)
	if words != nil {
		r.Parameters[DeriveParameter] = strings.Join(words, " ")
	}
	return r
}

// State is the internal state of SHA-512 after it has read a whole artifact, in Go's
// encoding (docs/spec/sha512-state.md). An OpenPGP signature hashes the file and then a
// few more bytes. With the state, the signer can do that without the file.
//
// Rebuilders do not vote on states. Call [State.Check] with an agreed artifact before you
// use one. A state contains up to 127 bytes of the end of the file, so it must stay secret
// as long as the digests.
type State []byte

// StateSize is the length of a state in bytes.
const StateSize = 204

const (
	stateMagic = "sha\x07"
	stateBlock = 4 + 64   // offset of the partial block
	stateCount = 68 + 128 // offset of the byte count
)

// ErrBadState says that a state is damaged or belongs to another file.
var ErrBadState = errors.New("SHA-512 state does not match its artifact")

// Check returns nil if the state belongs to the artifact: it was made from a.Size bytes and
// gives a.SHA512. Otherwise the error wraps [ErrBadState].
func (s State) Check(a Artifact) error {
	bad := func(why string) error { return fmt.Errorf("%w %q: %s", ErrBadState, a.Name, why) }
	if len(s) != StateSize || string(s[:4]) != stateMagic {
		return bad("not 204 bytes of go-sha512-state/1")
	}
	count := binary.BigEndian.Uint64(s[stateCount:])
	if a.Size < 0 || count != uint64(a.Size) {
		return bad("byte count differs from the size")
	}
	// UnmarshalBinary ignores the unused part of the buffer. Without this check, one state would
	// have many encodings.
	unused := s[stateBlock+int(count%sha512.BlockSize) : stateCount]
	if len(bytes.Trim(unused, "\x00")) != 0 {
		return bad("unused buffer bytes are not zero")
	}
	h := sha512.New()
	u, ok := h.(encoding.BinaryUnmarshaler)
	if !ok {
		return bad("this SHA-512 implementation cannot read a state")
	}
	if err := u.UnmarshalBinary(s); err != nil {
		return bad(err.Error())
	}
	if !bytes.Equal(h.Sum(nil), a.SHA512[:]) {
		return bad("it gives another SHA-512")
	}
	again, err := stateOf(h)
	if err != nil || !bytes.Equal(again, s) {
		return bad("not canonical")
	}
	return nil
}

// Content returns the bytes of an artifact of less than 128 bytes, all of which are in its state. The
// error wraps [ErrBadState].
func (s State) Content(a Artifact) ([]byte, error) {
	if err := s.Check(a); err != nil {
		return nil, err
	}
	content := bytes.Clone(s[stateBlock:][:a.Size%sha512.BlockSize])
	if SHA256(content) != a.SHA256 || sha512.Sum512(content) != a.SHA512 {
		return nil, fmt.Errorf("%w %q: it does not contain the whole artifact", ErrBadState, a.Name)
	}
	return content, nil
}

// CheckStates calls [State.Check] for each artifact. states must have the order of set.
func CheckStates(set Artifacts, states []State) error {
	if len(states) != len(set) {
		return fmt.Errorf("%w: %d states for %d artifacts", ErrBadState, len(states), len(set))
	}
	for i, a := range set {
		if err := states[i].Check(a); err != nil {
			return err
		}
	}
	return nil
}

package attest

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding"
	"errors"
	"fmt"
	"hash"
	"io"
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

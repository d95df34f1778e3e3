package attest_test

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
)

func TestArtifactSetsUpToTheLimitPass(t *testing.T) {
	for _, n := range []int{1, 521, attest.MaxArtifacts} {
		data, err := artifacts(n).Encode()
		if err != nil {
			t.Fatalf("%d artifacts: %v", n, err)
		}
		got, err := attest.ParseArtifacts(data)
		if err != nil {
			t.Fatalf("%d artifacts: %v", n, err)
		}
		if diff := cmp.Diff(artifacts(n), got); diff != "" {
			t.Errorf("%d artifacts (-put +got):\n%s", n, diff)
		}
	}
	for _, n := range []int{0, attest.MaxArtifacts + 1} {
		if _, err := artifacts(n).Encode(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%d artifacts: %v", n, err)
		}
		data, err := attest.MarshalCanonical(artifacts(n))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := attest.ParseArtifacts(data); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%d artifacts parsed: %v", n, err)
		}
	}
}

// The largest that every limit allows must fit the sizes of what carries it.
func TestLargestSetAndDecisionFit(t *testing.T) {
	set := artifacts(attest.MaxArtifacts)
	for i := range set {
		set[i].Name += strings.Repeat("x", attest.MaxArtifactName-len(set[i].Name))
		set[i].Kind = strings.Repeat("k", 32)
		set[i].Size = attest.MaxArtifactSize
	}
	data, err := set.Encode()
	if err != nil || len(data) > attest.MaxArtifactList {
		t.Errorf("artifact list of %d bytes, %v", len(data), err)
	}
	d := decision(t, 1)
	d.Artifacts = attest.AgreedOf(set)
	d.Operators = attest.MaxVotes
	d.Votes = nil
	for i := range attest.MaxVotes {
		d.Votes = append(d.Votes, attest.Digest{1, byte(i >> 8), byte(i)})
	}
	e, err := d.Seal(p256Key(t, "signer", 2))
	if err != nil {
		t.Fatalf("largest decision: %v", err)
	}
	if _, err := attest.OpenDecision(e, keyring(p256Key(t, "signer", 2))); err != nil {
		t.Errorf("largest decision: %v", err)
	}
	encoded, err := e.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := attest.ParseEnvelope(encoded); err != nil {
		t.Errorf("largest decision's envelope: %v", err)
	}
}

func TestArtifactSetIsPinnedToTheByte(t *testing.T) {
	want, err := os.ReadFile("testdata/artifacts.json")
	if err != nil {
		t.Fatal(err)
	}
	want = bytes.TrimSuffix(want, []byte("\n"))
	got, err := artifacts(3).Encode()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("artifact set drifted (-pinned +made):\n%s", diff)
	}
	digest, err := artifacts(3).SetDigest()
	if err != nil || digest != sha256.Sum256(want) {
		t.Errorf("set digest %v, %v", digest, err)
	}
	for what, bad := range misspellings(t, want) {
		if _, err := attest.ParseArtifacts(bad); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestArtifactNamesArePlainFileNames(t *testing.T) {
	for _, name := range []string{
		"a", "0", "hello_2.10-3+b1_amd64.deb", "libfoo~rc1:1.tar.zst", "x..y", strings.Repeat("a", attest.MaxArtifactName),
	} {
		if err := attest.CheckArtifactName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{
		"", ".", "..", ".hidden", "-rf", "_x", "a/b", "/etc/passwd", "../x", `a\b`, "a b", "a\x00b", "a\nb", "a\x1b[2J", "a\x7f",
		"naïve", "a\u202egpj.exe", "a\xff", strings.Repeat("a", attest.MaxArtifactName+1),
	} {
		if err := attest.CheckArtifactName(name); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestImpossibleArtifactsAreRefused(t *testing.T) {
	for what, spoil := range map[string]func(s attest.Artifacts) attest.Artifacts{
		"unsorted":         func(s attest.Artifacts) attest.Artifacts { s[0], s[1] = s[1], s[0]; return s },
		"name twice":       func(s attest.Artifacts) attest.Artifacts { s[1].Name = s[0].Name; return s },
		"bad name":         func(s attest.Artifacts) attest.Artifacts { s[0].Name = "../x"; return s },
		"no kind":          func(s attest.Artifacts) attest.Artifacts { s[0].Kind = ""; return s },
		"upper-case kind":  func(s attest.Artifacts) attest.Artifacts { s[0].Kind = "Deb"; return s },
		"long kind":        func(s attest.Artifacts) attest.Artifacts { s[0].Kind = strings.Repeat("k", 33); return s },
		"negative size":    func(s attest.Artifacts) attest.Artifacts { s[0].Size = -1; return s },
		"size beyond JSON": func(s attest.Artifacts) attest.Artifacts { s[0].Size = attest.MaxArtifactSize + 1; return s },
		"no SHA-256":       func(s attest.Artifacts) attest.Artifacts { s[0].SHA256 = attest.Digest{}; return s },
		"no SHA-512":       func(s attest.Artifacts) attest.Artifacts { s[0].SHA512 = attest.Digest512{}; return s },
	} {
		if _, err := spoil(artifacts(2)).SetDigest(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestSetDigestCoversEveryMember(t *testing.T) {
	base, err := artifacts(2).SetDigest()
	if err != nil {
		t.Fatal(err)
	}
	for what, change := range map[string]func(a *attest.Artifact){
		"name": func(a *attest.Artifact) { a.Name = "zzz" }, "kind": func(a *attest.Artifact) { a.Kind = "rpm" },
		"size": func(a *attest.Artifact) { a.Size++ }, "SHA-256": func(a *attest.Artifact) { a.SHA256[31] ^= 1 },
		"SHA-512": func(a *attest.Artifact) { a.SHA512[63] ^= 1 },
	} {
		s := artifacts(2)
		change(&s[1])
		if d, err := s.SetDigest(); err != nil || d == base {
			t.Errorf("%s: digest %v, %v", what, d, err)
		}
	}
}

func TestHashingInOnePassGivesTheStandardDigests(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{0, 1, 111, 112, 127, 128, 129, 4096, 1<<20 + 77} {
		data := make([]byte, size)
		for i := range data {
			data[i] = byte(random.Uint32())
		}
		for what, r := range map[string]io.Reader{
			"at once": bytes.NewReader(data), "half reads": iotest.HalfReader(bytes.NewReader(data)),
			"data with the end": iotest.DataErrReader(bytes.NewReader(data)),
		} {
			a, state, err := attest.HashArtifact(r, "file", "executable")
			if err != nil {
				t.Fatal(err)
			}
			want := attest.Artifact{
				Kind: "executable", Name: "file", Size: int64(size), SHA256: sha256.Sum256(data), SHA512: sha512.Sum512(data),
			}
			if a != want {
				t.Errorf("%d bytes, %s: %v, want %v", size, what, a, want)
			}
			if err := state.Check(a); err != nil {
				t.Errorf("%d bytes, %s: %v", size, what, err)
			}
		}
	}
}

func TestHashingReportsWhatStopsIt(t *testing.T) {
	broken := errors.New("disk on fire")
	if _, _, err := attest.HashArtifact(iotest.ErrReader(broken), "file", "deb"); !errors.Is(err, broken) {
		t.Errorf("broken reader: %v", err)
	}
	for _, c := range []struct{ name, kind string }{{"../file", "deb"}, {"file", "Deb"}} {
		if _, _, err := attest.HashArtifact(iotest.ErrReader(broken), c.name, c.kind); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%v: %v", c, err)
		}
	}
}

func TestDecisionIsAboutExactlyItsSet(t *testing.T) {
	d := decision(t, 3)
	if err := d.Decides(artifacts(3)); err != nil {
		t.Error(err)
	}
	other := artifacts(3)
	other[1].Size++
	for what, set := range map[string]attest.Artifacts{"fewer": artifacts(2), "other size": other, "none": nil} {
		if err := d.Decides(set); err == nil {
			t.Errorf("%s: decided", what)
		}
	}
	d.Artifacts[0].SHA512[0] ^= 1
	if err := d.Decides(artifacts(3)); err == nil {
		t.Error("decided with another subject than in the set")
	}
}

// withValues returns a set of n files with the longest names, each with its relations.
func withValues(t *testing.T, n int) (set attest.Artifacts) {
	t.Helper()
	for i := range n {
		name := fmt.Sprintf("%0*d", attest.MaxArtifactName, i)
		file, _, fileErr := attest.HashArtifact(strings.NewReader(name), name, "pkg.tar.zst")
		value, _, valueErr := attest.DeriveRelations.Hash(strings.NewReader("value"), name)
		if err := errors.Join(fileErr, valueErr); err != nil {
			t.Fatal(err)
		}
		set = append(set, file, value)
	}
	return set
}

func TestTheLargestSetWithDerivedValuesIsReadAgain(t *testing.T) {
	t.Parallel()
	set := withValues(t, attest.MaxSet/2)
	data, err := set.Encode()
	if err != nil {
		t.Fatal(err)
	}
	read, err := attest.ParseArtifacts(data)
	if err != nil || !slices.Equal(read, set) || len(read.Files()) != attest.MaxSet/2 {
		t.Errorf("got %d members, of which %d files, %v", len(read), len(read.Files()), err)
	}
	if err := withValues(t, attest.MaxSet/2+1).Check(); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("one more: got %v", err)
	}
}

func TestADerivedValueMustBelongToAFileOfItsSet(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*attest.Artifact){
		"of a file that is not there": func(a *attest.Artifact) { a.Name = "other/relations" },
		"of another kind":             func(a *attest.Artifact) { a.Kind = "deb" },
		"unknown":                     func(a *attest.Artifact) { a.Name, a.Kind = a.Name+"2", a.Kind+"2" },
		"of a value":                  func(a *attest.Artifact) { a.Name += "/relations" },
		"without a derivation":        func(a *attest.Artifact) { a.Name = strings.TrimSuffix(a.Name, a.Kind) },
	} {
		set := withValues(t, 1)
		change(&set[1])
		if err := set.Check(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestDerivationsOfARecipeHaveOneSpelling(t *testing.T) {
	t.Parallel()
	plain := attest.Recipe{Parameters: map[string]string{"a": "b"}}
	got, err := plain.WithDerivations(attest.DeriveRPMHeader, attest.DeriveRelations, attest.DeriveAuthenticode).Derivations()
	if err != nil || !slices.Equal(got, attest.Derivations()) || len(plain.Parameters) != 1 {
		t.Errorf("got %v, %v; the original has %v", got, err, plain.Parameters)
	}
	for _, value := range []string{"", "relations ", "relations relations", "relations authenticode", "relations,rpm-header", "sbom"} {
		r := attest.Recipe{Parameters: map[string]string{attest.DeriveParameter: value}}
		if _, err := r.Derivations(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%q: got %v", value, err)
		}
	}
}

func TestAStateGivesTheContentOfAShortArtifactOnly(t *testing.T) {
	t.Parallel()
	for size, fits := range map[int]bool{32: true, 127: true, 128: false, 160: false} {
		content := strings.Repeat("x", size)
		a, state, err := attest.HashArtifact(strings.NewReader(content), "a", "file")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := state.Content(a); fits != (err == nil) || fits && string(got) != content {
			t.Errorf("%d bytes: got %q, %v", size, got, err)
		}
	}
}

func hashed(tb testing.TB, data string) (attest.Artifact, attest.State) {
	tb.Helper()
	a, s, err := attest.HashArtifact(strings.NewReader(data), "file", "deb")
	if err != nil {
		tb.Fatal(err)
	}
	return a, s
}

// Nothing promises that Go keeps the encoding of its hashes; this test does.
func TestStateIsPinnedToTheByte(t *testing.T) {
	pinned, err := os.ReadFile("testdata/sha512-state.hex")
	if err != nil {
		t.Fatal(err)
	}
	want, err := hex.DecodeString(strings.Join(strings.Fields(string(pinned)), ""))
	if err != nil {
		t.Fatal(err)
	}
	// One full block and five bytes: every part of the state is in use.
	a, s := hashed(t, strings.Repeat("abcdefgh", 16)+"12345")
	if !bytes.Equal(s, want) {
		t.Errorf("state drifted:\n%x, pinned\n%x", s, want)
	}
	if err := attest.State(want).Check(a); err != nil {
		t.Error(err)
	}
}

func TestOnlyTheStateOfTheFileItselfPasses(t *testing.T) {
	const data = "some file of less than a block"
	a, good := hashed(t, data)
	if err := good.Check(a); err != nil {
		t.Fatal(err)
	}
	_, other := hashed(t, "other file of less than block.")
	_, longer := hashed(t, data+strings.Repeat("x", sha512.BlockSize))
	resized := a
	resized.Size++
	at := func(offset int, change byte) attest.State {
		s := bytes.Clone(good)
		s[offset] ^= change
		return s
	}
	for _, c := range []struct {
		name  string
		state attest.State
		a     attest.Artifact
	}{
		{"empty", nil, a},
		{"cut off", good[:attest.StateSize-1], a},
		{"too long", append(bytes.Clone(good), 0), a},
		{"SHA-384 magic", at(3, 0x07^0x04), a},
		{"chaining word", at(4, 1), a},
		{"buffered byte", at(68, 1), a},
		{"first unused byte", at(68+len(data), 1), a},
		{"last unused byte", at(195, 1), a},
		{"counter", at(203, 1), a},
		{"counter beyond 2^63", at(196, 0x80), a},
		{"counter a block on", at(203, 0x80), a},
		{"other file of the size", other, a},
		{"longer file", longer, a},
		{"size in the list", good, resized},
		{"negative size", good, attest.Artifact{Name: "file", Size: -1, SHA512: a.SHA512}},
	} {
		if err := c.state.Check(c.a); !errors.Is(err, attest.ErrBadState) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestStatesStandInTheOrderOfTheSet(t *testing.T) {
	a, sa := hashed(t, "one")
	b, sb := hashed(t, "two")
	b.Name = "file2"
	set := attest.Artifacts{a, b}
	if err := attest.CheckStates(set, []attest.State{sa, sb}); err != nil {
		t.Error(err)
	}
	for what, states := range map[string][]attest.State{"swapped": {sb, sa}, "one missing": {sa}, "one more": {sa, sb, sb}, "none": nil} {
		if err := attest.CheckStates(set, states); !errors.Is(err, attest.ErrBadState) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

package translog_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// rawSigner signs any text at all with the log's key.
type rawSigner struct{ attest.SigningKey }

func (s rawSigner) KeyHash() uint32 { return s.ID() }

func rawNote(tb testing.TB, text string, keys ...attest.SigningKey) []byte {
	tb.Helper()
	var signers []note.Signer
	for _, k := range keys {
		signers = append(signers, rawSigner{k})
	}
	signed, err := note.Sign(&note.Note{Text: text}, signers...)
	if err != nil {
		tb.Fatal(err)
	}
	return signed
}

const emptyCheckpoint = origin + "\n0\n47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\n"

func TestCheckpointIsPinnedToTheByte(t *testing.T) {
	key := logKey(t, origin, 1)
	root, err := tlog.TreeHash(0, &tree{})
	if err != nil {
		t.Fatal(err)
	}
	signed, err := translog.Checkpoint{Origin: origin, Root: root}.Sign(key)
	if err != nil {
		t.Fatal(err)
	}
	const want = emptyCheckpoint + "\n— log.example.org s9S6OY50SRfozzKNOIsGoNNaSKzYJNHnbmSPyVVstBr03Z3dLnz7Acl2J6JfqHaTYqAUW57DjwrHIQwJgtvdVWy46A4=\n"
	if diff := cmp.Diff(want, string(signed)); diff != "" {
		t.Errorf("checkpoint drifted (-pinned +made):\n%s", diff)
	}
	// Another reader of the format: it derives key id and form by itself.
	v, err := note.NewVerifier(key.VerifierKey.String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := note.Open(signed, note.VerifierList(v)); err != nil {
		t.Errorf("package note refuses the checkpoint: %v", err)
	}
}

func TestCheckpointReadsBack(t *testing.T) {
	key := logKey(t, origin, 1)
	want := translog.Checkpoint{Origin: origin, Size: 70000, Root: tlog.Hash{9}}
	signed, err := want.Sign(key)
	if err != nil {
		t.Fatal(err)
	}
	got, err := translog.OpenCheckpoint(signed, key.VerifierKey)
	if err != nil || got != want {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestCheckpointSkipsLinesOfUnknownKeys(t *testing.T) {
	key, witness, namesake := logKey(t, origin, 1), logKey(t, "witness.example.net", 2), logKey(t, origin, 3)
	signed := rawNote(t, emptyCheckpoint, witness, namesake, key)
	if _, err := translog.OpenCheckpoint(signed, key.VerifierKey); err != nil {
		t.Errorf("cosigned checkpoint: %v", err)
	}
	if _, err := translog.OpenCheckpoint(rawNote(t, emptyCheckpoint, witness, namesake), key.VerifierKey); !errors.Is(err, attest.ErrBadSignature) {
		t.Errorf("checkpoint without the log's signature: %v", err)
	}
}

func TestCheckpointRefusesOtherBytes(t *testing.T) {
	key := logKey(t, origin, 1)
	const root = "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU="
	for name, text := range map[string]string{
		"extension line":         emptyCheckpoint + "extra\n",
		"no root":                origin + "\n0\n",
		"leading zero":           origin + "\n01\n" + root + "\n",
		"sign":                   origin + "\n+1\n" + root + "\n",
		"negative":               origin + "\n-1\n" + root + "\n",
		"size beyond JSON":       origin + "\n9007199254740992\n" + root + "\n",
		"size beyond int64":      origin + "\n9223372036854775808\n" + root + "\n",
		"empty with other root":  origin + "\n0\n" + strings.Repeat("A", 43) + "=\n",
		"short root":             origin + "\n1\nAAAA\n",
		"loose base64":           origin + "\n1\n47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFV=\n",
		"other origin":           "log.example.com\n1\n" + root + "\n",
		"origin with a path":     origin + "/x\n1\n" + root + "\n",
		"empty line in the text": origin + "\n\n1\n" + root + "\n",
	} {
		if c, err := translog.OpenCheckpoint(rawNote(t, text, key), key.VerifierKey); err == nil {
			t.Errorf("%s: accepted as %v", name, c)
		}
	}
	good := rawNote(t, emptyCheckpoint, key)
	for name, signed := range map[string][]byte{
		"empty":             nil,
		"no signature":      []byte(emptyCheckpoint),
		"cut off":           good[:len(good)-1],
		"text changed":      bytes.Replace(good, []byte("\n0\n"), []byte("\n1\n"), 1),
		"control character": append([]byte("\x07"), good...),
		"too long":          append(bytes.Repeat([]byte("x"), translog.MaxCheckpoint), good...),
	} {
		if c, err := translog.OpenCheckpoint(signed, key.VerifierKey); err == nil {
			t.Errorf("%s: accepted as %v", name, c)
		}
	}
	if _, err := translog.OpenCheckpoint(good, statementKey(t, 1).VerifierKey); err == nil {
		t.Error("accepted under a P-256 key")
	}
}

func TestCheckpointIsSignedOnlyByTheKeyOfItsOrigin(t *testing.T) {
	c := translog.Checkpoint{Origin: origin, Size: 1}
	for name, key := range map[string]attest.SigningKey{
		"other name": logKey(t, "log.example.com", 1), "P-256": statementKey(t, 1), "no key": {},
	} {
		if _, err := c.Sign(key); err == nil {
			t.Errorf("%s: signed", name)
		}
	}
	for _, size := range []int64{-1, translog.MaxTreeSize + 1, math.MaxInt64} {
		if _, err := (translog.Checkpoint{Origin: origin, Size: size}).Sign(logKey(t, origin, 1)); err == nil {
			t.Errorf("size %d: signed", size)
		}
	}
}

func TestOriginIsABareHostName(t *testing.T) {
	for _, s := range []string{"log.example.org", "localhost", "a-b.c0.example"} {
		if err := translog.CheckOrigin(s); err != nil {
			t.Errorf("%q: %v", s, err)
		}
	}
	for _, s := range []string{
		"", "Log.example.org", "log.example.org/x", "log.example.org:443", "https://log.example.org", "log example",
		"log.example.org - 1", "-a.example", "a-.example", ".example", "example.", "a..b", "log+1", "lög.example",
		strings.Repeat("a", 64), strings.Repeat("a.", 127),
	} {
		if err := translog.CheckOrigin(s); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%q: %v", s, err)
		}
	}
}

func TestLogIDStartsWithTheKeyID(t *testing.T) {
	key := logKey(t, origin, 1)
	id, err := translog.LogID(key.VerifierKey)
	if err != nil {
		t.Fatal(err)
	}
	if got := uint32(id[0])<<24 | uint32(id[1])<<16 | uint32(id[2])<<8 | uint32(id[3]); got != key.ID() {
		t.Errorf("log id starts with %08x, key id is %08x", got, key.ID())
	}
	if _, err := translog.LogID(statementKey(t, 1).VerifierKey); err == nil {
		t.Error("log id of a P-256 key")
	}
}

func FuzzCheckpointTextReadsBackOrIsRefused(f *testing.F) {
	key := logKey(f, origin, 1)
	f.Add(emptyCheckpoint)
	f.Add(origin + "\n12\n47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\nextension\n")
	f.Fuzz(func(t *testing.T, text string) {
		signed, err := note.Sign(&note.Note{Text: text}, rawSigner{key})
		if err != nil {
			return
		}
		c, err := translog.OpenCheckpoint(signed, key.VerifierKey)
		if err != nil {
			return
		}
		again, err := c.Sign(key)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(again, signed) {
			t.Errorf("%q reads back as %q", signed, again)
		}
	})
}

func TestCheckpointsOfOtherLogsAreOpenedForTheirWitnesses(t *testing.T) {
	const foreign = "log.example.com/2026/a"
	key, next, stranger := logKey(t, foreign, 1), logKey(t, foreign, 2), logKey(t, "other", 3)
	const root = "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU="
	keys := []attest.VerifierKey{key.VerifierKey, next.VerifierKey}
	for what, text := range map[string]string{
		"three lines": foreign + "\n12\n" + root + "\n", "extension": foreign + "\n12\n" + root + "\nsome\nmore\n",
	} {
		for _, by := range []attest.SigningKey{key, next} {
			signed := rawNote(t, text, stranger, by)
			got, err := translog.OpenForeign(signed, translog.Origin(signed), keys...)
			if err != nil || got.Origin != foreign || got.Size != 12 || got.Root.String() != root {
				t.Errorf("%s: %v, %v", what, got, err)
			}
		}
	}
	for what, text := range map[string]string{
		"no root":         foreign + "\n12\n",
		"empty extension": foreign + "\n12\n" + root + "\n\nx\n",
		"empty line":      foreign + "\n\n12\n" + root + "\n",
		"leading zero":    foreign + "\n012\n" + root + "\n",
		"sign":            foreign + "\n+12\n" + root + "\n",
		"negative":        foreign + "\n-1\n" + root + "\n",
		"beyond any log":  foreign + "\n9007199254740992\n" + root + "\n",
		"loose base64":    foreign + "\n12\n47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFV=\n",
		"other origin":    "log.example.com\n12\n" + root + "\n",
	} {
		if got, err := translog.OpenForeign(rawNote(t, text, key), foreign, keys...); err == nil {
			t.Errorf("%s: accepted as %v", what, got)
		}
	}
	good := rawNote(t, foreign+"\n12\n"+root+"\n", key)
	for what, signed := range map[string][]byte{
		"stranger's alone": rawNote(t, foreign+"\n12\n"+root+"\n", stranger),
		"text changed":     bytes.Replace(good, []byte("\n12\n"), []byte("\n13\n"), 1),
		"one key badly":    append(bytes.Clone(good), signatureLine(foreign, next.ID(), make([]byte, 64))...),
	} {
		if got, err := translog.OpenForeign(signed, foreign, keys...); !errors.Is(err, attest.ErrBadSignature) {
			t.Errorf("%s: %v, %v", what, got, err)
		}
	}
}

const seen attest.Time = 1_800_000_000

func witnessKey(tb testing.TB, name string, seed byte) attest.SigningKey {
	tb.Helper()
	k, err := attest.NewCosigningKey(name, ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize)))
	if err != nil {
		tb.Fatal(err)
	}
	return k
}

func cosign(tb testing.TB, signed []byte, key attest.SigningKey, at attest.Time) []byte {
	tb.Helper()
	line, err := translog.Cosign(signed, key, at)
	if err != nil {
		tb.Fatal(err)
	}
	return line
}

// signatureLine is a line of any content at all.
func signatureLine(name string, id uint32, signature []byte) []byte {
	return fmt.Appendf(nil, "— %s %s\n", name, base64.StdEncoding.EncodeToString(append(binary.BigEndian.AppendUint32(nil, id), signature...)))
}

func witnesses(quorum int, keys ...attest.SigningKey) translog.Witnesses {
	w := translog.Witnesses{Quorum: quorum}
	for _, k := range keys {
		w.Keys = append(w.Keys, k.VerifierKey)
	}
	return w
}

func TestCosignedCheckpointIsPinnedToTheByte(t *testing.T) {
	signed := rawNote(t, emptyCheckpoint, logKey(t, origin, 1))
	witness := witnessKey(t, "witness.example.net", 7)
	line := cosign(t, signed, witness, seen)
	const want = "— witness.example.net SC0klwAAAABrSdIA952tprDz4B1eKOOQzLqEIm2Wk5DjA2RbqBMtaQZl2nagowc1DTPF/fW/d+Vg+P9jsO/sPUDL3fBHZvtNtHVHBw==\n"
	if diff := cmp.Diff(want, string(line)); diff != "" {
		t.Errorf("cosignature drifted (-pinned +made):\n%s", diff)
	}
	got, err := witnesses(1, witness).Cosignatures(append(signed, line...))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]translog.Cosignature{{Witness: "witness.example.net", At: seen}}, got); diff != "" {
		t.Errorf("cosignatures (-want +got):\n%s", diff)
	}
}

// The checkpoint was cosigned with github.com/transparency-dev/formats/note, which has
// the format from C2SP tlog-cosignature too.
func TestCosignaturesInMLDSA44OfOtherProgramsVerify(t *testing.T) {
	text, err := os.ReadFile("testdata/mldsa44.vkey")
	if err != nil {
		t.Fatal(err)
	}
	cosigned, err := os.ReadFile("testdata/mldsa44.cosigned")
	if err != nil {
		t.Fatal(err)
	}
	key, err := attest.ParseVerifierKey(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	w := translog.Witnesses{Keys: []attest.VerifierKey{key}, Quorum: 1}
	const at attest.Time = 1_797_904_865
	if got, by, err := w.Time(cosigned); err != nil || got != at || by[0].Witness != "witness.example.net/pq" {
		t.Errorf("cosigned at %d by %v, %v", got, by, err)
	}
	for what, change := range map[string][2]string{
		"origin": {"log.example.org\n", "log.example.com\n"},
		"size":   {"\n20852163\n", "\n20852164\n"},
		"root":   {"CsUY", "DsUY"},
	} {
		changed := bytes.Replace(cosigned, []byte(change[0]), []byte(change[1]), 1)
		if _, _, err := w.Time(changed); bytes.Equal(changed, cosigned) || !errors.Is(err, attest.ErrBadSignature) {
			t.Errorf("another %s: %v", what, err)
		}
	}
	p := translog.TLogPolicy{Witnesses: []translog.TLogPolicyKey{{Key: key}}, Quorum: 1}
	file, err := p.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if read, err := translog.ParseTLogPolicy(file); err != nil || read.Witnesses[0].Key.String() != key.String() {
		t.Errorf("tlog-policy reads back as %v, %v", read, err)
	}
}

func TestWitnessTimeIsThatOfTheLastCosignatureNeeded(t *testing.T) {
	log := logKey(t, origin, 1)
	signed := rawNote(t, emptyCheckpoint, log)
	a, b, c, stranger := witnessKey(t, "a", 1), witnessKey(t, "b", 2), witnessKey(t, "c", 3), witnessKey(t, "d", 4)
	cosigned := slices.Concat(signed,
		cosign(t, signed, c, seen+30), cosign(t, signed, stranger, seen), cosign(t, signed, a, seen+20), cosign(t, signed, b, seen+10))
	for quorum, want := range map[int]attest.Time{1: seen + 10, 2: seen + 20, 3: seen + 30} {
		at, by, err := witnesses(quorum, a, b, c).Time(cosigned)
		if err != nil || at != want || len(by) != quorum {
			t.Errorf("quorum %d: time %v by %v, %v", quorum, at, by, err)
		}
	}
	at, by, err := witnesses(2, a, stranger).Time(slices.Concat(signed, cosign(t, signed, a, seen), cosign(t, signed, c, seen)))
	if !errors.Is(err, translog.ErrNotWitnessed) || at != 0 || len(by) != 1 {
		t.Errorf("one of two: time %v by %v, %v", at, by, err)
	}
	if _, _, err := (translog.Witnesses{}).Time(cosigned); !errors.Is(err, translog.ErrNotWitnessed) {
		t.Errorf("nobody asked for: %v", err)
	}
	if _, err := translog.OpenCheckpoint(cosigned, log.VerifierKey); err != nil {
		t.Errorf("cosigned checkpoint under the log's key: %v", err)
	}
}

func TestOneWitnessCountsOnce(t *testing.T) {
	signed := rawNote(t, emptyCheckpoint, logKey(t, origin, 1))
	a, b := witnessKey(t, "a", 1), witnessKey(t, "b", 2)
	twice := slices.Concat(signed, cosign(t, signed, a, seen), cosign(t, signed, a, seen+1))
	if _, by, err := witnesses(2, a, b).Time(twice); !errors.Is(err, translog.ErrNotWitnessed) || len(by) != 1 {
		t.Errorf("one witness twice: %v, %v", by, err)
	}
	// The name is not signed, so another name for the same key must not count again.
	again := slices.Concat(signed, cosign(t, signed, a, seen), cosign(t, signed, witnessKey(t, "b", 1), seen))
	if _, _, err := witnesses(2, a, witnessKey(t, "b", 1)).Time(again); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("one key under two names: %v", err)
	}
}

func TestUnknownSignatureLinesAreSkipped(t *testing.T) {
	log, a := logKey(t, origin, 1), witnessKey(t, "a", 1)
	signed := rawNote(t, emptyCheckpoint, log)
	good := slices.Concat(signed,
		signatureLine("a", 0x01020304, make([]byte, 72)),                 // known name, unknown key
		signatureLine("mldsa", 0x99999999, make([]byte, 2428)),           // a type of the future
		signatureLine("a", logKey(t, "a", 1).ID(), make([]byte, 64)),     // the same key as type 0x01
		signatureLine("other.example", a.VerifierKey.ID(), []byte{1, 2}), // known id, other name
		cosign(t, signed, a, seen))
	got, err := witnesses(1, a).Cosignatures(good)
	if err != nil || len(got) != 1 {
		t.Errorf("cosignatures %v, %v", got, err)
	}
	if _, err := translog.OpenCheckpoint(good, log.VerifierKey); err != nil {
		t.Errorf("under the log's key: %v", err)
	}
	got, err = witnesses(0).Cosignatures(good)
	if err != nil || len(got) != 0 {
		t.Errorf("without witnesses: %v, %v", got, err)
	}
}

func TestCosignaturesAreRefused(t *testing.T) {
	a, b := witnessKey(t, "a", 1), witnessKey(t, "b", 2)
	signed := rawNote(t, emptyCheckpoint, logKey(t, origin, 1))
	other := rawNote(t, origin+"\n1\n"+strings.Repeat("A", 43)+"=\n", logKey(t, origin, 1))
	line := cosign(t, signed, a, seen)
	body := func(seconds uint64) []byte {
		message := fmt.Appendf(nil, "cosignature/v1\ntime %d\n%s", seconds, emptyCheckpoint)
		return append(binary.BigEndian.AppendUint64(nil, seconds),
			ed25519.Sign(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize)), message)...)
	}
	for what, note := range map[string][]byte{
		"of another checkpoint": append(bytes.Clone(signed), cosign(t, other, a, seen)...),
		"cut short":             append(bytes.Clone(signed), signatureLine("a", a.ID(), make([]byte, 71))...),
		"of a plain signature":  append(bytes.Clone(signed), signatureLine("a", a.ID(), body(uint64(seen))[8:])...),
		"of the year 10000":     append(bytes.Clone(signed), signatureLine("a", a.ID(), body(253402300800))...),
		"of time zero":          append(bytes.Clone(signed), signatureLine("a", a.ID(), body(0))...),
		"beside a good one":     slices.Concat(signed, cosign(t, signed, b, seen), signatureLine("a", a.ID(), make([]byte, 72))),
		"of bad base64":         append(bytes.Clone(signed), []byte("— a !!!!\n")...),
		"without dash":          append(bytes.Clone(signed), bytes.TrimPrefix(line, []byte("— "))...),
		"without end":           append(bytes.Clone(signed), line[:len(line)-1]...),
		"with a return":         append(bytes.Clone(signed), append(line[:len(line)-1:len(line)-1], "\r\n"...)...),
		"with 100 others":       append(bytes.Clone(signed), bytes.Repeat(signatureLine("x", 1, make([]byte, 72)), 101)...),
		"nothing":               nil,
		"no note":               []byte(emptyCheckpoint),
		"too long":              append(bytes.Clone(signed), bytes.Repeat(signatureLine("x", 1, make([]byte, 4<<10)), 16)...),
	} {
		if got, err := witnesses(1, a, b).Cosignatures(note); err == nil {
			t.Errorf("%s: %v", what, got)
		}
	}
	for what, key := range map[string]attest.SigningKey{"a voter's": logKey(t, "a", 1), "P-256": statementKey(t, 1), "none": {}} {
		if got, err := translog.Cosign(signed, key, seen); err == nil {
			t.Errorf("cosigned with key %s: %s", what, got)
		}
		if got, err := witnesses(1, key).Cosignatures(append(bytes.Clone(signed), line...)); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("witness with key %s: %v, %v", what, got, err)
		}
	}
	for _, quorum := range []int{-1, 3} {
		if _, _, err := witnesses(quorum, a, b).Time(signed); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("quorum %d of 2: %v", quorum, err)
		}
	}
	if err := witnesses(0, make([]attest.SigningKey, translog.MaxWitnesses+1)...).Check(); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("too many witnesses: %v", err)
	}
	if got, err := translog.Cosign([]byte(emptyCheckpoint), a, seen); err == nil {
		t.Errorf("cosigned what nobody signed: %s", got)
	}
}

func TestAnswersOfWitnesses(t *testing.T) {
	a, b := witnessKey(t, "a", 1), witnessKey(t, "b", 2)
	signed := rawNote(t, emptyCheckpoint, logKey(t, origin, 1))
	line := cosign(t, signed, a, seen)
	future := signatureLine("a", 7, make([]byte, 2428))
	for what, answer := range map[string][]byte{
		"one line": line, "among others": slices.Concat(future, cosign(t, signed, b, seen), line), "twice": slices.Concat(line, line),
	} {
		got, c, err := translog.FindCosignature(signed, answer, a.VerifierKey)
		if err != nil || !bytes.Equal(got, line) || c.At != seen {
			t.Errorf("%s: %q, %v, %v", what, got, c, err)
		}
	}
	for what, answer := range map[string][]byte{
		"nothing":              nil,
		"a page":               []byte("<html>\n"),
		"another witness only": cosign(t, signed, b, seen),
		"of another note":      cosign(t, rawNote(t, origin+"\n1\n"+strings.Repeat("A", 43)+"=\n", logKey(t, origin, 1)), a, seen),
		"text of its own":      append([]byte("x\n\n"), line...),
		"empty line first":     append([]byte("\n"), line...),
		"empty line last":      append(bytes.Clone(line), '\n'),
		"too long":             bytes.Repeat(line, translog.MaxCosignatures/len(line)+1),
	} {
		if got, _, err := translog.FindCosignature(signed, answer, a.VerifierKey); err == nil {
			t.Errorf("%s: %q", what, got)
		}
	}
}

func FuzzCosignaturesCountOnlyWhatTheWitnessSigned(f *testing.F) {
	a, b := witnessKey(f, "a", 1), witnessKey(f, "b", 2)
	signed := rawNote(f, emptyCheckpoint, logKey(f, origin, 1))
	lines := slices.Concat(cosign(f, signed, a, seen), cosign(f, signed, b, seen+1))
	f.Add(lines)
	f.Add(append([]byte("\n"), lines...))
	f.Fuzz(func(t *testing.T, answer []byte) {
		got, err := witnesses(2, a, b).Cosignatures(append(bytes.Clone(signed), answer...))
		if err != nil {
			return
		}
		for _, c := range got {
			key := a
			if c.Witness == "b" {
				key = b
			}
			line := cosign(t, signed, key, c.At)
			// Package note takes every spelling of the last four bits.
			if !bytes.Contains(answer, line[:len(line)-len("A==\n")]) {
				t.Errorf("%v counts in %q", c, answer)
			}
		}
		for _, key := range []attest.SigningKey{a, b} {
			line, c, err := translog.FindCosignature(signed, answer, key.VerifierKey)
			if err == nil && !bytes.Equal(line, cosign(t, signed, key, c.At)) {
				t.Errorf("%q found in %q", line, answer)
			}
		}
	})
}

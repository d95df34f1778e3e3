package export_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/derive/derivetest"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func verified(q export.AttachOptions, o verify.Options) *verify.Result {
	return &verify.Files([]string{q.File}, q.Evidence, q.Trust, o)[0]
}

func TestASignedFileVerifiesUnderItsNameAndWithoutADetachedSignature(t *testing.T) {
	t.Parallel()
	r := derivetest.New(t)
	for name, over := range map[string]attest.Derivation{program: attest.DeriveAuthenticode, rpm: attest.DeriveRPMHeader} {
		q := request(t, r, name)
		if got := verified(q, verify.Options{}); !got.Verified || !strings.Contains(strings.Join(got.Caveats, ""), "not attached") {
			t.Errorf("%s as it was built: %v, %q", name, got.Err(), got.Caveats)
		}
		detached := q.File + ".asc"
		q.Out = q.File + ".renamed"
		attached(t, q)
		q.File = q.Out
		if got := verified(q, verify.Options{Name: name}); !got.Verified || got.Attached != over || got.Artifact.SHA256 != attest.SHA256(r.Files[name]) {
			t.Errorf("%s: %v, attached %q", name, got.Err(), got.Attached)
		}
		wantError(t, verified(q, verify.Options{}).Err(), failure.Unverified, "--name "+name)
		wantError(t, verified(q, verify.Options{Name: name, Signature: detached}).Err(), failure.Unverified, "signature inside")
	}
}

func TestNoByteOfASignedFileCanChangeButTheChecksumOfAProgram(t *testing.T) {
	t.Parallel()
	r := derivetest.New(t)
	report := testkit.Must(evidence.Verify(r.Bundle, r.Trust))
	for name, want := range map[string][]int{program: {152, 153, 154, 155}, rpm: nil} {
		q := request(t, r, name)
		file := attached(t, q)
		f := testkit.Must(os.OpenFile(q.File, os.O_WRONLY, 0))
		defer f.Close()
		testkit.Check(t, verify.File(report, q.File))
		var free []int
		for at, b := range append(file, 0) { // and one more at the end
			if at > 512 && at < len(file)-16 && at%31 != 0 {
				continue // a sample of the middle keeps the test short
			}
			testkit.Must(f.WriteAt([]byte{^b}, int64(at)))
			if failure.StatusOf(verify.File(report, q.File)) != failure.Unverified {
				free = append(free, at)
			}
			testkit.Must(f.WriteAt([]byte{b}, int64(at)))
		}
		if !slices.Equal(free, want) {
			t.Errorf("%s is not refused with changes at %v", name, free)
		}
	}
}

func TestAProgramVerifiesOnlyWithItsOwnSignaturesAndNothingElse(t *testing.T) {
	t.Parallel()
	r := derivetest.New(t)
	q, built, good := request(t, r, program), r.Files[program], r.Signatures[0]
	for cause, file := range map[string][]byte{
		"signature 2 in":       withSignatures(built, good, []byte("foreign")),
		"repeated":             withSignatures(built, good, good),
		"signature 1 in":       withSignatures(built, slices.Concat(good, []byte("smuggled"))),
		"authenticode differs": withSignatures(efitest.Program("another"), good),
		"truncated":            withSignatures(built, good)[:2000],
		"the decision has":     slices.Concat(built, []byte{0}), // the same digest, but no signature
	} {
		writeAt(t, q.File, file)
		wantError(t, verified(q, verify.Options{}).Err(), failure.Unverified, cause)
	}
}

func TestTheGateAcceptsSignedFilesButNoDetachedSignatureBesideThem(t *testing.T) {
	t.Parallel()
	q := request(t, derivetest.New(t), program)
	dir, detached := filepath.Dir(q.File), testkit.Must(os.ReadFile(q.File+".asc"))
	gate := func() *verify.Gate {
		return testkit.Must(verify.Directory(dir, q.Trust, verify.Expected{}, verify.Approvals{}))
	}
	for _, name := range []string{rpm, program} {
		q.File = filepath.Join(dir, name)
		attached(t, q)
		if g := gate(); !g.Verified || g.Releases[0].Present() != 3 || len(g.Releases[0].Missing) > 0 {
			t.Fatalf("after %s: %v; missing: %v", name, g.Err(), g.Releases[0].Missing)
		}
	}
	writeAt(t, q.File+".asc", detached)
	files := gate().Files
	wantError(t, files[len(files)-1].Err(), failure.Unverified, "remove the detached signature")
}

func TestEvidenceIsFoundBesideAFileUnlessSeveralReleasesHaveIt(t *testing.T) {
	t.Parallel()
	q := request(t, derivetest.New(t), program)
	if got, err := verify.EvidenceBeside(q.File, ""); got != q.Evidence {
		t.Errorf("got %q, %v", got, err)
	}
	_, err := verify.EvidenceBeside(q.File, "other.efi")
	wantError(t, err, failure.Usage, "name a file and its evidence")
	writeAt(t, filepath.Join(filepath.Dir(q.File), attest.Digest{1}.String()+".evidence.json"), testkit.Must(os.ReadFile(q.Evidence)))
	_, err = verify.EvidenceBeside(q.File, "")
	wantError(t, err, failure.Usage, "several releases")
}

func TestDerivedValuesAreNeitherShownNorExtractedAsFiles(t *testing.T) {
	t.Parallel()
	r := derivetest.New(t)
	shown := testkit.Must(verify.ContentsOf(r.Bundle, nil))
	if len(shown.Artifacts) != len(r.Files) || slices.ContainsFunc(shown.Signatures, func(s verify.SignedArtifact) bool { return r.Files[s.Artifact] == nil }) {
		t.Errorf("shown: %v, %v", shown.Artifacts, shown.Signatures)
	}
	extracted := map[string][]byte{}
	for _, f := range testkit.Must(export.Evidence(r.Bundle, nil)) {
		extracted[f.Name] = f.Data
		if r.Files[filepath.Dir(f.Name)] != nil {
			t.Errorf("%s is extracted", f.Name)
		}
	}
	for i, c := range r.Certificates {
		if !bytes.Equal(extracted[program+"."+c.Fingerprint()+".p7s"], r.Signatures[i]) {
			t.Errorf("signature %d is not extracted", i)
		}
	}
}

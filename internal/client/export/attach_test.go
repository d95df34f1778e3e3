package export_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/derive/derivetest"
	"github.com/reprosign/reprosign/internal/format/efi"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const program, rpm = derivetest.Program, derivetest.Package

func writeAt(t *testing.T, path string, data []byte) {
	t.Helper()
	testkit.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	testkit.Check(t, os.WriteFile(path, data, 0o600))
}

// request is for a file in a new directory with the whole release.
func request(t *testing.T, r *derivetest.Release, name string) export.AttachOptions {
	t.Helper()
	dir, bundle := r.Dist(t)
	return export.AttachOptions{File: filepath.Join(dir, name), Evidence: bundle, Trust: r.Trust}
}

func attached(t *testing.T, q export.AttachOptions) []byte {
	t.Helper()
	result, err := export.Attach(t.Context(), q)
	testkit.Check(t, err)
	return testkit.Must(os.ReadFile(result.Path))
}

func parsed(file []byte) *efi.Program {
	return testkit.Must(efi.Read(bytes.NewReader(file), int64(len(file))))
}

func withSignatures(file []byte, signatures ...[]byte) []byte {
	return testkit.Must(io.ReadAll(testkit.Must(parsed(file).Signed(signatures...))))
}

// beside returns all files in the directory of one, by name.
func beside(path string) map[string]string {
	files := map[string]string{}
	for _, e := range testkit.Must(os.ReadDir(filepath.Dir(path))) {
		files[e.Name()] = string(testkit.Must(os.ReadFile(filepath.Join(filepath.Dir(path), e.Name()))))
	}
	return files
}

func wantError(t *testing.T, err error, status int, text string) {
	t.Helper()
	if failure.StatusOf(err) != status || !strings.Contains(err.Error()+strings.Join(failure.Advice(err), "\n"), text) {
		t.Errorf("got status %d, %v, %q; want status %d and %q", failure.StatusOf(err), err, failure.Advice(err), status, text)
	}
}

func TestAProgramGetsAllSignaturesOrTheChosenOne(t *testing.T) {
	t.Parallel()
	r := derivetest.New(t)
	for certificate, want := range map[string][][]byte{"": r.Signatures, strings.ToLower(r.Certificates[1].Fingerprint()): r.Signatures[1:]} {
		q := request(t, r, program)
		q.Certificate = certificate
		if got := parsed(attached(t, q)).Signatures(); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("certificate %q: %d signatures, not the %d expected ones", certificate, len(got), len(want))
		}
	}
}

func TestBadInputIsRefusedWithItsCauseAndNothingChanges(t *testing.T) {
	t.Parallel()
	r := derivetest.New(t)
	refused := func(q export.AttachOptions, status int, cause string) {
		t.Helper()
		before := beside(q.File)
		_, err := export.Attach(t.Context(), q)
		wantError(t, err, status, cause)
		if !maps.Equal(beside(q.File), before) {
			t.Errorf("%s: the directory has changed", cause)
		}
	}
	otherRPM, _ := rpmtest.Build(t, "other", "1")
	for _, c := range []struct {
		file   []byte
		status int
		cause  string
	}{
		{nil, failure.Usage, "neither an EFI program nor an rpm"},
		{r.Files[program][:100], failure.Usage, "truncated"},
		{r.Files[program][:efitest.Size+1], failure.Unverified, "truncated"},
		{r.Files[rpm][:len(r.Files[rpm])-1], failure.Usage, "truncated"},
		{efitest.Changed("", func(i *efitest.Image) { i.Sections[0].SizeOfRawData++ }), failure.Usage, "overlaps"},
		{efitest.Changed("", func(i *efitest.Image) { i.Optional.SizeOfHeaders = 1 << 31 }), failure.Usage, "too large"},
		{attached(t, request(t, r, program)), failure.Usage, "already signed, with the signature of this evidence"},
		{attached(t, request(t, r, rpm)), failure.Usage, "already signed, with the signature of this evidence"},
		{withSignatures(r.Files[program], []byte("foreign")), failure.Usage, "already signed, and does not match"},
		{efitest.Program("another"), failure.Unverified, "belong to other files"},
		{efitest.Changed("loader", func(i *efitest.Image) { i.Optional.CheckSum++ }), failure.Unverified, "belong to other files"},
		{otherRPM, failure.Unverified, "belong to other files"},
	} {
		q := request(t, r, program)
		writeAt(t, q.File, c.file)
		refused(q, c.status, c.cause)
	}
	without := derivetest.With(t)
	refused(request(t, without, program), failure.Refused, "secure-boot enable --suite stable")
	refused(request(t, without, rpm), failure.Refused, "--rpm-headers on")
	refused(request(t, derivetest.With(t, attest.DeriveRPMHeader), program), failure.Refused, "the request did not ask for it")

	with := func(change func(*export.AttachOptions)) export.AttachOptions {
		q := request(t, r, program)
		change(&q)
		return q
	}
	refused(with(func(q *export.AttachOptions) { q.Certificate = "AB" }), failure.Usage, r.Certificates[1].Fingerprint())
	refused(with(func(q *export.AttachOptions) { q.Out = q.Evidence }), failure.Failed, "--force")
	refused(with(func(q *export.AttachOptions) { q.Out, q.Force = t.TempDir(), true }), failure.Usage, "not a regular file")
	refused(with(func(q *export.AttachOptions) { q.Trust.Policy = evidencetest.New(t, evidencetest.Options{}).Envelope }), failure.Unverified, "policy")
	r.Bundle.Votes = r.Bundle.Votes[:1]
	refused(with(func(q *export.AttachOptions) { q.Trust = evidence.Trust{} }), failure.Unverified, "not verified")
}

func TestAnInterruptedRunChangesNothingAndTheNextRemovesWhatAKilledOneLeft(t *testing.T) {
	t.Parallel()
	q := request(t, derivetest.New(t), rpm)
	before := beside(q.File)
	writeAt(t, filepath.Join(filepath.Dir(q.File), ".reprosign-killed.partial"), nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := export.Attach(ctx, q); !errors.Is(err, context.Canceled) || !maps.Equal(beside(q.File), before) {
		t.Errorf("got %v, and the files %v", err, slices.Sorted(maps.Keys(beside(q.File))))
	}
}

func TestReplacingKeepsTheModeTheLinksAndOtherPeoplesSignatures(t *testing.T) {
	t.Parallel()
	r := derivetest.New(t)
	q := request(t, r, program)
	file := q.File
	q.File += ".symbolic"
	testkit.Check(t, errors.Join(os.Chmod(file, 0o567), os.Symlink(program, q.File), os.Link(file, file+".hard")))
	writeAt(t, file+".sig", []byte("by the author"))
	want := beside(file)
	want[program] = string(attached(t, q))
	want[program+".symbolic"] = want[program]
	delete(want, program+".asc")
	if mode := testkit.Must(os.Lstat(file)).Mode(); mode != 0o567 || !maps.Equal(beside(file), want) {
		t.Errorf("mode %v, files %v", mode, slices.Sorted(maps.Keys(beside(file))))
	}
}

func TestOutLeavesTheFileAloneAndGivesTheSameBytesEachTime(t *testing.T) {
	t.Parallel()
	q := request(t, derivetest.New(t), program)
	before := beside(q.File)
	q.Out = filepath.Join(t.TempDir(), "BOOTX64.EFI")
	first := attached(t, q)
	q.Force, q.Trust = true, evidence.Trust{}
	if !bytes.Equal(attached(t, q), first) || !maps.Equal(beside(q.File), before) {
		t.Error("the results differ, or the directory of the file has changed")
	}
}

func TestWhatTheGateWouldRefuseIsSaid(t *testing.T) {
	t.Parallel()
	q := request(t, derivetest.New(t), program)
	q.Out = filepath.Join(t.TempDir(), "BOOTX64.EFI")
	writeAt(t, q.Out+".sig", []byte("by the author"))
	said := strings.Join(testkit.Must(export.Attach(t.Context(), q)).Caveats, "\n")
	if !strings.Contains(said, "only under the name "+program) || !strings.Contains(said, "refuses "+q.Out+".sig") {
		t.Errorf("it says:\n%s", said)
	}
}

func TestAProgramThatGotNoSignatureForSecureBootIsNoted(t *testing.T) {
	t.Parallel()
	q := request(t, derivetest.With(t, attest.DeriveRPMHeader), program)
	r := verify.Files([]string{q.File}, q.Evidence, q.Trust, verify.Options{})[0]
	if !r.Verified || !strings.Contains(strings.Join(r.Caveats, "\n"), "no signature for Secure Boot") {
		t.Errorf("verified: %v, with %q", r.Verified, r.Caveats)
	}
}

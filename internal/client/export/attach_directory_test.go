package export_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/derive/derivetest"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnRPMPackageThatStaysUnsignedGetsAWarning(t *testing.T) {
	t.Parallel()
	q := request(t, derivetest.With(t), rpm)
	var warnings []string
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	testkit.Must(export.AttachAll(t.Context(), filepath.Dir(q.File), q.Trust, warn))
	if len(warnings) != 1 {
		t.Fatalf("got the warnings %q, want one", warnings)
	}
	for _, want := range []string{rpm + " stays unsigned", "--suite stable --rpm-headers on"} {
		if !strings.Contains(warnings[0], want) {
			t.Errorf("%q lacks %q", warnings[0], want)
		}
	}
}

func TestEachFileOfADirectoryThatLacksItsSignatureGetsItOnce(t *testing.T) {
	t.Parallel()
	q := request(t, derivetest.New(t), program)
	dir := filepath.Dir(q.File)
	if results, _ := export.AttachAll(t.Context(), dir, evidence.Trust{Policy: evidencetest.New(t, evidencetest.Options{Rebuilders: 5}).Envelope}, t.Errorf); results != nil {
		t.Fatalf("under another policy, it signed %v", results)
	}
	built := testkit.Must(os.ReadFile(q.File))
	writeAt(t, q.File, efitest.Program("nobody built this"))
	for _, want := range [][]string{{rpm}, {program}, nil} {
		var got []string
		for _, r := range testkit.Must(export.AttachAll(t.Context(), dir, q.Trust, t.Errorf)) {
			got = append(got, filepath.Base(r.Path))
			if !r.Trusted {
				t.Errorf("%s was signed without the trust file", r.Path)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("signed %q, want %q", got, want)
		}
		if slices.Contains(got, rpm) {
			writeAt(t, q.File, built)
		}
	}
	testkit.Check(t, testkit.Must(verify.Directory(dir, q.Trust, verify.Expected{}, verify.Approvals{})).Err())
}

package evidence_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func reportOn(t *testing.T, r *evidencetest.Release) *evidence.Report {
	t.Helper()
	report, err := evidence.Verify(r.Bundle(t), evidence.Trust{Policy: r.World.Envelope})
	testkit.Check(t, err)
	return report
}

func TestADerivedValueLeadsToItsOwnSignatureOnly(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{Derived: true}).Release(t, 1)
	report := reportOn(t, r)
	for at, want := range map[int][]byte{
		evidencetest.AuthenticodeAt: r.Authenticode(t, 0).Signature,
		evidencetest.RPMHeaderAt:    r.Signatures[evidencetest.RPMHeaderAt],
	} {
		file, d, value := r.Artifacts[at-1], r.Artifacts[at].Derivation(), string(r.Files[at])
		for _, name := range []string{file.Name, ""} {
			e, err := report.CheckDerived(name, d, strings.NewReader(value))
			if err != nil || e.File != file || len(e.Signatures) != 1 || !bytes.Equal(e.Signatures[0].Data, want) {
				t.Errorf("%s of %q: got %+v, %v", d, name, e, err)
			}
		}
		for _, c := range []struct{ name, value, want string }{
			{file.Name, "changed", "is not the file that was decided"},
			{"renamed", value, "decided under the name"},
			{"unknown", "changed", "not an artifact"},
			{r.Artifacts[evidencetest.RelationsAt-1].Name, "changed", evidence.ErrNotDerived.Error()},
		} {
			if _, err := report.CheckDerived(c.name, d, strings.NewReader(c.value)); !errors.Is(err, evidence.ErrNotVerified) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s of %q: got %v, want %q", d, c.name, err, c.want)
			}
		}
		for _, name := range []string{r.Artifacts[at].Name, ""} {
			if _, err := report.CheckFile(name, strings.NewReader(value)); !errors.Is(err, evidence.ErrNotVerified) {
				t.Errorf("%s passes for the file %q: %v", d, name, err)
			}
		}
	}
}

func TestADamagedSignatureOverAnRPMHeaderIsRefused(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{Derived: true}).Release(t, 1)
	signature := r.Signatures[evidencetest.RPMHeaderAt]
	signature[len(signature)-2] ^= 1
	if _, err := reportOn(t, r).CheckDerived("", attest.DeriveRPMHeader, bytes.NewReader(r.Files[evidencetest.RPMHeaderAt])); !errors.Is(err, evidence.ErrNotVerified) {
		t.Errorf("got %v", err)
	}
}

func TestEqualFilesOfOneReleaseVerifyUnderEachName(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{Artifact: func(int) []byte { return []byte("same") }}).Release(t, 1)
	for _, a := range r.Artifacts {
		if f, err := reportOn(t, r).CheckFile(a.Name, strings.NewReader("same")); err != nil || f.Artifact != a {
			t.Errorf("%s: got %+v, %v", a.Name, f, err)
		}
	}
}

func TestEvidenceOfAnIndexInThePlaceOfAReleaseIsNamed(t *testing.T) {
	t.Parallel()
	_, err := evidence.Parse([]byte(`{"mediaType":"` + evidence.IndexMediaType + `"}`))
	if err == nil || !strings.Contains(err.Error(), "evidence of a repository index") {
		t.Errorf("got %v", err)
	}
}

package derive_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/efi"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
)

func TestNoValueIsDerivedFromASignedOrChangedFile(t *testing.T) {
	t.Parallel()
	all := func(r io.Reader, err error) []byte {
		var data []byte
		if err == nil {
			data, err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	release := evidencetest.New(t, evidencetest.Options{Derived: true}).Release(t, 1)
	program, err := efi.Read(bytes.NewReader(efitest.Program("")), efitest.Size)
	if err != nil {
		t.Fatal(err)
	}
	rpm, _ := rpmtest.Build(t, "thing", "1.0")
	pkg, err := rpmfile.Read(bytes.NewReader(rpm), int64(len(rpm)))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		derivation attest.Derivation
		file       []byte
		want       string
	}{
		{attest.DeriveAuthenticode, all(program.Signed(release.Authenticode(t, 0).Signature)), "signed already"},
		{attest.DeriveRPMHeader, all(pkg.Signed(release.Signatures[0])), "signed already"},
		{attest.DeriveRPMHeader, rpm[:len(rpm)-1], "payload"},
	} {
		r := bytes.NewReader(c.file)
		_, err := derive.Value(c.derivation, r, attest.Artifact{Kind: packaging.KindOf(r, r.Size()), Size: r.Size()})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.derivation, err, c.want)
		}
	}
}

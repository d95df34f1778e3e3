package lookalike_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/lookalike"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
)

func TestWhatRPMTakesForAHeaderIsRefused(t *testing.T) {
	t.Parallel()
	binary, source := rpmtest.Build(t, "hello", "1.2")
	p, err := rpmfile.Read(bytes.NewReader(binary), int64(len(binary)))
	if err != nil {
		t.Fatal(err)
	}
	rpmAccepts := func(t *testing.T, file string) error {
		r, err := p.Signed(sign(t, file))
		if err != nil {
			t.Fatal(err)
		}
		signed, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		return rpmtest.Check(t, certificate(t).Armor(), signed)
	}
	_, start, size := p.Header().Outer()
	header := string(binary[start:][:size])
	wantAgreement(t, header, "rpm would read", rpmAccepts)
	for _, harmless := range []string{string(binary), string(source), header[len(rpmfile.HeaderMagic):]} {
		wantAgreement(t, harmless, "", rpmAccepts)
	}
	if check(t, string(binary[start:])) == nil {
		t.Error("a header with its payload passes")
	}
	if lookalike.CheckStrictly(t.Context(), strings.NewReader(header), size) == nil {
		t.Error("a header can be approved")
	}
}

package packaging_test

import (
	"bytes"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const tagSourceRPM, tagIsSource = 1044, 1106

func readRPM(name string, tags map[uint32]any) (packaging.Description, error) {
	file := rpmtest.Pack(rpmtest.Package{Name: name, Version: "2.0.0", Architecture: "x86_64", Tags: tags})
	return packaging.Read(bytes.NewReader(file), int64(len(file)), packaging.RPM)
}

func TestAnRPMThatNamesNoSourceRPMIsItsOwnSource(t *testing.T) {
	t.Parallel()
	want := packaging.Description{Kind: packaging.RPM, Name: "widget", Version: "2.0.0-1", Architecture: "x86_64", Source: "widget", SourceVersion: "2.0.0-1"}
	for _, source := range []any{"(none)", "", nil, "widget.src.rpm", "widget-2.0.0.tar.gz", "-2.0.0-1.src.rpm"} {
		got, err := readRPM("widget", map[uint32]any{tagSourceRPM: source})
		if err != nil {
			t.Fatalf("source %q: %v", source, err)
		}
		if got != want {
			t.Errorf("source %q: got %+v, want %+v", source, got, want)
		}
	}
}

func TestAnRPMWithoutASourceRPMMustBeNamedAfterTheRequestedSource(t *testing.T) {
	t.Parallel()
	request := attest.Request{Source: "widget", Version: "2.0.0", Recipe: attest.Recipe{Backend: attest.GitBackend, Parameters: map[string]string{"rules": "2"}}}
	for name, isLawful := range map[string]bool{"widget": true, "widget-gui": true, "openssh": false} {
		d := testkit.Must(readRPM(name, map[uint32]any{tagSourceRPM: "(none)"}))
		if err := d.Check(name+"-2.0.0-1.x86_64.rpm", request); (err == nil) != isLawful {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestASourceRPMCannotPassForABinaryRPM(t *testing.T) {
	t.Parallel()
	if d, err := readRPM("widget", map[uint32]any{tagSourceRPM: nil, tagIsSource: []uint32{1}}); err == nil {
		t.Errorf("got %+v, want an error", d)
	}
}

package indexformat

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// missingParts returns the members that a format must have and does not. Booleans have a
// strict default, and FilePrefix, Backend and ArchitectureFamily may be empty.
func missingParts(f *Format) []string {
	var missing []string
	collect := func(part any) {
		for field, value := range reflect.ValueOf(part).Fields() {
			isOptional := slices.Contains([]string{"FilePrefix", "Backend", "ArchitectureFamily"}, field.Name)
			if value.IsZero() && value.Kind() != reflect.Bool && !isOptional {
				missing = append(missing, field.Name)
			}
		}
	}
	collect(*f)
	for _, s := range f.Signatures {
		collect(s)
	}
	return missing
}

func TestEveryFormatHasAllItsParts(t *testing.T) {
	var names []policy.IndexFormat
	for _, f := range All() {
		names = append(names, f.Name)
		if missing := missingParts(f); missing != nil {
			t.Errorf("format %q has no %v", f.Name, missing)
		}
		if kinds := f.Kinds(); len(kinds) == 0 || !slices.IsSorted(kinds) || len(slices.Compact(kinds)) != len(f.Signatures) {
			t.Errorf("format %q has signatures of kinds %v, want them sorted and each once", f.Name, f.Kinds())
		}
	}
	slices.Sort(names)
	if diff := cmp.Diff(policy.IndexFormats(), names); diff != "" {
		t.Errorf("formats (-of policies +described):\n%s", diff)
	}
}

func TestAFormatWithoutItsPartsIsFoundOut(t *testing.T) {
	missing := missingParts(&Format{Name: "apk", Signatures: []Signature{{scheme: detached}}})
	for _, part := range []string{"recognizes", "CompareVersions", "Identify", "PackageKind", "Path"} {
		if !slices.Contains(missing, part) {
			t.Errorf("got %v, want %s among them", missing, part)
		}
	}
}

func TestUnknownFormatsAreRefused(t *testing.T) {
	for _, name := range []policy.IndexFormat{"", "apk", "APT"} {
		if f, err := Lookup(name); f != nil || !errors.Is(err, ErrUnknown) {
			t.Errorf("%q: got %v, %v, want ErrUnknown", name, f, err)
		}
	}
}

func TestAFileHasOneFormat(t *testing.T) {
	for content, want := range map[string]*Format{"Suite: stable\n": &apt, "\x1f\x8b\x08": &pacman, "hello-1-1/\x00\x00": &pacman} {
		if got, err := Detect([]byte(content)); got != want {
			t.Errorf("%q: got %v, %v, want %s", content, got, err, want.Name)
		}
	}
}

func TestSignaturesAndEvidenceAreStoredWhereClientsLook(t *testing.T) {
	for _, c := range []struct {
		format *Format
		index  string
		want   map[attest.SignatureKind]string // the evidence under ""
	}{
		{&apt, "d/Release", map[attest.SignatureKind]string{attest.Cleartext: "d/InRelease", attest.DetachedBinary: "d/Release.gpg", "": "d/InRelease.evidence.json"}},
		{&apt, "Release.new", map[attest.SignatureKind]string{attest.Cleartext: "InRelease.new", attest.DetachedBinary: "Release.gpg.new", "": "InRelease.evidence.json"}},
		{&pacman, "d/core.db", map[attest.SignatureKind]string{attest.DetachedBinary: "d/core.db.sig", "": "d/core.db.evidence.json"}},
	} {
		got := map[attest.SignatureKind]string{"": c.format.EvidencePath(c.index)}
		for _, s := range c.format.Signatures {
			got[s.Kind()] = s.Path(c.index)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.index, diff)
		}
	}
}

package attest_test

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func nameExemption() attest.NameExemption {
	return attest.NameExemption{
		Period: attest.Period{At: 1_800_000_000, Until: 1_800_086_400}, Log: "log.example.org", Suite: "core",
		Packages: []string{"libc++", "linux"}, Reason: "does not reproduce",
	}
}

func TestAnExemptionByNameHasTheFormOfTheSpecification(t *testing.T) {
	want := `{"_type":"https://in-toto.io/Statement/v1","predicate":{"at":"2027-01-15T08:00:00Z","log":"log.example.org",` +
		`"packages":["libc++","linux"],"reason":"does not reproduce","suite":"core","until":"2027-01-16T08:00:00Z"},` +
		`"predicateType":"https://github.com/reprosign/reprosign/docs/spec/name-exemption/v1",` +
		`"subject":[{"digest":{"sha256":"` + attest.SHA256([]byte("libc++\nlinux\n")).String() + `"},"name":"packages"}]}`
	if got, err := nameExemption().Encode(); string(got) != want {
		t.Errorf("got %s, %v\nwant %s", got, err, want)
	}
	if got, err := attest.ParseNameExemption([]byte(want)); !reflect.DeepEqual(got, nameExemption()) {
		t.Errorf("read back as %+v, %v", got, err)
	}
	if _, err := attest.ParseNameExemption(bytes.Replace([]byte(want), []byte("linux"), []byte("sudo"), 1)); err == nil {
		t.Error("a subject of other names is accepted")
	}
}

func TestAnExemptionByNameHasExactNamesAndAnEnd(t *testing.T) {
	var many []string
	for i := range attest.MaxExemptNames + 1 {
		many = append(many, strconv.Itoa(i))
	}
	slices.Sort(many)
	for _, names := range [][]string{nil, {""}, {"*"}, {"linux*"}, {"a b"}, {"a/b"}, {"-a"}, {"é"}, {"b", "a"}, {"a", "a"}, many} {
		x := nameExemption()
		x.Packages = names
		if err := x.Check(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%.5q: %v", names, err)
		}
	}
	x := nameExemption()
	for _, x.Until = range []attest.Time{0, x.At, x.At.Add(attest.MaxExemption) + 1} {
		if err := x.Check(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("until %v: %v", x.Until, err)
		}
	}
}

func FuzzNameExemptionParseEncodeIsIdentityOrRefused(f *testing.F) {
	seed, err := nameExemption().Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, payload []byte) {
		x, err := attest.ParseNameExemption(payload)
		if err != nil {
			return
		}
		if again, err := x.Encode(); !bytes.Equal(again, payload) {
			t.Errorf("%q reads back as %q, %v", payload, again, err)
		}
		if _, err := attest.ParseApproval(payload); err == nil {
			t.Errorf("%q is an approval too", payload)
		}
	})
}

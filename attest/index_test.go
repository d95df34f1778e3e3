package attest_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

var indexFile = attest.IndexFile{SHA256: attest.Digest{28}, SHA512: attest.Digest512{29}, Size: 4321}

func indexDecision() attest.IndexDecision {
	return attest.IndexDecision{
		Signer: "signer", Request: attest.Digest{30}, Policy: attest.Digest{12}, PolicySerial: 4, Suite: "stable", Index: "main",
		File: indexFile, Rule: attest.IndexNew, Decided: opened + 200, Date: opened + 190, ValidUntil: opened + 7*86400, Previous: attest.Digest{34},
		Counts:  attest.Counts{Packages: 30, Covered: 12, Exempt: 1, Kept: 17},
		Removed: []attest.Removed{{Package: attest.Key{1}, File: attest.Key{2}}, {Package: attest.Key{1}, File: attest.Key{3}}},
		Barred:  []attest.Key{{4}, {5}},
	}
}

func TestIndexDecisionsThatContradictThemselvesAreRefused(t *testing.T) {
	for what, spoil := range map[string]func(d *attest.IndexDecision){
		"more covered than there are":       func(d *attest.IndexDecision) { d.Counts.Covered = 13 },
		"fewer than none":                   func(d *attest.IndexDecision) { d.Counts.Kept = -1 },
		"packages left the first index":     func(d *attest.IndexDecision) { d.Previous = attest.Digest{} },
		"files that left are out of order":  func(d *attest.IndexDecision) { d.Barred[0], d.Barred[1] = d.Barred[1], d.Barred[0] },
		"a file that left is there twice":   func(d *attest.IndexDecision) { d.Removed[1] = d.Removed[0] },
		"it ends before it begins":          func(d *attest.IndexDecision) { d.ValidUntil = d.Date },
		"an empty file":                     func(d *attest.IndexDecision) { d.File.Size = 0 },
		"a rule that nobody knows":          func(d *attest.IndexDecision) { d.Rule = "some" },
		"an index that no policy can name":  func(d *attest.IndexDecision) { d.Index = "Main" },
		"one digest of the file is missing": func(d *attest.IndexDecision) { d.File.SHA512 = attest.Digest512{} },
	} {
		d := indexDecision()
		spoil(&d)
		if _, err := d.Encode(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestATimeThatAnIndexDoesNotSayIsLeftOut(t *testing.T) {
	d := indexDecision()
	d.Date, d.ValidUntil = 0, 0
	payload, err := d.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for _, member := range []string{`"date"`, `"validUntil"`, "1970"} {
		if bytes.Contains(payload, []byte(member)) {
			t.Errorf("%s in %s", member, payload)
		}
	}
	spelled := bytes.Replace(payload, []byte(`,"decided":`), []byte(`,"date":"1970-01-01T00:00:00Z","decided":`), 1)
	if _, err := attest.ParseIndexDecision(spelled); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("a time that says nothing: %v", err)
	}
}

// What a signer cannot list it must not decide: without it an old version could return.
func TestMorePackagesThanADecisionCanListCannotLeaveAtOnce(t *testing.T) {
	d := indexDecision()
	d.Barred = make([]attest.Key, attest.MaxPayload/8)
	for i := range d.Barred {
		d.Barred[i] = attest.Key{byte(i >> 16), byte(i >> 8), byte(i)}
	}
	if _, err := d.Encode(); err == nil || !strings.Contains(err.Error(), "several steps") {
		t.Errorf("%d packages: %v", len(d.Barred), err)
	}
	d.Barred = d.Barred[:40_000]
	if d.Check() != nil {
		t.Fatal(d.Check())
	}
	if _, err := d.Encode(); err != nil {
		t.Errorf("%d packages: %v", len(d.Barred), err)
	}
}

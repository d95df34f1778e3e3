package attest_test

import (
	"bytes"
	"errors"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func rollback() attest.Rollback {
	return attest.Rollback{
		Period: attest.Period{At: 1_800_000_000, Until: 1_800_086_400}, Log: "log.example.org", Suite: "core", Index: "main",
		Entries:  []attest.RollbackEntry{{SHA256: attest.Digest{1}, Name: "libc++", Version: "1:2~rc1", Architecture: "all", Relations: attest.Digest{2}}},
		Replaces: []attest.Digest{{3}}, Beside: []attest.Digest{{4}}, Reason: "crashes",
	}
}

func TestARollbackHasTheFormOfTheSpecification(t *testing.T) {
	want := strings.ReplaceAll(`{"_type":"https://in-toto.io/Statement/v1","predicate":{"at":"2027-01-15T08:00:00Z","beside":["04…"],`+
		`"index":"main","log":"log.example.org","reason":"crashes","replaces":["03…"],"suite":"core","until":"2027-01-16T08:00:00Z"},`+
		`"predicateType":"https://github.com/reprosign/reprosign/docs/spec/rollback/v1","subject":[{"annotations":`+
		`{"architecture":"all","relations":"02…","version":"1:2~rc1"},"digest":{"sha256":"01…"},"name":"libc++"}]}`, "…", strings.Repeat("0", 62))
	if got, err := rollback().Encode(); string(got) != want {
		t.Errorf("got %s, %v\nwant %s", got, err, want)
	}
	if got, err := attest.ParseRollback([]byte(want)); !reflect.DeepEqual(got, rollback()) {
		t.Errorf("read back as %+v, %v", got, err)
	}
}

// rollbackOfSize returns a permission whose entries have the longest texts.
func rollbackOfSize(entries, higher int) attest.Rollback {
	var files []attest.Digest
	for i := range entries + 2*higher {
		files = append(files, attest.SHA256([]byte(strconv.Itoa(i))))
	}
	attest.SortDigests(files)
	r := rollback()
	r.Replaces = files[:higher]
	r.Beside = files[higher : 2*higher]
	r.Entries = nil
	text := strings.Repeat("x", attest.MaxText)
	for _, file := range files[2*higher:] {
		r.Entries = append(r.Entries, attest.RollbackEntry{SHA256: file, Name: text, Version: text, Architecture: text, Relations: file})
	}
	return r
}

func TestTheSmallestAndTheLargestRollbackReadBack(t *testing.T) {
	for _, r := range []attest.Rollback{rollbackOfSize(1, 0), rollbackOfSize(attest.MaxRollbackEntries, 2048)} {
		payload, err := r.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if len(payload) > attest.MaxPayload {
			t.Errorf("%d bytes fit into no envelope", len(payload))
		}
		if _, err := attest.ParseRollback(payload); err != nil {
			t.Error(err)
		}
	}
}

func TestARollbackNamesEachFileOnceAndEndsWithinAWeek(t *testing.T) {
	for name, spoil := range map[string]func(*attest.Rollback){
		"no log":              func(r *attest.Rollback) { r.Log = "" },
		"no index":            func(r *attest.Rollback) { r.Index = "" },
		"no reason":           func(r *attest.Rollback) { r.Reason = "" },
		"no end":              func(r *attest.Rollback) { r.Until = 0 },
		"too late an end":     func(r *attest.Rollback) { r.Until = r.At.Add(attest.MaxRollback) + 1 },
		"no entry":            func(r *attest.Rollback) { r.Entries = nil },
		"too many entries":    func(r *attest.Rollback) { *r = rollbackOfSize(attest.MaxRollbackEntries+1, 1) },
		"too many files":      func(r *attest.Rollback) { *r = rollbackOfSize(1, 2049) },
		"a pattern":           func(r *attest.Rollback) { r.Entries[0].Name = "lib*" },
		"an escape code":      func(r *attest.Rollback) { r.Entries[0].Version = "1\x1b[2K" },
		"unsorted files":      func(r *attest.Rollback) { r.Replaces = []attest.Digest{{6}, {5}} },
		"a file in two lists": func(r *attest.Rollback) { r.Beside = r.Replaces },
	} {
		r := rollback()
		spoil(&r)
		if err := r.Check(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzRollbackParseEncodeIsIdentityOrRefused(f *testing.F) {
	seed, err := rollback().Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, payload []byte) {
		r, err := attest.ParseRollback(payload)
		if err != nil {
			return
		}
		if again, err := r.Encode(); !bytes.Equal(again, payload) {
			t.Errorf("%q reads back as %q, %v", payload, again, err)
		}
		if _, err := attest.ParseApproval(payload); err == nil {
			t.Errorf("%q is an approval too", payload)
		}
	})
}

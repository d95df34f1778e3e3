package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestSummaryNamesEverythingAVerifierNeeds(t *testing.T) {
	t.Parallel()
	data, err := summary{
		Releases: []releaseSummary{{
			Name: "hello", Suite: "stable", Version: "1", Release: "ab", State: "signed", Reason: "signed",
			Votes: map[string]string{"alpha": "agrees", "beta": "differs"}, Evidence: "evidence/hello.evidence.json",
			Artifacts: []artifactSummary{{File: "artifacts/hello", SHA256: "cd", Signature: "signatures/hello.sig"}},
		}},
		Refusals:   []refusal{{Tried: "cheat", By: "signer", Reason: "signature does not verify"}},
		Signatures: signatureCounts{HSM: 3, Log: 1, Ceremony: 2},
	}.encode()
	testkit.Check(t, err)
	const want = `{"schema":"reprosign/demo/v1","verified":true,"releases":[{"name":"hello","suite":"stable","version":"1","release":"ab",` +
		`"state":"signed","reason":"signed","votes":{"alpha":"agrees","beta":"differs"},"evidence":"evidence/hello.evidence.json",` +
		`"artifacts":[{"file":"artifacts/hello","sha256":"cd","signature":"signatures/hello.sig"}]}],` +
		`"refusals":[{"tried":"cheat","by":"signer","reason":"signature does not verify"}],"signatures":{"hsm":3,"log":1,"ceremony":2}}`
	var got, expected any
	testkit.Check(t, json.Unmarshal(data, &got))
	testkit.Check(t, json.Unmarshal([]byte(want), &expected))
	if diff := cmp.Diff(expected, got); diff != "" {
		t.Errorf("summary (-want +got):\n%s", diff)
	}
}

func TestOneFailureSpoilsTheVerdict(t *testing.T) {
	t.Parallel()
	d := &demo{screen: &screen{out: &bytes.Buffer{}, start: time.Now()}, summary: summary{complete: true}}
	d.expect(true, "fine")
	if err := d.result(); err != nil {
		t.Errorf("without failures: %v", err)
	}
	d.expect(false, "file %s", "x")
	if err := d.result(); err == nil {
		t.Error("a failure was overlooked")
	}
	data, err := d.summary.encode()
	if err != nil || !strings.Contains(string(data), `"verified": false`) || !strings.Contains(string(data), `"file x"`) {
		t.Errorf("summary: %v\n%s", err, data)
	}
}

func TestUnfinishedDemoIsNoSuccess(t *testing.T) {
	t.Parallel()
	if err := new(demo).result(); err == nil {
		t.Error("a demo that never ran verified everything")
	}
}

func TestAccountsBalanceOnlyIfEverySignatureIsExplained(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		signatureCounts
		want bool
	}{{signatureCounts{5, 2, 3}, true}, {signatureCounts{6, 2, 3}, false}, {signatureCounts{4, 2, 3}, false}} {
		if got := test.balanced(); got != test.want {
			t.Errorf("%+v: got %v", test.signatureCounts, got)
		}
	}
}

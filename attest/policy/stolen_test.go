package policy_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func robbed() policy.Policy {
	p := newPolicy(2, 0, "a", "b", "c")
	p.Stolen = []policy.Stolen{{Key: edKey("gone", "gone").VerifierKey, Since: 17}, {Key: witness("w.example.org", "w").Key}}
	return p
}

func TestAStolenKeyDoesNotCountFromItsEntryOn(t *testing.T) {
	t.Parallel()
	p := robbed()
	renamed := edKey("another-name", "gone").VerifierKey
	for entry, want := range map[int64]bool{0: false, 16: false, 17: true, 18: true} {
		if _, got := p.StolenAt(renamed, entry); got != want {
			t.Errorf("entry %d: stolen is %t", entry, got)
		}
	}
	if _, got := p.StolenAt(p.Rebuilders[0].Key, 18); got {
		t.Error("a key that is not listed is stolen")
	}
}

func TestStolenKeysAreWrittenInFormat3AndExplained(t *testing.T) {
	t.Parallel()
	p := robbed()
	payload, text := testkit.Must(p.Encode()), testkit.Must(p.YAML())
	if parsed := testkit.Must(policy.Parse(payload)); parsed.Format() != 3 {
		t.Errorf("format %d", parsed.Format())
	}
	if again := testkit.Must(testkit.Must(policy.ParseYAML(text)).Encode()); !bytes.Equal(again, payload) {
		t.Errorf("from YAML: %s", again)
	}
	if _, err := policy.ParseYAML(bytes.Replace(text, []byte("since: 17"), nil, 1)); err == nil || !strings.Contains(err.Error(), "since is missing") {
		t.Errorf("without since: %v", err)
	}
	if !slices.ContainsFunc(p.Sentences(), func(s string) bool { return strings.Contains(s, "gone+") && strings.Contains(s, "entry 17") }) {
		t.Errorf("no sentence about it: %q", p.Sentences())
	}
}

func TestInvalidDeclarationsOfStolenKeysAreRefused(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(p *policy.Policy){
		"0 entries":           func(p *policy.Policy) { p.Stolen = []policy.Stolen{} },
		"key is missing":      func(p *policy.Policy) { p.Stolen[0].Key = attest.VerifierKey{} },
		"since entry -1":      func(p *policy.Policy) { p.Stolen[0].Since = -1 },
		"listed twice":        func(p *policy.Policy) { p.Stolen[1].Key = edKey("again", "gone").VerifierKey },
		"remove the signer":   func(p *policy.Policy) { p.Stolen[0].Key = p.Signers[0].Key },
		"is declared stolen;": func(p *policy.Policy) { p.Stolen[0].Key = p.Rebuilders[0].Key },
	} {
		p := robbed()
		change(&p)
		if err := p.Check(); !errors.Is(err, attest.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	own := policy.Witnesses{Keys: []policy.Witness{witness("w.example.org", "w")}, Quorum: 1}
	if err := robbed().CheckWitnesses(own); err == nil {
		t.Error("a stolen key may be a verifier's own witness")
	}
}

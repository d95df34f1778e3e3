package backup

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARestoreAdoptsOnlyThePublishedPoliciesThatContinueItsChain(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	after := func(previous *attest.Envelope, serial uint64) policy.Policy {
		next := w.Policy
		next.Serial, next.Previous = serial, previous.Digest()
		return next
	}
	first := w.Envelope
	second := w.Seal(t, after(first, 2))
	third := w.Seal(t, after(second, 3))
	restored := w.Seal(t, after(first, 100))

	forger := evidencetest.Ed25519Key(t, "forger", "forger")
	forgedPolicy := after(first, 2)
	forgedPolicy.Insecure = true
	forgedPolicy.Admins = policy.Admins{Keys: []attest.VerifierKey{forger.VerifierKey}, Threshold: 1}
	forged := testkit.Must(forgedPolicy.Seal(forger))

	type chain = []*attest.Envelope
	for name, test := range map[string]struct {
		own, served   chain
		drop          uint64
		want, dropped *attest.Envelope
		refusal       string
	}{
		"nothing new":       {own: chain{first, second}, served: chain{first}, want: second},
		"two new policies":  {own: chain{first}, served: chain{first, second, third}, want: third},
		"a thief's policy":  {own: chain{first}, served: chain{first, second, third}, drop: 3, want: second, dropped: third},
		"a forged policy":   {own: chain{first}, served: chain{first, forged}, refusal: "does not continue the signed chain"},
		"a dropped forgery": {own: chain{first}, served: chain{first, forged}, drop: 2, want: first, dropped: forged},
		"a gap":             {own: chain{first}, served: chain{third}, refusal: "does not continue the signed chain"},
		"a fork":            {own: chain{first, restored}, served: chain{first, second}, refusal: "does not continue the signed chain"},
		"a dropped fork":    {own: chain{first, restored}, served: chain{first, second}, drop: 2, want: restored, dropped: second},
		"a mistyped serial": {own: chain{first}, served: chain{first, second}, drop: 3, refusal: "--drop-policy"},
		"a drop too late":   {own: chain{first, second}, served: chain{first, second}, drop: 2, refusal: "--drop-policy"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			last := len(test.served) - 1
			put(t, filepath.Join(dir, "trust.json"), testkit.Must(evidence.Trust{Policy: test.served[last], History: test.served[:last]}.Encode()))
			own := testkit.Must(chainOf(test.own))

			dropped, err := RestoreOptions{Evidence: []string{dir}, DropPolicy: test.drop, Warn: t.Errorf}.addPublished(own)
			if test.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), test.refusal) {
					t.Errorf("got %v, want %q", err, test.refusal)
				}
				return
			}
			testkit.Check(t, err)
			if own.Newest().Digest != test.want.Digest() {
				t.Errorf("the restore continues from policy %d", own.Newest().Serial)
			}
			if (len(dropped) > 0) != (test.dropped != nil) {
				t.Fatalf("the restore drops %d policies", len(dropped))
			}
			if test.dropped != nil && dropped[0].Digest != test.dropped.Digest() {
				t.Errorf("the restore drops policy %d", dropped[0].Serial)
			}
		})
	}
}

// After a restore without the repository, the installation page has that restore's policy,
// while the repository keeps the lost one.
func TestTheAdviceForTwoLinesOfPoliciesKeepsTheLostPolicy(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	first := []*attest.Envelope{w.Envelope}
	var o RestoreOptions
	var lost *attest.Envelope
	for _, serial := range []uint64{100, 2} {
		next := w.Policy
		next.Serial, next.Previous = serial, w.Envelope.Digest()
		lost = w.Seal(t, next)
		dir := t.TempDir()
		put(t, filepath.Join(dir, "trust.json"), testkit.Must(evidence.Trust{Policy: lost, History: first}.Encode()))
		o.Evidence = append(o.Evidence, dir)
	}

	_, err := o.addPublished(testkit.Must(chainOf(first)))
	if advice := strings.Join(failure.Advice(err), "\n"); !strings.Contains(advice, "add --drop-policy 100") {
		t.Fatalf("got %v with the advice %q", err, advice)
	}
	o.DropPolicy = 100
	own := testkit.Must(chainOf(first))
	_, err = o.addPublished(own)
	testkit.Check(t, err)
	if own.Newest().Digest != lost.Digest() {
		t.Errorf("the restore continues from policy %d, want 2", own.Newest().Serial)
	}
}

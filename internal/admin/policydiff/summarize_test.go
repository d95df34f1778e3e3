package policydiff

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestASummaryLeavesOutOnlyWhatEveryRenewalChanges(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	now := w.Policy.Issued + 100
	for name, c := range map[string]struct {
		change func(*policy.Policy)
		want   []string
	}{
		"a renewal":           {func(*policy.Policy) {}, []string{"expires"}},
		"another rule":        {func(p *policy.Policy) { p.Suites[0].Threshold++ }, []string{"suite stable: threshold", "expires"}},
		"another predecessor": {func(p *policy.Policy) { p.Previous = attest.SHA256(nil) }, []string{"previous", "expires"}},
		"a future date":       {func(p *policy.Policy) { p.Issued = now + 1 }, []string{"issued", "expires"}},
		"an earlier date":     {func(p *policy.Policy) { p.Issued = w.Policy.Issued - 1 }, []string{"issued", "expires"}},
		"a key with its own end": {
			func(p *policy.Policy) { p.Rebuilders[0].ValidUntil++ }, []string{"rebuilder rebuilder-1: valid_until", "expires"},
		},
	} {
		next := testkit.Must(policy.Parse(w.Envelope.Payload))
		next.Serial++
		next.Previous = w.Version.Digest
		next.Issued = now
		next.Expires += 100
		for i := range next.Rebuilders {
			next.Rebuilders[i].ValidUntil = next.Expires
		}
		c.change(&next)
		var got []string
		for _, change := range Summarize(&w.Policy, &next, now) {
			field, _, _ := strings.Cut(change.Text, " changes from ")
			got = append(got, field)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestASummaryShowsThatAnEndedKeyIsRenewed(t *testing.T) {
	t.Parallel()
	before := evidencetest.New(t, evidencetest.Options{}).Policy
	after := before
	before.Rebuilders = slices.Clone(before.Rebuilders)
	before.Rebuilders[0].ValidUntil = before.Issued + 1
	changes := Summarize(&before, &after, after.Issued)
	if len(changes) != 1 {
		t.Fatalf("got %v, want one change", changes)
	}
	if !changes[0].Loosens {
		t.Errorf("%q is not marked as looser", changes[0].Text)
	}
}

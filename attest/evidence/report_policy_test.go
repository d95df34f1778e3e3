package evidence_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// history has one release under each of several policies, oldest first.
type history struct {
	policies []*attest.Envelope
	bundles  []*evidence.Bundle
}

// newHistory makes one policy for each change. The first change applies to a sound policy with
// witnesses, and each other change to that same policy again.
func newHistory(t *testing.T, changes ...func(*policy.Policy)) history {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Witnesses: 3})
	sound := w.Envelope.Payload
	var h history
	for i, change := range changes {
		p := testkit.Must(policy.Parse(sound))
		change(&p)
		if i > 0 {
			p.Serial = w.Policy.Serial + 1
			p.Previous = w.Version.Digest
		}
		w.Use(t, w.Seal(t, p))
		h.policies = append(h.policies, w.Envelope)
		parts := w.Release(t, i+1).Parts()
		parts.Policies = h.policies
		h.bundles = append(h.bundles, testkit.Must(evidence.Build(parts)))
	}
	return h
}

// caveat returns the caveat with a prefix that a verifier with one policy gets for the release of another.
func (h history) caveat(t *testing.T, pinned, own int, prefix string) string {
	t.Helper()
	report, err := evidence.Verify(h.bundles[own-1], evidence.Trust{Policy: h.policies[pinned-1], History: h.policies[:pinned-1]})
	testkit.Check(t, err)
	caveats := report.Caveats()
	i := slices.IndexFunc(caveats, func(c string) bool { return strings.HasPrefix(c, prefix) })
	if i < 0 {
		return ""
	}
	return strings.TrimPrefix(caveats[i], prefix)
}

func unchanged(*policy.Policy) {}

func oneAdminSigns(p *policy.Policy) {
	p.Insecure = true
	p.Admins.Threshold = 1
}

func TestAProtectionIsCalledMissingOnlyWhileThePolicyLacksIt(t *testing.T) {
	t.Parallel()
	h := newHistory(t, oneAdminSigns, unchanged, oneAdminSigns, unchanged)
	const (
		missing = "missing: a second admin's signature"
		weak    = "signs what 2 operators build identically; " + missing
	)
	for _, c := range []struct {
		name        string
		pinned, own int
		want        string
	}{
		{"the first policy", 1, 1, weak},
		{"strengthened, with the new trust file", 2, 2, ""},
		{"strengthened, with the old trust file", 1, 2, "policy 1 of the trust file has this mark, policy 2 of the evidence does not; " +
			"until you replace the file with the admins' newest trust.json, it also accepts what policy 1 allows, and any policy that its admins sign"},
		{"weakened again, with the oldest trust file", 1, 3, weak},
		{"weakened again, with a trust file without the mark", 2, 3, weak},
		{"weakened again, after the release", 3, 2, "policy 3 of the trust file has this mark, policy 2 of the evidence does not; " + missing},
		{"weak in between", 2, 4, "the evidence depends on an earlier policy with this mark; its own policy 4 does not have it"},
		{"strengthened after the release", 2, 1, weak + "; this describes policy 1 of the evidence, not the newer policy 2 of the trust file"},
	} {
		if got := h.caveat(t, c.pinned, c.own, "insecure policy: "); got != c.want {
			t.Errorf("%s:\n got %q\nwant %q", c.name, got, c.want)
		}
	}
}

func TestAnOldTrustFileThatCountsBuildsWithoutIsolationStaysAWarning(t *testing.T) {
	t.Parallel()
	h := newHistory(t, func(p *policy.Policy) {
		p.Insecure = true
		p.Suites[0].MinIsolation = attest.IsolationNone
	}, unchanged)
	if got := h.caveat(t, 1, 2, "insecure policy: "); !strings.Contains(got, "DO NOT RELY ON IT") {
		t.Errorf("the caveat is %q", got)
	}
}

func TestWitnessesThatOnlyTheTrustFileLacksAreNotCalledMissing(t *testing.T) {
	t.Parallel()
	h := newHistory(t, func(p *policy.Policy) {
		oneAdminSigns(p)
		p.Witnesses = policy.Witnesses{}
	}, oneAdminSigns)
	if got := h.caveat(t, 1, 1, "insecure policy: "); !strings.Contains(got, "independent witnesses") {
		t.Errorf("without witnesses, the caveat is %q", got)
	}
	if got := h.caveat(t, 1, 2, "insecure policy: "); strings.Contains(got, "witnesses") {
		t.Errorf("with witnesses, the caveat is %q", got)
	}
	if got := h.caveat(t, 1, 2, "unwitnessed: "); !strings.HasSuffix(got, "they count only if the trust file names them") {
		t.Errorf("the caveat about the log is %q", got)
	}
}

package evidence_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// renew puts further policies in force, and returns all of them.
func renew(tb testing.TB, w *evidencetest.World, times int) []*attest.Envelope {
	tb.Helper()
	all := []*attest.Envelope{w.Envelope}
	for range times {
		next := w.Policy
		next.Serial++
		next.Previous = w.Version.Digest
		w.Use(tb, w.Seal(tb, next))
		all = append(all, w.Envelope)
	}
	return all
}

func wantSameVerdict(t *testing.T, name string, batch *evidence.Batch, b *evidence.Bundle, trust evidence.Trust) {
	t.Helper()
	got, err := batch.Verify(b)
	want, wantErr := evidence.Verify(b, trust)
	if fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(got, want) {
		t.Errorf("%s: the batch gives another report, or %v instead of %v", name, err, wantErr)
	}
}

func TestABatchJudgesOldEvidenceAsVerifyDoes(t *testing.T) {
	t.Parallel()
	for _, c := range evidencetest.Ageds(t) {
		if c.Bundle != nil {
			wantSameVerdict(t, c.Name, evidence.NewBatch(c.Trust), c.Bundle, c.Trust)
		}
	}
}

func TestABatchChecksThePoliciesOfEachBundleAndKeepsNone(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	first := w.Release(t, 1).Bundle(t)
	p := renew(t, w, 2)
	third := w.Release(t, 2).Bundle(t)
	unsigned := &attest.Envelope{Payload: p[0].Payload, PayloadType: attest.PolicyType}
	mistyped := &attest.Envelope{Payload: p[0].Payload, PayloadType: attest.StatementType, Signatures: p[0].Signatures}
	proven := *third
	proven.Proof = &evidence.Proof{Inclusions: make([]evidence.Inclusion, 1), Policies: p, Record: third.Opening}
	for i, trust := range []evidence.Trust{{}, {Policy: p[0]}, {Policy: p[2]}, {Policy: p[2], History: p[:2]}, {Policy: p[2], History: p[:1]}} {
		batch := evidence.NewBatch(trust)
		for j, policies := range [][]*attest.Envelope{p, p[2:], p[:1], {p[1], p[0], p[2]}, {p[2], p[2]}, {unsigned}, {mistyped}, {nil}, nil} {
			for _, b := range []evidence.Bundle{*first, proven} {
				b.Policies = policies
				wantSameVerdict(t, fmt.Sprintf("trust %d, policies %d", i, j), batch, &b, trust)
			}
		}
	}
}

func TestABatchChecksTheCertificateOfEachBundle(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	trust := evidence.Trust{Policy: r.World.Envelope}
	batch := evidence.NewBatch(trust)
	b := *r.Bundle(t)
	own := b.Certificates[0]
	for i, certificate := range [][]byte{own, own, own[1:], own, evidencetest.Certify(t, "other").Binary(), own} {
		b.Certificates = [][]byte{certificate}
		wantSameVerdict(t, fmt.Sprint("certificate ", i), batch, &b, trust)
	}
}

func TestOperatorsAreThoseThatAgreeWithKeysThatWereNotStolen(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]int{"a spare rebuilder stolen before": 2, "a spare witness stolen before": 3} {
		c := agedCase(t, name)
		if got := testkit.Must(evidence.Verify(c.Bundle, c.Trust)).Operators; len(got) != want {
			t.Errorf("%s: got %q, want %d", name, got, want)
		}
	}
	// Of four rebuilders, one dissents and two are of one operator.
	w := evidencetest.New(t, evidencetest.Options{
		Rebuilders: 4, Threshold: 2,
		Change: func(p *policy.Policy) {
			p.Rebuilders[2].Operator = p.Rebuilders[1].Operator
			p.Suites[0].MaxDissent = 1
		},
		Votes: func(tb testing.TB, r *evidencetest.Release) []*attest.Envelope {
			keys := r.World.Rebuilders
			return []*attest.Envelope{r.Vote(tb, keys[0], r.Artifacts), r.Vote(tb, keys[1], r.Artifacts), r.Vote(tb, keys[2], r.Artifacts), r.Vote(tb, keys[3], r.Artifacts[:1])}
		},
	})
	report := testkit.Must(evidence.Verify(w.Release(t, 1).Bundle(t), evidence.Trust{Policy: w.Envelope}))
	if want := []string{"operator-1", "operator-2"}; !slices.Equal(report.Operators, want) {
		t.Errorf("got %q, want %q", report.Operators, want)
	}
}

func BenchmarkBatchUnderTheFirstOf50Policies(b *testing.B) {
	r := evidencetest.New(b, evidencetest.Options{Witnesses: 3}).Release(b, 1)
	data := testkit.Must(r.Bundle(b).Encode())
	policies := renew(b, r.World, 49)
	batch := evidence.NewBatch(evidence.Trust{Policy: policies[49], History: policies[:49]})
	for b.Loop() {
		report := testkit.Must(batch.Verify(testkit.Must(evidence.Parse(data))))
		testkit.Must(report.CheckFile("", bytes.NewReader(r.Files[0])))
	}
}

package translog_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// withIndex is a world whose suite has an index that is judged by a rule.
func withIndex(tb testing.TB) *evidencetest.World {
	tb.Helper()
	certificate := evidencetest.Certify(tb, "archive").Fingerprint()
	return evidencetest.New(tb, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: attest.IndexNew, Publishers: []string{"publisher"}}}
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: certificate, Use: policy.UseIndex, Index: "main"})
	}})
}

func indexDecision(w *evidencetest.World, number byte) attest.IndexDecision {
	at := evidencetest.Opened + attest.Time(number)
	return attest.IndexDecision{
		Signer: w.Signer.Name(), Request: attest.Digest{number}, Policy: w.Version.Digest, PolicySerial: w.Version.Serial,
		Suite: evidencetest.Suite, Index: "main", Rule: attest.IndexNew, Decided: at, Date: at,
		File: attest.IndexFile{SHA256: attest.Digest{number}, SHA512: attest.Digest512{number}, Size: 1},
	}
}

// logIndex logs a decision about an index and returns its digest.
func logIndex(tb testing.TB, w *evidencetest.World, d attest.IndexDecision) attest.Digest {
	tb.Helper()
	e, err := d.Seal(w.Signer)
	if err != nil {
		tb.Fatal(err)
	}
	w.Log.Append(tb, e, w.Signer.VerifierKey)
	return e.Digest()
}

func TestOfTwoIndexesThatFollowOnTheSameOneTheFirstInTheLogCounts(t *testing.T) {
	w := withIndex(t)
	first := logIndex(t, w, indexDecision(w, 1))
	second := indexDecision(w, 2)
	second.Previous = first
	counts := logIndex(t, w, second)
	rival := indexDecision(w, 3)
	rival.Previous = first
	logIndex(t, w, rival)
	f, facts := follow(t, w)
	newest, ok := f.Newest(evidencetest.Suite, "main")
	if !ok || newest.Statement != counts || newest.Index != 1 {
		t.Errorf("newest is %+v, want %s", newest, counts)
	}
	if !strings.Contains(facts[2].Problem, "does not follow the newest") {
		t.Errorf("the second one: %q", facts[2].Problem)
	}
}

func TestAnIndexDecisionThatIsNotLawfulChangesNothing(t *testing.T) {
	for why, change := range map[string]func(w *evidencetest.World, d *attest.IndexDecision){
		"decided by rule report":                  func(_ *evidencetest.World, d *attest.IndexDecision) { d.Rule = attest.IndexReport },
		"not in the policy":                       func(_ *evidencetest.World, d *attest.IndexDecision) { d.Index = "other" },
		"older than the one before":               func(_ *evidencetest.World, d *attest.IndexDecision) { d.Date = evidencetest.Opened + 1 },
		"under policy 1, which is not in the log": func(_ *evidencetest.World, d *attest.IndexDecision) { d.Policy = attest.Digest{1} },
	} {
		w := withIndex(t)
		first := logIndex(t, w, indexDecision(w, 1))
		d := indexDecision(w, 2)
		d.Previous = first
		change(w, &d)
		logIndex(t, w, d)
		f, facts := follow(t, w)
		if newest, _ := f.Newest(evidencetest.Suite, "main"); newest.Statement != first || !strings.Contains(facts[1].Problem, why) {
			t.Errorf("want %q, got %q", why, facts[1].Problem)
		}
	}
}

func TestSignaturesOnAnIndexAreExplainedOnce(t *testing.T) {
	w := withIndex(t)
	decision := logIndex(t, w, indexDecision(w, 1))
	for range 2 {
		e, err := attest.IndexSigned{
			Signer: w.Signer.Name(), Decision: decision, LogIndex: 0, Certificate: evidencetest.Certify(t, "archive").Fingerprint(),
			Signatures: []attest.IndexSignature{{Kind: attest.DetachedBinary, Signature: attest.Digest{1}}},
		}.Seal(w.Signer)
		if err != nil {
			t.Fatal(err)
		}
		w.Log.Append(t, e, w.Signer.VerifierKey)
	}
	f, facts := follow(t, w)
	if s, _ := f.IndexDecision(decision); !s.Signed || facts[1].Problem != "" || facts[2].Problem == "" {
		t.Errorf("signed: %t, %q, %q", s.Signed, facts[1].Problem, facts[2].Problem)
	}
}

// A signer reads its own memory instead of the log's entries when it starts.
func TestFactsAboutIndexesAreEnough(t *testing.T) {
	w := withIndex(t)
	first := logIndex(t, w, indexDecision(w, 1))
	d := indexDecision(w, 2)
	d.Previous, d.Removed, d.Barred = first, []attest.Removed{{Package: attest.Key{1}, File: attest.Key{2}}}, []attest.Key{{3}}
	logIndex(t, w, d)
	f, facts := follow(t, w)
	again := newFollower(t, w.Envelope)
	for _, fact := range facts {
		data, err := fact.Encode()
		if err != nil {
			t.Fatal(err)
		}
		read, err := translog.ParseFact(data)
		if err != nil {
			t.Fatal(err)
		}
		if err := again.Learn(read); err != nil {
			t.Fatal(err)
		}
	}
	confirm(t, again, w.Log)
	if diff := translog.DiffFollowers(f, again); diff != "" {
		t.Error(diff)
	}
	if removed, barred := again.Left(evidencetest.Suite, "main"); len(removed) != 1 || len(barred) != 1 {
		t.Errorf("%d may return, %d may not", len(removed), len(barred))
	}
}

// Whoever pins a later policy must not take the history of an index for nothing: old
// packages could return.
func TestIndexesUnderUnknownPoliciesStopWhoReadsTheLog(t *testing.T) {
	w := withIndex(t)
	logIndex(t, w, indexDecision(w, 1))
	later := newFollower(t, w.Seal(t, next(w, w.Envelope, nil)))
	if facts, err := later.Append(w.Log.Entries); !errors.Is(err, translog.ErrOldPolicy) {
		t.Errorf("got %+v, %v", facts, err)
	}
}

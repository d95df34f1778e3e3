package installcheck_test

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAPackageIsRefusedForEachFault(t *testing.T) {
	t.Parallel()
	for reason, spoil := range map[string]func(*fixture){
		"to the package hello-0000": func(f *fixture) { f.relabel(func(e *repoindex.Entry) { e.Name = "bash" }) },
		"hello-0000 2.10-3":         func(f *fixture) { f.relabel(func(e *repoindex.Entry) { e.Version = "99" }) },
		"it was not checked":        func(f *fixture) { f.isUnlisted = true },
		"unreadable list":           func(f *fixture) { f.pending.Err = errors.New("unreadable list") },
		".json, is damaged":         func(f *fixture) { f.served[evidencelayout.EvidencePath(suite, f.pending.SHA256)] = []byte(`{"`) },
		"about another file": func(f *fixture) {
			genuine := f.served[evidencelayout.EvidencePath(suite, f.pending.SHA256)]
			f.pending.SHA256 = attest.SHA256([]byte("forged"))
			f.served[evidencelayout.EvidencePath(suite, f.pending.SHA256)] = genuine
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, nil)
			testkit.Check(t, f.enable(f.Envelope))
			f.forgetEvidence()
			spoil(f)
			if advice := f.wantRefused(reason); strings.Contains(advice, "allow") {
				t.Errorf("the refusal suggests allow: %s", advice)
			}
		})
	}
}

// relabel changes the package's entry.
func (f *fixture) relabel(change func(*repoindex.Entry)) {
	f.entry.Relations += "conflicts: openssh-server\n"
	change(&f.entry)
}

func TestRelationsAreComparedIfThePolicySaysSo(t *testing.T) {
	t.Parallel()
	for _, compared := range []bool{false, true} {
		f := newFixture(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].Relations = compared })
		testkit.Check(t, f.enable(f.Envelope))
		f.wantRebuilt()
		f.relabel(func(*repoindex.Entry) {})
		if v := f.verdict(); v.Refused() != compared {
			t.Errorf("with relations %v, a forged Conflicts gives %+v", compared, v)
		}
	}
}

func TestAnExemptPackageKeepsItsNameAndCanBeWithdrawn(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	file := f.pending.SHA256
	delete(f.served, evidencelayout.EvidencePath(suite, file))
	f.serveNotices(evidencelayout.Notices{Approvals: []*attest.Envelope{evidencetest.Exempt(t, f.Admins, evidencetest.Issued, evidencetest.Opened+1, file)}})
	testkit.Check(t, f.enable(f.Envelope))
	if v := f.verdict(); v.Err != nil || v.Exempt == nil || len(v.Exempt.By) != len(f.Admins) {
		t.Fatalf("verdict %+v, want exempt by all admins", v)
	}
	f.relabel(func(e *repoindex.Entry) { e.Name = "bash" })
	f.wantRefused("to the package hello-0000")
	f.machine.Now = (evidencetest.Opened + 1).Time
	f.wantRefused("its exemption ended")

	w := attest.Withdrawal{Role: attest.RoleAdmin, By: f.Admins[0].Name(), File: file, Reason: "back door", At: evidencetest.Opened}
	f.serveNotices(evidencelayout.Notices{Withdrawals: []evidencelayout.Withdrawal{{Statement: testkit.Must(w.Seal(f.Admins[0]))}}})
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	f.serveNotices(evidencelayout.Notices{})
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRefused(`withdrawn by admin ` + w.By + `: "back door"`)
}

func TestAFileOutlastsItsExemptionIfTheIndexKeepsSuchFiles(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = true })
	file := f.pending.SHA256
	delete(f.served, evidencelayout.EvidencePath(suite, file))
	f.serveNotices(evidencelayout.Notices{Approvals: []*attest.Envelope{evidencetest.Exempt(t, f.Admins, evidencetest.Issued, evidencetest.Opened+1, file)}})
	testkit.Check(t, f.enable(f.Envelope))
	f.machine.Now = (evidencetest.Opened + 1).Time
	v := f.verdict()
	testkit.Check(t, v.Err)
	if v.Exempt == nil || !v.Exempt.Ended {
		t.Errorf("verdict %+v, want an exemption that has ended", v)
	}
	f.relabel(func(e *repoindex.Entry) { e.Name = "bash" })
	f.wantRefused("to the package hello-0000")
}

// newSecondSuite returns a fixture in which the index of the suite "next" lists the package.
func newSecondSuite(t *testing.T, also ...string) *fixture {
	t.Helper()
	f := newFixture(t, func(p *policy.Policy) {
		next := p.Suites[0]
		next.Name = "next"
		next.Indexes = slices.Clone(next.Indexes)
		next.Indexes[0].Also = also
		for i := range next.Certificates {
			next.Certificates[i].Shared = true
		}
		p.Suites = append(p.Suites, next)
		p.Publishers[0].Suites = append(p.Publishers[0].Suites, next.Name)
	})
	for path, data := range maps.Clone(f.served) {
		f.served[strings.Replace(path, suite, "next", 1)] = data
	}
	f.serveSecondSuitesIndex()
	return f
}

func (f *fixture) serveSecondSuitesIndex() {
	x := f.NewIndex()
	x.Request.Suite = "next"
	x.Decision.Suite = "next"
	f.serveIndex(x)
	index := x.Decision.File.SHA256
	f.served[evidencelayout.EvidencePath(suite, index)] = f.served[evidencelayout.EvidencePath("next", index)]
}

func TestAPackageOfAnotherSuiteRequiresAlsoInThePolicy(t *testing.T) {
	t.Parallel()
	f := newSecondSuite(t)
	f.settings.Suite = "next"
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRefused(`release with suite "stable"`)
}

func TestEachSuiteOfOneLocationIsEnabledByItself(t *testing.T) {
	t.Parallel()
	f := newSecondSuite(t, suite)
	testkit.Check(t, f.enable(f.Envelope))
	f.wantIndexRefused(`index of suite "next"`)
	f.serveSecondSuitesIndex()
	f.settings.Suite = "next"
	f.settings.Warn = true
	testkit.Must(f.machine.Enable(t.Context(), "second", f.settings, trustIn(f.Envelope)))
	f.wantRebuilt()
	delete(f.served, evidencelayout.EvidencePath("next", f.pending.SHA256))
	testkit.Check(t, os.RemoveAll(filepath.Join(f.machine.State, "second", "evidence")))
	f.wantRefused("its evidence is missing") // the first does not only warn
}

func TestAFailureOfTheCheckStopsTheTransactionUnlessItOnlyWarns(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.beginErr = errors.New("unreadable sources")
	for _, warn := range []bool{false, true} {
		f.settings.Warn = warn
		testkit.Check(t, f.enable(f.Envelope))
		if _, err := f.machine.Check(t.Context(), policy.IndexApt, nil); !errors.Is(err, f.beginErr) || errors.Is(err, installcheck.ErrOnlyWarn) != warn {
			t.Errorf("with warn %v: %v", warn, err)
		}
	}
}

func TestAnAllowedFileRequiresNoRepository(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope), f.machine.Allow(t.Context(), name, f.pending.SHA256), f.machine.Allow(t.Context(), name, attest.Digest{}))
	clear(f.served)
	if v := f.verdict(); !v.Allowed || v.Err != nil {
		t.Errorf("verdict %+v, want allowed", v)
	}
	f.pending = installcheck.Package{Err: errors.New("unknown file")}
	f.isUnlisted = true
	f.wantRefused("unknown file")
}

func TestAllowIsSuggestedOnlyIfTheRuleAdmitsUnbuiltPackages(t *testing.T) {
	t.Parallel()
	for rule, want := range map[attest.IndexRule]bool{attest.IndexReport: true, attest.IndexAll: false} {
		f := newFixture(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = rule })
		delete(f.served, evidencelayout.EvidencePath(suite, f.pending.SHA256))
		testkit.Check(t, f.enable(f.Envelope))
		advice := f.wantRefused("its evidence is missing")
		if got := strings.Contains(advice, "allow example "+f.pending.SHA256.String()); got != want {
			t.Errorf("under the rule %s, the refusal is: %s", rule, advice)
		}
	}
}

// A thief of the key could add the signature.
func TestVotesSufficeWithoutASignatureOverThePackage(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.served[evidencelayout.EvidencePath(suite, f.pending.SHA256)] = testkit.Must(f.Release(t, 2).UnsignedBundle(t).Encode())
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRebuilt()
}

package coordinator_test

import (
	"context"
	"crypto/sha512"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// signedIndexes holds the index data in the store of a fakeInstallation.
type signedIndexes struct {
	last      []*attest.Envelope
	signers   []string
	hosts     []bus.HostRecord
	files     map[attest.Digest]string
	withdrawn []attest.Digest
	logged    []coordinator.LoggedWithdrawal
	readTime  time.Duration // of each file
	reads     atomic.Int64
}

func (s *fakeInstallation) LastSignedIndexes(context.Context) ([]*attest.Envelope, error) {
	return s.indexes.last, nil
}

func (s *fakeInstallation) HostRecords(context.Context) ([]bus.HostRecord, error) {
	return s.indexes.hosts, nil
}

func (s *fakeInstallation) WithdrawnSince(context.Context, attest.Digest) ([]attest.Digest, error) {
	return s.indexes.withdrawn, nil
}

func (s *fakeInstallation) WithdrawalsCovering(context.Context, []attest.Digest) ([]coordinator.LoggedWithdrawal, error) {
	return s.indexes.logged, nil
}

func (*fakeInstallation) RevokedSince(context.Context, attest.Digest) ([]string, error) {
	return nil, nil
}

func (s *fakeInstallation) IndexSigners(context.Context, attest.Digest) ([]string, error) {
	return s.indexes.signers, nil
}

func (s *fakeInstallation) Piece(_ context.Context, p bus.PieceOf) ([]byte, error) {
	s.indexes.reads.Add(1)
	<-time.After(s.indexes.readTime) // synctest simulates the clock.
	content, stored := s.indexes.files[p.File.SHA256]
	if !stored {
		return nil, coordinator.ErrNotFound
	}
	return []byte(content), nil
}

// signIndex replaces the last signed index. Without a lifetime, the new index never expires.
func (s *fakeInstallation) signIndex(t *testing.T, lifetime time.Duration, packages ...evidencetest.Package) {
	t.Helper()
	now := attest.At(time.Now())
	release, list := evidencetest.Repository(now, packages...)
	file := attest.IndexFile{SHA256: attest.SHA256([]byte(release)), SHA512: sha512.Sum512([]byte(release)), Size: int64(len(release))}
	key := evidencetest.P256Key(t, "signer", "signer")
	d := attest.IndexDecision{
		Signer: key.Name(), Request: file.SHA256, Policy: attest.SHA256([]byte("policy")), PolicySerial: 1, Suite: evidencetest.Suite, Index: "main",
		File: file, Rule: attest.IndexReport, Decided: now, Date: now, Counts: attest.Counts{Packages: len(packages)},
	}
	if lifetime > 0 {
		d.ValidUntil = now.Add(lifetime)
	}
	s.indexes.last = []*attest.Envelope{testkit.Must(d.Seal(key))}
	s.indexes.files = map[attest.Digest]string{file.SHA256: release, attest.SHA256([]byte(list)): list}
	s.indexes.signers = []string{evidencetest.Certify(t, "archive").Fingerprint()}
	s.indexes.withdrawn = nil
}

func (s *fakeInstallation) withdraw(packages ...evidencetest.Package) {
	for _, p := range packages {
		s.indexes.withdrawn = append(s.indexes.withdrawn, attest.SHA256([]byte(p.Content)))
	}
}

// indexFaults returns what a new examination finds wrong with indexes.
func indexFaults(t *testing.T, e *coordinator.Examiner) []health.Finding {
	t.Helper()
	<-time.After(time.Second) // synctest simulates the clock. The last result is too old after this time.
	return slices.DeleteFunc(e.Findings(t.Context()), func(f health.Finding) bool { return f.Topic != health.Index || f.Level == health.OK })
}

func wantNoIndexFault(t *testing.T, e *coordinator.Examiner) {
	t.Helper()
	if found := indexFaults(t, e); len(found) > 0 {
		t.Errorf("got %+v, want no finding", found)
	}
}

func wantIndexFault(t *testing.T, e *coordinator.Examiner, level health.Level, texts ...string) health.Finding {
	t.Helper()
	found := indexFaults(t, e)
	if len(found) != 1 {
		t.Fatalf("got %+v, want one finding", found)
	}
	if found[0].Level != level {
		t.Errorf("got the level %s, want %s", found[0].Level, level)
	}
	for _, text := range texts {
		if said := found[0].Text + "; " + found[0].Advice; !strings.Contains(said, text) {
			t.Errorf("got %q, want %q in it", said, text)
		}
	}
	return found[0]
}

var (
	hello = evidencetest.Package{Name: "hello", Version: "1.3", Content: "hello"}
	world = evidencetest.Package{Name: "world", Version: "2", Content: "world"}
)

func TestAnIndexThatHasJustArrivedOnItsHostIsNoProblem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		last := bus.IndexVersion{Request: attest.SHA256([]byte("request")), IsSigned: true}
		host := bus.HostRecord{Index: bus.IndexName{Suite: evidencetest.Suite, Index: "main"}, Last: last, IsAnnounced: true}
		s.indexes.hosts = []bus.HostRecord{host}
		wantIndexFault(t, e, health.Problem, "has not arrived")

		host.Served = last
		s.indexes.hosts = []bus.HostRecord{host}
		if found := e.Findings(t.Context()); slices.ContainsFunc(found, indexhealth.IsAboutHost) {
			t.Errorf("got %+v, want no finding about the host", found)
		}
	})
}

func TestAnIndexWarnsOnlyInTheLastQuarterOfItsLifetime(t *testing.T) {
	t.Parallel()
	for _, lifetime := range []time.Duration{time.Hour, 7 * 24 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			s, e := newFakeInstallation(t, withExemptNames(t))
			s.signIndex(t, lifetime, hello)
			<-time.After(lifetime * 7 / 10)
			wantNoIndexFault(t, e)
			<-time.After(lifetime / 10)
			wantIndexFault(t, e, health.Warning, "the index main of stable expires on", "`reprosign publish DIR`")
			<-time.After(lifetime / 5)
			wantIndexFault(t, e, health.Problem, "the index main of stable expired on", "`reprosign publish DIR`")
			s.signIndex(t, lifetime, hello)
			wantNoIndexFault(t, e)
		})
	}
}

func TestAnIndexIsAProblemWhileNoneOfItsKeysIsInThePolicy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		s.signIndex(t, 0, hello)
		current := s.indexes.signers[0]
		removed := evidencetest.Certify(t, "removed").Fingerprint()
		s.indexes.signers = []string{removed}
		wantIndexFault(t, e, health.Problem, "main of stable is signed only by a key that has left the policy", "`reprosign publish DIR`")
		s.indexes.signers = []string{removed, current}
		wantNoIndexFault(t, e)
	})
}

func TestAnIndexThatThePolicyLacksCausesNoFinding(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t)
		s.signIndex(t, time.Second, hello)
		s.withdraw(hello)
		wantNoIndexFault(t, e)
	})
}

func TestAWithdrawnPackageIsReportedWhileTheLastSignedIndexListsIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		s.signIndex(t, 0, hello, world)
		s.withdraw(evidencetest.Package{Content: "never listed"})
		wantNoIndexFault(t, e)
		s.withdraw(hello)
		wantIndexFault(t, e, health.Warning, "main of stable still lists hello 1.3, which was withdrawn",
			"`reprosign rollback hello=1.3`", "`reprosign publish DIR --remove hello_1.3_amd64.deb`")
		s.withdraw(world)
		wantIndexFault(t, e, health.Warning, "hello 1.3 and world 2, which were withdrawn", "`reprosign rollback hello=1.3 world=2`")
		s.signIndex(t, 0)
		wantNoIndexFault(t, e)
	})
}

func TestNoRollbackIsAdvisedForAWithdrawalThatAThiefMayHaveSigned(t *testing.T) {
	t.Parallel()
	const since = 10
	stolen := evidencetest.Ed25519Key(t, "stolen", "publisher")
	successor := evidencetest.Ed25519Key(t, "successor", "publisher")
	for _, c := range []struct {
		key    attest.SigningKey
		entry  int64
		advice string
	}{
		{stolen, since, "`reprosign list --rests-on " + words.Shell(stolen.VerifierKey.String()) + "`"},
		{stolen, since - 1, "`reprosign rollback hello=1.3`"},
		{successor, since, "`reprosign rollback hello=1.3`"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, e := newFakeInstallation(t, withExemptNames(t), func(p *policy.Policy) { p.Stolen = []policy.Stolen{{Key: stolen.VerifierKey, Since: since}} })
			s.signIndex(t, 0, hello)
			s.withdraw(hello)
			w := attest.Withdrawal{Role: attest.RolePublisher, By: "publisher", Release: attest.Digest{1}, Reason: "bad", At: attest.At(time.Now())}
			s.indexes.logged = []coordinator.LoggedWithdrawal{{Statement: testkit.Must(w.Seal(c.key)), Entry: c.entry}}
			wantIndexFault(t, e, health.Warning, c.advice)
		})
	}
}

func TestTheRollbackNamesTheIndexIfThePolicyHasSeveral(t *testing.T) {
	t.Parallel()
	second := policy.Certificate{Fingerprint: evidencetest.Certify(t, "second").Fingerprint(), Use: policy.UseIndex, Index: "second"}
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t), func(p *policy.Policy) {
			index := p.Suites[0].Indexes[0]
			index.Name = second.Index
			p.Suites[0].Indexes = append(p.Suites[0].Indexes, index)
			p.Suites[0].Certificates = append(p.Suites[0].Certificates, second)
		})
		s.signIndex(t, 0, hello)
		s.withdraw(hello)
		wantIndexFault(t, e, health.Warning, "`reprosign rollback hello=1.3 --suite stable --index main`")
	})
}

func TestTheFindingNamesFewOfManyWithdrawnPackages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		var packages []evidencetest.Package
		for i := range 100 {
			packages = append(packages, evidencetest.Package{Name: fmt.Sprint("lib", i), Version: "1", Content: fmt.Sprint(i)})
		}
		s.signIndex(t, 0, packages...)
		s.withdraw(packages...)
		wantIndexFault(t, e, health.Warning, "lib4 1 and 95 more files, which were withdrawn")
	})
}

func TestNoCommandIsMadeOfAnIrregularEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		irregular := evidencetest.Package{Name: "`reboot`", Version: "1", Content: "irregular"}
		s.signIndex(t, 0, irregular)
		s.withdraw(irregular)
		if f := wantIndexFault(t, e, health.Warning, "remove the package"); strings.Contains(f.Advice, "reboot") {
			t.Errorf("the advice has the entry's text: %s", f.Advice)
		}
	})
}

func TestTheListsOfAnIndexAreReadOnlyOnceAfterAWithdrawal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		s.indexes.readTime = time.Minute // longer than an examination may take
		s.signIndex(t, 0, hello)
		wantNoIndexFault(t, e)
		if n := s.indexes.reads.Load(); n != 0 {
			t.Errorf("%d files were read without a withdrawal, want 0", n)
		}
		s.withdraw(hello)
		for range 200 {
			indexFaults(t, e)
		}
		wantIndexFault(t, e, health.Warning, "still lists hello 1.3")
		if n := s.indexes.reads.Load(); n != 2 {
			t.Errorf("%d files were read, want the Release file and its list", n)
		}
	})
}

func TestAnUnreadableIndexIsReportedAndReadAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		s.signIndex(t, 0, hello)
		s.withdraw(hello)
		files := s.indexes.files
		s.indexes.files = nil
		wantIndexFault(t, e, health.Warning, "cannot read which packages it lists")
		s.indexes.files = files
		wantIndexFault(t, e, health.Warning, "still lists hello 1.3")
	})
}

func (s *fakeInstallation) Exemptions(context.Context) ([]coordinator.Exemption, error) {
	return slices.Clone(s.files), nil
}

func (s *fakeInstallation) RecentNameExemptions(context.Context, time.Duration) ([]coordinator.NameExemption, error) {
	return slices.Clone(s.names), nil
}

func TestDoctorIsToldTwoWeeksBeforeAnExemptionEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		soon := attest.At(time.Now()).Add(13 * 24 * time.Hour)
		later := soon.Add(48 * time.Hour)
		s.files = []coordinator.Exemption{{Until: soon}, {Until: later}}
		s.names = []coordinator.NameExemption{
			{Suite: evidencetest.Suite, Packages: []string{"linux", "gcc"}, Until: soon},
			{Suite: evidencetest.Suite, Packages: []string{"ghc"}, Until: later},
		}

		told := e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings

		told = slices.DeleteFunc(told, func(f health.Finding) bool { return f.Topic != health.Exemption })
		if len(told) != 2 {
			t.Fatalf("got the findings %+v, want one about files and one about names", told)
		}
		for i, want := range []string{"of 1 file ends within two weeks", "of 2 package names ends within two weeks"} {
			if !strings.Contains(told[i].Text, want) {
				t.Errorf("got %q, want %q in it", told[i].Text, want)
			}
		}
	})
}

func TestAnEndingExemptionIsAWarningOnlyIfItCanBlockSomething(t *testing.T) {
	t.Parallel()
	for keepExempted, ofFiles := range map[bool]health.Level{true: health.Note, false: health.Warning} {
		synctest.Test(t, func(t *testing.T) {
			s, e := newFakeInstallation(t, withExemptNames(t), func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = keepExempted })
			soon := attest.At(time.Now()).Add(24 * time.Hour)
			s.files = []coordinator.Exemption{{Until: soon}}
			s.names = []coordinator.NameExemption{{Suite: evidencetest.Suite, Packages: []string{"linux"}, Until: soon}}

			levels := map[string]health.Level{}
			for _, f := range e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings {
				levels[f.Name] = f.Level
			}

			if levels["file"] != ofFiles {
				t.Errorf("keep_exempted is %t: got %q for files, want %q", keepExempted, levels["file"], ofFiles)
			}
			if levels["package name"] != health.Warning {
				t.Errorf("keep_exempted is %t: got %q for names, want a warning", keepExempted, levels["package name"])
			}
		})
	}
}

// withExemptNames gives the suite an index that has exempt_names and keep_exempted.
func withExemptNames(t *testing.T) func(*policy.Policy) {
	t.Helper()
	certificate := policy.Certificate{Fingerprint: evidencetest.Certify(t, "archive").Fingerprint(), Use: policy.UseIndex, Index: "main"}
	return func(p *policy.Policy) {
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, certificate)
		p.Suites[0].Indexes = []policy.Index{{
			Name: "main", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: []string{"publisher"}, ExemptNames: true, KeepExempted: true,
		}}
	}
}

// toldOfExemptName returns what doctor is told when one name is exempt until some time from now.
func toldOfExemptName(t *testing.T, left time.Duration, changes ...func(*policy.Policy)) (told string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, changes...)
		s.names = []coordinator.NameExemption{{Suite: evidencetest.Suite, Packages: []string{"linux"}, Until: attest.At(time.Now()).Add(left)}}
		told = fmt.Sprint(e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings)
	})
	return told
}

func TestDoctorIsWarnedAfterAnExemptionByNameHasEnded(t *testing.T) {
	t.Parallel()
	told := toldOfExemptName(t, -time.Hour, withExemptNames(t))
	if !strings.Contains(told, "of 1 package name has ended") {
		t.Errorf("doctor is told %s", told)
	}
}

func TestDoctorPromisesNothingForNamesThatNoIndexObeys(t *testing.T) {
	t.Parallel()
	told := toldOfExemptName(t, time.Hour)
	if strings.Contains(told, "ends within two weeks") {
		t.Errorf("doctor is warned of the end: %s", told)
	}
	if !strings.Contains(told, "--exempt-names on") {
		t.Errorf("doctor is not told of the switch: %s", told)
	}
}

package monitor_test

import (
	"crypto/sha512"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

// repositoryFixture is a monitorFixture whose monitor also watches an apt repository in
// dir.
type repositoryFixture struct {
	*monitorFixture

	dir     string
	release *evidencetest.Release
	fields  string // more lines in the entries of its packages
}

func newRepositoryFixture(t *testing.T, rule attest.IndexRule) *repositoryFixture {
	t.Helper()
	l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt, Change: func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = rule }}))
	p := &repositoryFixture{dir: t.TempDir(), release: l.Release(t, 1)}
	l.Publish(t)
	source, err := monitor.Open(p.dir)
	testkit.Check(t, err)
	p.monitorFixture = newMonitorFixture(t, l, func(c *monitor.Config) {
		c.Logs[0].Repositories = []monitor.Repository{{Suite: evidencetest.Suite, Index: evidencetest.IndexName, Source: source, File: "InRelease"}}
	})
	return p
}

// uncoveredPackage returns the Packages entry and the digest of a version of the package
// "other", for which the log has no decision.
func uncoveredPackage(version string) (entry string, sha256 attest.Digest) {
	sha256 = attest.SHA256([]byte(version))
	return fmt.Sprintf("Package: other\nVersion: %s\nArchitecture: amd64\nFilename: pool/other_%s_amd64.deb\nSize: 5\nSHA256: %v\n\n", version, version, sha256), sha256
}

// publishIndex signs an index and writes it to p.dir. The index lists the artifacts of
// p.release, followed by the Packages entries in others. It succeeds the index before,
// unless that is nil. The decision has the correct counts; if change is not nil, it can
// alter the decision before it is signed.
func (p *repositoryFixture) publishIndex(t *testing.T, before *evidencetest.Index, others string, change func(d *attest.IndexDecision)) *evidencetest.Index {
	t.Helper()
	var list strings.Builder
	for i, a := range p.release.Artifacts {
		list.WriteString(p.fields)
		fmt.Fprintf(&list, "Package: hello-%04d\nSource: hello\nVersion: %s\nArchitecture: amd64\nFilename: pool/%s\nSize: %d\nSHA256: %v\n\n", i, evidencetest.Version, a.Name, a.Size, a.SHA256)
	}
	list.WriteString(others)
	x := p.NewIndex()
	if before != nil {
		x = follow(before)
	}
	x.Content = fmt.Appendf(nil, "Suite: stable\nDate: %s\nSHA256:\n %v %d main/binary-amd64/Packages\n",
		x.Decision.Date.Time().Format("Mon, 02 Jan 2006 15:04:05 UTC"), attest.SHA256([]byte(list.String())), list.Len())
	x.Request.File = attest.IndexFile{SHA256: attest.SHA256(x.Content), SHA512: sha512.Sum512(x.Content), Size: int64(len(x.Content))}
	x.Decision.File = x.Request.File
	x.Decision.Counts = attest.Counts{Packages: 2 + strings.Count(others, "Package:"), Covered: 2}
	x.Decision.Removed, x.Decision.Barred = nil, nil
	if change != nil {
		change(&x.Decision)
	}
	p.SignIndex(t, x)
	p.Publish(t)
	message, err := openpgp.EncodeCleartext(x.Content, x.Signatures[0].Signature)
	testkit.Check(t, err)
	p.write(t, "InRelease", message)
	p.write(t, "main/binary-amd64/Packages", []byte(list.String()))
	return x
}

func (p *repositoryFixture) write(t *testing.T, name string, data []byte) {
	t.Helper()
	path := filepath.Join(p.dir, name)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, data, 0o600)
	}
	testkit.Check(t, err)
}

func TestAPublishedIndexIsCountedAgain(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexReport)
	p.wantQuiet(t) // nothing was decided yet
	first, old := uncoveredPackage("1")
	second, _ := uncoveredPackage("2")
	x := p.publishIndex(t, nil, first, nil)
	p.wantQuiet(t)
	x = p.publishIndex(t, x, second, func(d *attest.IndexDecision) { d.Barred = []attest.Key{attest.KeyOf(old)} })
	p.wantQuiet(t)
	x = p.publishIndex(t, x, second, func(d *attest.IndexDecision) { d.Counts.Covered, d.Counts.Kept = 3, 0 })
	p.wantRaised(t, "the log covers 2 of its packages, the decision at log entry 7 says 3", monitor.IndexDiffers)
	p.wantQuiet(t)
	x = p.publishIndex(t, x, first+second, nil)
	p.wantRaised(t, "1 of its packages may not be listed, the first is pool/other_1_amd64.deb: it was listed before", monitor.IndexDiffers)
	p.restart(t)
	p.wantQuiet(t)
	p.publishIndex(t, x, "", func(d *attest.IndexDecision) { d.Counts.Packages++ })
	p.wantRaised(t, "it lists 2 packages, the decision at log entry 11 says 3", monitor.IndexDiffers)
}

func TestAPackageThatLeavesInSecretIsAnAlarm(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexReport)
	first, _ := uncoveredPackage("1")
	second, _ := uncoveredPackage("2")
	x := p.publishIndex(t, nil, first, nil)
	p.wantQuiet(t)
	p.publishIndex(t, x, second, nil) // and does not say that the first one left
	p.wantRaised(t, "so an old version could return", monitor.IndexDiffers)
}

func TestAnIndexThatTheRuleForbidsIsAnAlarm(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexAll)
	first, _ := uncoveredPackage("1")
	p.publishIndex(t, nil, first, func(d *attest.IndexDecision) { d.Counts.Exempt = 1 })
	p.wantRaised(t, "no decision in the log names it", monitor.IndexDiffers)
}

func TestTheRuleIsCheckedWithoutTheIndexBefore(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexAll)
	first, _ := uncoveredPackage("1")
	p.publishIndex(t, p.publishIndex(t, nil, "", nil), first, func(d *attest.IndexDecision) { d.Counts.Exempt = 1 })
	p.wantRaised(t, "no decision in the log names it", monitor.IndexDiffers)
}

func TestAnIndexThatIsInNoDecisionIsAnAlarmAfterATime(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexReport)
	x := p.publishIndex(t, nil, "", nil)
	p.wantQuiet(t)
	lawful := p.dir + "/InRelease"
	before, err := os.ReadFile(lawful)
	testkit.Check(t, err)
	p.write(t, "InRelease", append(x.Content, "MD5Sum:\n"...))
	p.wantQuiet(t) // it was read a moment ago
	p.now += 15 * 60
	p.wantQuiet(t)
	p.now += 15 * 60
	p.wantRaised(t, "the log has no decision about the published index", monitor.IndexUnknown)
	p.write(t, "InRelease", before)
	p.wantQuiet(t)
	// A mirror that is behind is none.
	p.publishIndex(t, x, "", nil)
	p.write(t, "InRelease", before)
	p.wantQuiet(t)
	p.now += 3600
	p.wantQuiet(t)
}

// pacman's file lists are decided after the database that is published, with the same packages.
func TestAnIndexThatALaterDecisionRepeatsIsCounted(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexReport)
	first, _ := uncoveredPackage("1")
	second, _ := uncoveredPackage("2")
	repeat := func(x *evidencetest.Index) *evidencetest.Index {
		again := follow(x)
		again.Decision.Counts, again.Decision.Removed, again.Decision.Barred = x.Decision.Counts, nil, nil
		p.SignIndex(t, again)
		p.Publish(t)
		return again
	}
	x := repeat(p.publishIndex(t, nil, first, nil))
	p.wantQuiet(t)
	repeat(p.publishIndex(t, x, second, nil)) // and does not say that the first one left
	p.wantRaised(t, "so an old version could return", monitor.IndexDiffers)
}

func TestRelationsOfAPublishedIndexAreComparedAgain(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexReport)
	x := p.publishIndex(t, nil, "", nil)
	next := nextPolicy(p.Log)
	next.Suites = slices.Clone(next.Suites)
	next.Suites[0].Indexes = slices.Clone(next.Suites[0].Indexes)
	next.Suites[0].Indexes[0].Relations = true
	p.Use(t, p.Seal(t, next))
	p.Record(t, attest.RecordPolicy, p.Envelope)
	uncompared := func(d *attest.IndexDecision) { d.Counts.Uncompared = 2 }

	x = follow(x) // not published, so the first index is counted, by its own policy
	x.Decision.Policy, x.Decision.PolicySerial = p.Version.Digest, p.Version.Serial
	p.SignIndex(t, x)
	p.Publish(t)
	p.wantRaised(t, "policy 2", monitor.NewPolicy)

	p.fields = "Depends: a\n" // the index that the monitor did not read may have had this
	x = p.publishIndex(t, x, "", uncompared)
	p.wantQuiet(t)
	x = p.publishIndex(t, x, "", nil)
	p.wantRaised(t, "the log has no relations of 2 covered packages", monitor.IndexDiffers)
	p.fields = "Essential: yes\n"
	p.publishIndex(t, x, "", uncompared)
	p.wantRaised(t, "the log covers 0 of its packages", monitor.IndexDiffers)
}

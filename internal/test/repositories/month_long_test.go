//go:build long

package repositories_test

import (
	"context"
	"flag"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

var monthBuilds = flag.Int("month.builds", 3000, "packages of the mass rebuild, at least 60")

const (
	// The suite's times are compressed, so that the whole mass rebuild takes longer than a deadline.
	monthDeadline = policy.Seconds(90)
	monthSettle   = policy.Seconds(10)

	// monthBatch is how many packages one repo-add gets.
	monthBatch = 1000
)

// A distribution runs under the rule all, and its admins sign one list of exceptions. No request
// expires, no operator is accused, and the hook publishes every lawful database.
//
// The month has a mass rebuild, two policy edits, an urgent fix, a kernel that never
// reproduces, a dropped version, a rollback, and the end of all exemptions. The builds
// start no program. The test holds them after each quarter of the mass rebuild, so that
// every event meets running builds and a queue. It does not shift the clock: to end the
// exemptions, the admins sign them again with an earlier end.
func TestLongADistributionEnforcesTheQuorumForAMonth(t *testing.T) {
	if *monthBuilds < 60 {
		t.Fatal("-month.builds must be at least 60, or the queue is empty too early")
	}
	m := newMonth(t)
	for _, event := range []struct {
		what string
		do   func()
	}{
		{"the admins sign the list of exceptions", m.signExceptions},
		{"a machine falls silent while it builds the kernel", m.buildKernelTwice},
		{"the mass rebuild is requested", m.requestMassRebuild},
		{"the policy is edited", m.editPolicy},
		{"an urgent fix and an urgent kernel overtake the mass rebuild", m.fixUrgently},
		{"the policy is edited again", m.editPolicy},
		{"the mass rebuild ends", m.finishMassRebuild},
		{"the mass rebuild is published", m.publishMassRebuild},
		{"a version is dropped", m.dropVersion},
		{"an update is rolled back", m.rollBack},
		{"the exemptions end", m.endExemptions},
		{"a client installs everything", m.life.wantClientMatchesModel},
	} {
		begun := time.Now()
		event.do()
		t.Logf("%s: %v, %d requests are queued", event.what, time.Since(begun).Round(100*time.Millisecond), m.fleet.queued())
	}
	m.wantNone("attempts have expired, other than by a policy edit", `reprosign.releases WHERE state = 'expired' AND reason NOT LIKE 'policy % was superseded by %'`)
	m.wantNone("requests are not signed", `reprosign.requests q WHERE source <> '`+kernel+`' AND NOT EXISTS (
		SELECT FROM reprosign.openings o JOIN reprosign.releases r ON r.id = o.id WHERE o.request = q.digest AND r.signed_at IS NOT NULL)`)
	m.wantNone("equivocations are stored", `reprosign.equivocations`)
	m.wantNone("statements contradict an earlier one", `reprosign.statements WHERE disposition = 'contradicts'`)
	m.wantNone("statements report a failure", `reprosign.statements WHERE outcome <> 'built'`)
	m.wantNone("complaints are stored", `reprosign.complaints`)
	m.wantNoBuildRepeated()
}

// month is a repository that repo-add manages, and the fleet that builds its packages.
type month struct {
	t     *testing.T
	life  *repoFixture
	fleet *fleet

	mass []*packageFile
	gate atomic.Pointer[gate]

	kernels, unlisted int // so many versions were requested

	silence     sync.Once
	firstKernel atomic.Int64  // builds that have begun
	everywhere  chan struct{} // every machine builds the first kernel
}

// gate holds the builds of the mass rebuild from a place on. So each event meets running builds and
// a queue, however fast this machine is.
type gate struct {
	from    int
	waiting atomic.Int64
	moved   chan struct{}
}

func newMonth(t *testing.T) *month {
	t.Helper()
	programs := t.TempDir()
	harness.BuildCommand(t, programs)
	m := &month{t: t, mass: massRebuild(*monthBuilds), everywhere: make(chan struct{})}
	m.life = newRepoFixture(t, repoTool{format: policy.IndexPacman, start: startRepoAdd}, programs, func(p *policy.Policy) {
		p.Publishers[0].Quota = 100
		suite := &p.Suites[0]
		suite.Deadline, suite.Settle, suite.SettleFromQuorum = monthDeadline, monthSettle, true
		index := &suite.Indexes[0]
		index.Relations, index.KeepExempted, index.ExemptNames = true, true, true
	})
	m.gate.Store(&gate{moved: make(chan struct{})})
	m.fleet = &fleet{Installation: m.life.Installation, t: t, relations: true, during: m.holdBuild, taken: m.fallSilentOnce}
	m.fleet.start()
	return m
}

// fallSilentOnce has the bus take back the first task of the operator with two machines, as it does
// from a machine that is silent. The machine goes on building.
func (m *month) fallSilentOnce(rebuilder string, task bus.TaskMessage) {
	if rebuilder == m.fleet.Rebuilders[0].Name() {
		m.silence.Do(func() { task.Later(0) })
	}
}

func (m *month) holdBuild(ctx context.Context, job backend.Job) error {
	if job.Source == kernel && job.Version == "1.1-1" {
		if m.firstKernel.Add(1) == fleetMachines {
			close(m.everywhere)
		}
		return awaitClosed(ctx, m.everywhere)
	}
	place, inMass := placeInMassRebuild(job.Source)
	for g := m.gate.Load(); inMass && place >= g.from; g = m.gate.Load() {
		g.waiting.Add(1)
		if err := awaitClosed(ctx, g.moved); err != nil {
			return err
		}
	}
	return nil
}

func awaitClosed(ctx context.Context, c chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// allowQuarters lets so many quarters of the mass rebuild finish.
func (m *month) allowQuarters(n int) { m.holdFrom(len(m.mass) * n / 4) }

func (m *month) holdFrom(place int) {
	before := m.gate.Swap(&gate{from: place, moved: make(chan struct{})})
	close(before.moved)
}

func (m *month) awaitAllSlotsHeld() {
	m.fleet.awaitWhileBuilding("a held build in every slot", func() bool { return m.gate.Load().waiting.Load() >= fleetSlots })
}

// request has a version of a package built, and copies the publisher's own build into the repository.
func (m *month) request(p *packageFile, urgent bool) *packageFile {
	m.copyIn(p)
	p.release = m.fleet.request(p, urgent)
	return p
}

func (m *month) copyIn(p *packageFile) {
	name, data := pacmanPackage(m.t, p.name, p.version())
	p.path = "www/" + name
	m.life.Write(m.t, p.path, string(data))
}

func (m *month) requestKernel(urgent bool) *packageFile {
	m.kernels++
	return m.request(&packageFile{name: kernel, number: m.kernels}, urgent)
}

// await waits for the end of a request that no policy edit interrupts. Only the kernel is not signed.
func (m *month) await(p *packageFile) *packageFile {
	want := bus.StateSigned
	if p.name == kernel {
		want = bus.StateConflict
	}
	m.fleet.AwaitState(m.t, p.release, want)
	return p
}

func (m *month) signed(name string, number int) *packageFile {
	return m.await(m.request(&packageFile{name: name, number: number}, false))
}

func (m *month) repoAdd(status int, packages ...*packageFile) string {
	m.t.Helper()
	command := []string{"./sign", "repo-add", "--quiet", "www/main.db.tar.gz"}
	for _, p := range packages {
		command = append(command, p.path)
	}
	return m.life.Run(m.t, status, command...)
}

// publish fails the test if the index is blocked.
func (m *month) publish(packages ...*packageFile) (printed string) {
	m.t.Helper()
	printed = m.repoAdd(0, packages...)
	for _, p := range packages {
		m.life.listed[p.name] = p
	}
	return printed
}

func (m *month) wantRefused(p *packageFile, why string) {
	m.t.Helper()
	harness.Expect(m.t, m.repoAdd(3, p), why)
}

func (m *month) signExceptions() {
	m.life.Write(m.t, "exceptions.txt", kernel+"\nfirmware\n")
	until := time.Now().AddDate(0, 0, 30).Format(time.DateOnly)
	m.life.Run(m.t, 0, "reprosign", "index", "exempt", "--suite", evidencetest.Suite, "--packages-from", "exceptions.txt",
		"--until", until, "--reason", "they do not reproduce", "--key", "alice.pem", "--out", "exceptions.json")
	m.life.Run(m.t, 0, "reprosign", "index", "exempt", "exceptions.json", "--key", "bob.pem")
}

// buildKernelTwice gives one operator two different results for a release.
func (m *month) buildKernelTwice() {
	first := m.await(m.requestKernel(false))
	m.publish(first, m.signed("openssl", 1), m.signed("editor", 1), m.signed("shell", 1))
}

// requestMassRebuild lets the first quarter finish meanwhile, bit by bit. A build that was held
// until the last request could miss its deadline.
func (m *month) requestMassRebuild() {
	for i, p := range m.mass {
		m.request(p, false)
		m.holdFrom(i / 4)
	}
}

// editPolicy ends the attempts of all builds that run.
func (m *month) editPolicy() {
	m.awaitAllSlotsHeld()
	const expired = `reprosign.releases WHERE state = 'expired'`
	before := m.fleet.count(expired)
	m.life.Envelope = m.life.Successor(m.t, func(p *policy.Policy) { p.Publishers[0].Quota++ })
	m.life.SubmitPolicy(m.t, m.life.Envelope)
	<-m.life.Admitted
	testkit.Eventually(m.t, "the end of the open attempts", func() bool { return m.fleet.count(expired) > before })
}

// fixUrgently publishes while the last quarter of the mass rebuild cannot finish. The fix would
// never be built if it waited for its turn.
func (m *month) fixUrgently() {
	m.allowQuarters(2)
	m.awaitAllSlotsHeld()
	fix, next := m.request(&packageFile{name: "openssl", number: 2}, true), m.requestKernel(true)
	m.allowQuarters(3)
	m.publish(m.await(fix), m.await(next))
	if m.fleet.queued() == 0 {
		m.t.Error("the queue is empty, so the fix has overtaken nothing")
	}
}

func (m *month) finishMassRebuild() {
	last := m.requestKernel(false)
	m.allowQuarters(4)
	m.fleet.awaitWhileBuilding("the signatures of the mass rebuild", func() bool {
		return m.fleet.count(`reprosign.request_progress WHERE open`) == 0
	})
	m.publish(m.await(last))
}

func (m *month) publishMassRebuild() {
	for batch := range slices.Chunk(m.mass, monthBatch) {
		m.publish(batch...)
	}
}

// dropVersion goes to a lower version that the index has never listed. That needs no exemption.
func (m *month) dropVersion() {
	broken := m.signed("shell", 3)
	m.publish(broken)
	lower := m.signed("shell", 2)
	m.wantRefused(lower, "lower than 1.3-1")
	m.life.Run(m.t, 0, "reprosign", "withdraw", broken.path, "--as", "admin", "--by", "admin-1", "--key", "alice.pem", "--reason", "it loses files")
	m.awaitSigner()
	m.publish(lower)
}

// rollBack brings back a file that an update has replaced.
func (m *month) rollBack() {
	good := m.life.listed["editor"]
	m.publish(m.signed("editor", 3))
	m.wantRefused(good, "ask the admins to exempt this file")
	now := attest.At(time.Now())
	m.approve(m.exemptionOf(good, now.Add(-time.Minute), now.Add(time.Hour)))
	m.publish(good)
}

// endExemptions stands in for the last day of the month: the same exemptions get an end that has just come.
func (m *month) endExemptions() {
	now := attest.At(time.Now())
	m.approve(m.life.ExemptNames(m.t, now-1, now, kernel, "firmware"))
	m.approve(m.exemptionOf(m.life.listed["editor"], now-1, now))
	harness.Expect(m.t, m.publish(m.signed("openssl", 3)), "has ended")
	m.wantRefused(m.await(m.requestKernel(false)), "the exemption of its name has ended")
	// Neither that refusal nor the version that was rolled back blocks the next update.
	m.publish(m.signed("editor", 2))
}

func (m *month) exemptionOf(p *packageFile, at, until attest.Time) *attest.Envelope {
	return evidencetest.Exempt(m.t, m.life.Admins, at, until, attest.SHA256(m.life.read(p.path)))
}

func (m *month) approve(approval *attest.Envelope) {
	_, err := m.life.PublisherConn.Withdraw(m.t.Context(), bus.WithdrawRequest{Approval: approval})
	testkit.Check(m.t, err)
	m.awaitSigner()
}

// awaitSigner returns when the signer has read the log: it has then signed a release that was decided later.
func (m *month) awaitSigner() {
	m.unlisted++
	m.signed("unlisted", m.unlisted)
}

func (m *month) wantNone(what, from string) {
	m.t.Helper()
	if n := m.fleet.count(from); n > 0 {
		m.t.Errorf("%d %s", n, what)
	}
}

// wantNoBuildRepeated checks that the policy edits have thrown away no build. An operator's other
// machine may repeat a build, because the machines share no results.
func (m *month) wantNoBuildRepeated() {
	type work struct {
		machine         int
		source, version string
	}
	seen := map[work]bool{}
	for _, b := range m.fleet.finished() {
		w := work{b.machine, b.source, b.version}
		if seen[w] {
			m.t.Errorf("machine %d has built %s %s again", b.machine, b.source, b.version)
		}
		seen[w] = true
	}
	m.t.Logf("%d builds for %d requests", len(seen), m.fleet.count(`reprosign.requests`))
}

//go:build e2e

package repositories_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// stage names a snapshot of the repository after one run of reprosign publish.
type stage string

// The stages, in the order of their publication. All but the last list the package world.
const (
	released   stage = "released"    // lists hello
	withdrawn  stage = "withdrawn"   // an admin has withdrawn hello
	lifted     stage = "lifted"      // the admins have lifted the withdrawal, and hello is listed again
	exempted   stage = "exempted"    // lists firmware
	builtAlone stage = "built-alone" // lists solo in place of world
)

// otherSuite is a suite of the policy whose decisions do not count for the repository.
const otherSuite = "testing"

// history holds the repository stages that an honest installation has published, and the
// packages that all test cases share. Users pin its first policy. The second policy
// replaced the rebuilders' keys, and raised the threshold from one.
type history struct {
	*repoFixture

	programs    string
	otherKey    repositoryKey       // of another repository
	strangerKey repositoryKey       // that no machine knows
	retiredKeys []attest.SigningKey // of the rebuilders in the first policy
	withdrawal  *attest.Envelope    // of hello

	installed         []*packageFile // the first versions of hello, world and libc
	hello, world      *packageFile   // rebuilt
	firmware, unbuilt *packageFile   // later versions of hello that nobody rebuilt; the first is exempt
	solo              *packageFile   // a later version of world that one operator built under the first policy
	newcomer          *packageFile   // no machine has any version of it
	libc, laterLibc   *packageFile   // of another repository
}

func newHistory(t *testing.T, format policy.IndexFormat) *history {
	t.Helper()
	h := &history{programs: t.TempDir()}
	harness.BuildPrograms(t, h.programs)
	tool := repoTool{format: format, start: startPublish}
	h.repoFixture = newRepoFixture(t, tool, h.programs, func(p *policy.Policy) {
		p.Suites[0].Indexes[0].Relations = true
		addOtherSuite(p)
		p.Suites[0].Threshold = 1
		p.Insecure = true
		h.retiredKeys = replaceRebuilderKeys(t, p, "retired")
	})
	h.random = rand.New(rand.NewPCG(1, 1))
	h.relations = true
	h.otherKey = h.newKey("other")
	h.strangerKey = h.newKey("stranger")
	h.solo = h.packed("world", 2)
	h.rebuildAlone(h.solo)
	h.enactPolicy(func(p *policy.Policy) {
		p.Suites[0].Threshold = h.Options.Threshold
		p.Insecure = false
		for i, key := range h.Rebuilders {
			p.Rebuilders[i].Key = key.VerifierKey
		}
	})

	h.installed = []*packageFile{h.packed("hello", 0), h.packed("world", 0), h.packed("libc", 0)}
	h.hello = h.packed("hello", 1)
	h.world = h.packed("world", 1)
	h.firmware = h.packed("hello", 2)
	h.unbuilt = h.packed("hello", 3)
	h.newcomer = h.packed("newcomer", 1)
	h.libc = h.packed("libc", 1)
	h.laterLibc = h.packed("libc", 2)
	h.publishStages()
	return h
}

func addOtherSuite(p *policy.Policy) {
	for i := range p.Suites[0].Certificates {
		p.Suites[0].Certificates[i].Shared = true
	}
	other := p.Suites[0]
	other.Name = otherSuite
	p.Suites = append(p.Suites, other)
	p.Publishers[0].Suites = append(p.Publishers[0].Suites, otherSuite)
}

// replaceRebuilderKeys gives each rebuilder in p a key that is derived from word, and
// returns these keys.
func replaceRebuilderKeys(t *testing.T, p *policy.Policy, word string) (keys []attest.SigningKey) {
	t.Helper()
	for i, r := range p.Rebuilders {
		keys = append(keys, evidencetest.Ed25519Key(t, word, r.Key.Name()))
		p.Rebuilders[i].Key = keys[i].VerifierKey
	}
	return keys
}

// rebuildAlone is like [repoFixture.rebuild], but under the first policy and with one vote.
func (h *history) rebuildAlone(f *packageFile) {
	request, built := h.build(f)
	f.release = h.Submit(h.t, bus.SubmitRequest{Request: testkit.Must(request.Seal(h.Publisher))})
	key := h.retiredKeys[0]
	h.Publish(h.t, key.Name(), h.Statement(h.t, f.release, key, built))
	h.AwaitState(h.t, f.release, bus.StateSigned)
}

func (h *history) firstHello() *packageFile { return h.installed[0] }

func (h *history) digest(f *packageFile) attest.Digest { return attest.SHA256(h.read(f.path)) }

func (h *history) publishStages() {
	publish := func(s stage, args ...string) {
		h.Run(h.t, 0, append([]string{"reprosign", "publish", "www", "--suite", evidencetest.Suite}, args...)...)
		h.Run(h.t, 0, "cp", "-RL", "www", string(s))
	}
	h.rebuild(h.hello)
	h.rebuild(h.world)
	publish(released, h.hello.path, h.world.path)

	admin := h.Admins[0]
	h.withdrawal = testkit.Must(attest.Withdrawal{
		Role: attest.RoleAdmin, By: admin.Name(), Release: h.hello.release, Reason: "malware", At: attest.At(time.Now()),
	}.Seal(admin))
	h.submitAndAwait(bus.WithdrawRequest{Withdrawal: h.withdrawal})
	publish(withdrawn, "--remove", h.hello.path)

	h.approve(attest.Approval{Kind: attest.ApprovalLift, Digests: []attest.Digest{h.withdrawal.Digest()}, Reason: "false alarm", At: attest.At(time.Now())})
	publish(lifted, h.hello.path)

	h.exemptFor(h.firmware, 24*time.Hour)
	publish(exempted, h.firmware.path)
	publish(builtAlone, h.solo.path)
}

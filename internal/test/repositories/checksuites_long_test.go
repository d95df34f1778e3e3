//go:build long

package repositories_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// nextSuite is added by a policy that only this suite serves, so machines do not know it yet.
const nextSuite = "next"

// bothSuites is the stage in which the repository also has nextSuite.
const bothSuites stage = "both-suites"

var enableCommand = regexp.MustCompile(`reprosign-verify enable [^\r\n]*`)

// publishNextSuite adds nextSuite to the stage released. That suite has its own build of hello, with the same
// version, and a newcomer.
func (h *history) publishNextSuite() {
	h.enactPolicy(func(p *policy.Policy) {
		next := p.Suites[0]
		next.Name = nextSuite
		p.Suites = slices.Insert(p.Suites, 0, next) // suites are sorted by name
		p.Publishers[0].Suites = slices.Insert(p.Publishers[0].Suites, 0, nextSuite)
	})
	packer := &repoFixture{t: h.t, tool: h.tool, Workspace: &harness.Workspace{Dir: h.in(nextSuite)}}
	packer.Write(h.t, "tree/"+nextSuite, "")
	hello := &packageFile{name: h.hello.name, number: h.hello.number}
	packer.packTree(hello)
	h.must(os.Rename(packer.in(hello.path), h.in(hello.path)))

	h.Run(h.t, 0, "cp", "-R", string(released), string(bothSuites))
	publish := []string{"reprosign", "publish", string(bothSuites), "--suite", nextSuite}
	for _, f := range []*packageFile{hello, h.newcomer} {
		request, built := h.build(f)
		request.Suite = nextSuite
		release := h.Submit(h.t, bus.SubmitRequest{Request: testkit.Must(request.Seal(h.Publisher))})
		for _, key := range h.quorum() {
			h.Publish(h.t, key.Name(), h.Statement(h.t, release, key, built))
		}
		h.AwaitState(h.t, release, bus.StateSigned)
		publish = append(publish, f.path)
	}
	h.Run(h.t, 0, publish...)
}

func TestLongAMachineMovesToTheNextSuiteOrUsesBoth(t *testing.T) {
	t.Parallel()
	h := newHistory(t, policy.IndexApt)
	h.publishNextSuite()
	for name, run := range map[string]func(*checkFixture){
		"moves as the manual says":             moveAsTheManualSays,
		"moves as the refusal says":            moveAsTheRefusalSays,
		"moves under a new name":               moveUnderANewName,
		"installs either build of one version": installEitherBuild,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := h.newCheckFixture(t, hostApt, "--operators", "2")
			c.serve(bothSuites)
			c.run(c.update)
			run(c)
			c.wantNoTheft(c.run(c.verifier("status")))
		})
	}
}

func moveAsTheManualSays(c *checkFixture) {
	c.changeSuiteInSources()
	c.enableNextSuite(checkName)
	c.wantNoTheft(c.run(c.update))
	c.wantNewcomer()
}

func moveAsTheRefusalSays(c *checkFixture) {
	c.changeSuiteInSources()
	printed := c.run(c.update)
	c.wantNoTheft(printed)
	command := enableCommand.FindString(printed)
	harness.Expect(c.t, c.wantNoChange(c.verifier("status")), "it belongs to suite "+nextSuite, command)

	c.run(command)
	c.run(c.update)
	c.wantNewcomer()
	harness.Expect(c.t, c.run(c.verifier("status", "--output", "json")), `"operators": 2`)
}

func moveUnderANewName(c *checkFixture) {
	c.changeSuiteInSources()
	c.run(c.update)
	c.enableNextSuite("second")
	c.run(c.update)
	c.wantNewcomer()
}

func installEitherBuild(c *checkFixture) {
	next := c.thief.source
	next.name = nextSuite
	key := field{"Signed-By", filepath.Join(c.root, "etc/apt/keyrings", next.key.Fingerprint()+".asc")}
	testkit.Check(c.t, os.WriteFile(filepath.Join(c.root, "etc/apt/sources.list.d/next.list"), []byte(oneLineSource(next, []field{key})), 0o644))
	c.enableNextSuite("second")
	c.run(c.update)
	harness.Expect(c.t, c.run(c.install+" hello/"+evidencetest.Suite), "1 package from "+checkName)
	c.run("apt-get --yes remove hello")
	harness.Expect(c.t, c.run(c.install+" hello/"+nextSuite), "1 package from second")
}

func (c *checkFixture) changeSuiteInSources() {
	replaceInFile(c.t, filepath.Join(c.root, "etc/apt/sources.list.d/0.list"), " "+evidencetest.Suite+" ", " "+nextSuite+" ")
}

func (c *checkFixture) enableNextSuite(name string) {
	c.wantNoTheft(c.run(c.verifier("enable", name, "--apt", c.thief.source.url, "--suite", nextSuite, "--trust", c.in("trust.json"))))
}

func (c *checkFixture) wantNewcomer() {
	c.t.Helper()
	c.wantUnpacked(c.run(c.install+" "+c.newcomer.name), c.newcomer)
}

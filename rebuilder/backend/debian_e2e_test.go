//go:build e2e

package backend_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EADebianSourceBuildsEquallyOnTwoAgents(t *testing.T) {
	t.Parallel()
	b, job := debianSource(t, tinyRules)
	first, second := newFixture(t).built(b, job), separateSite(t).built(b, job)
	if diff := cmp.Diff(first.Artifacts, second.Artifacts); diff != "" {
		t.Errorf("two agents differ:\n%s", diff)
	}
	if len(first.Artifacts) != 1 || first.Artifacts[0].Name != "tiny_1.0_all.deb" || first.Artifacts[0].Kind != packaging.Deb {
		t.Errorf("artifacts: %v", first.Artifacts)
	}
	var names []string
	for _, e := range first.Evidence {
		names = append(names, e.Name)
	}
	if diff := cmp.Diff([]string{"tiny_1.0_amd64.buildinfo", "tiny_1.0_amd64.changes"}, names); diff != "" {
		t.Errorf("evidence (-want +got):\n%s", diff)
	}
	if first.Environment["dpkg-dev"] == "" {
		t.Errorf("environment does not name dpkg-dev: %v", first.Environment)
	}
}

func TestE2EADebianSourceThatFailsToBuildIsBuildFailed(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	b, job := debianSource(t, "build binary clean:\n\techo no such luck; exit 1\n")
	report := s.run(b, job)
	wantOutcome(t, report, attest.BuildFailed, "status 2")
	wantCause(t, report, attest.CauseSource, "")
	if !strings.Contains(s.log.String(), "no such luck") {
		t.Errorf("the log does not say why: %s", s.log.String())
	}
}

func TestE2EMissingBuildDependenciesAreTheMachinesFault(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	b, job := debianSource(t, tinyRules, "Build-Depends: build-tool-that-nobody-has (>= 3), libnobody-dev | libnothing-dev", "Build-Conflicts: dpkg-dev", "")
	report := s.run(b, job)
	wantOutcome(t, report, attest.InfraError, "build dependencies are not installed")
	wantCause(t, report, attest.CauseDependencies, "install build-tool-that-nobody-has (>= 3) libnobody-dev | libnothing-dev; remove dpkg-dev")
	if !strings.Contains(s.log.String(), "build-tool-that-nobody-has (>= 3)") {
		t.Errorf("the log does not list what is missing: %s", s.log.String())
	}
}

func TestE2EASourceThatDoesNotCompileIsBuildFailed(t *testing.T) {
	t.Parallel()
	b, job := debianSource(t, "build binary clean:\n\techo 'int main(void) { return x; }' | gcc -xc -o /dev/null -\n")
	report := newFixture(t).run(b, job)
	wantOutcome(t, report, attest.BuildFailed, "status 2")
	wantCause(t, report, attest.CauseSource, "")
}

func TestE2EADebianBuildOnAFullDiskIsTheMachinesFault(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Mount)
	work := sandboxtest.Dir(t)
	testkit.Check(t, unix.Mount("tmpfs", work, "tmpfs", 0, "size=4m,mode=711"))
	t.Cleanup(func() { _ = unix.Unmount(work, unix.MNT_DETACH) })
	box := sandboxtest.Open(t, sandboxtest.Config(work))
	b, job := debianSource(t, "build binary clean:\n\thead -c 9000000 /dev/zero > big || { rm big; exit 1; }\n")
	s := &fixture{t: t, box: box}
	report := s.run(b, job)
	wantOutcome(t, report, attest.InfraError, "disk-full")
	wantCause(t, report, attest.CauseDisk, " on "+work)
}

// separateSite has a work directory of its own, as the agent of another operator has.
func separateSite(t *testing.T) *fixture {
	t.Helper()
	return &fixture{t: t, box: sandboxtest.Open(t, sandboxtest.Config(sandboxtest.Dir(t)))}
}

//go:build e2e

package repositories_test

import (
	"os"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// releaseGadget has a deb and an rpm signed that need exactly one version of hello. It leaves
// them in the directory "gadget".
func (v *mixedVendor) releaseGadget(needed string) {
	v.t.Helper()
	files := []string{v.in("gadget/gadget_1.0_all.deb"), v.in("gadget/gadget-1.0-1.noarch.rpm")}
	requires := map[string][]rpmtest.Relation{"requires": {{Name: "hello", Operator: "=", Version: needed}}}
	v.Write(v.t, "gadget/gadget-1.0-1.noarch.rpm", string(rpmtest.Pack(rpmtest.Package{Name: "gadget", Version: "1.0", Relations: requires})))
	v.Write(v.t, "tree/DEBIAN/control", "Package: gadget\nVersion: 1.0\nArchitecture: all\nDepends: hello (= "+needed+")\nDescription: gadget\n")
	v.Run(v.t, failure.OK, "dpkg-deb", "--root-owner-group", "--build", "tree", files[0])
	v.AwaitState(v.t, v.RebuildPackages(v.t, harness.PackageRelease{Source: "gadget", Version: "1.0", Files: files}), bus.StateSigned)
}

func TestE2EOlderMajorVersionsAndNeededVersionsStayListed(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "2.0", "2.1", "2.2", "2.3", "2.4", "2.5")
	v.releaseGadget("2.0")
	v.shell(failure.OK, job("2.[0-4]")+" 1.0/* gadget/*")
	v.shell(failure.OK, job("2.5"))
	v.wantServed("1.0 2.0 2.1 2.2 2.3 2.4 2.5")

	v.failJob("InRelease", job("1.1"))
	v.shell(failure.OK, job("1.0"), "carrying over hello_1.1_amd64.deb", "does not list hello_1.0_amd64.deb")
	v.wantServed("1.1 2.0 2.1 2.2 2.3 2.4 2.5")
	v.shell(failure.OK, "grep -x 'Filename: .*/hello-data_2.0_all.deb' www/dists/stable/main/binary-amd64/Packages")

	v.shell(failure.OK, `reprosign publish --remote "$REMOTE" --remove gadget_1.0_all.deb --remove gadget-1.0-1.noarch.rpm`)
	v.wantServed("1.1 2.1 2.2 2.3 2.4 2.5")

	// After a rollback in an older major version, the previous job brings its version back.
	v.shell(failure.OK, `reprosign rollback hello=1.1 --remote "$REMOTE"`+bothAdmins)
	v.shell(failure.OK, job("1.0"))
	v.wantServed("1.0 2.1 2.2 2.3 2.4 2.5")
}

func TestE2EAJobFailsIfItsMajorVersionWouldNotBeListed(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.1", "2.0", "2.1")
	v.shell(failure.OK, job("2.1")+" --keep 1")
	v.shell(failure.OK, job("2.0"), "does not list hello-data_2.0_all.deb")

	out := v.Run(t, failure.Usage, "sh", "-c", job("1.1"))
	harness.Expect(t, out, "does not list hello-data_1.1_all.deb", "nothing was published")
	v.wantPackageFiles("hello_2.1_amd64.deb", "hello-2.1-1.x86_64.rpm")
	v.shell(failure.OK, v.hintedCommand(out, "to list older versions too"))
	v.wantServed("1.1 2.1")
}

func TestE2EAJobFailsAfterPublishingAReleaseThatHasDroppedItsRPM(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	testkit.Check(t, os.Mkdir(v.in("1.2"), 0o755))
	v.AwaitState(t, v.RebuildPackages(t, harness.WriteCatalogue(t, v.in("1.2"), "1.2", 2)[0]), bus.StateSigned)
	newPublisherFixture(t, v.Repository).changePolicy(t, func(s *policy.Suite) {
		s.Backends = append(s.Backends, "git")
		s.Tags = []policy.TagRule{{Source: "hello", Keys: testkit.Must(gitsource.ReadKeys(gitsourcetest.NewSSHKey(t).Public))}}
	})
	v.shell(failure.OK, job("1.0"))
	v.shell(failure.OK, job("1.1")+".deb && "+job("1.1")+".rpm") // Each format may have its own command.

	const stuck = "has no rpm of hello, so the users of index rpm of suite stable stay on hello 1.0-1, hello 1.1-1"
	v.shell(failure.Failed, job("1.2"), "hello: 1.1 -> 1.2 (amd64)", stuck)
	v.shell(failure.OK, job("1.1"))
	out := v.Run(t, failure.Failed, "sh", "-c", job("1.2"))
	harness.Expect(t, out, stuck)
	v.shell(failure.OK, v.hintedCommand(out, "to stop offering it"))
	v.shell(failure.OK, job("1.2"))
	v.wantPackageFiles("hello_1.0_amd64.deb", "hello_1.1_amd64.deb", "hello_1.2_amd64.deb")
}

func TestE2EAnRPMThatSomeMachinesWouldMissOrShouldNotGetNeedsAConfirmation(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexReport)
	publish := func(version, content string) string {
		p := rpmtest.Package{Name: "app", Version: version, Files: map[string]string{"/usr/share/app": content}}
		v.Write(t, p.FileName(), string(repotest.SignAsOther(t, rpmtest.Pack(p))))
		return "reprosign publish www " + p.FileName()
	}
	v.shell(failure.OK, publish("1.0-1.el9", "first"))
	for _, c := range []struct{ version, reason string }{
		{"1.0-1.el9", "same version but other content"},
		{"1.0-1.fc41", "built for el9 and fc41"},
	} {
		out := v.Run(t, failure.Refused, "sh", "-c", publish(c.version, "second"))
		harness.Expect(t, out, c.reason)
		v.shell(failure.OK, v.hintedCommand(out, "--yes"))
	}
}

//go:build e2e

package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func helloFor(version, architecture string) rpmtest.Package {
	return rpmtest.Package{Name: "hello", Version: version, Architecture: architecture, Files: map[string]string{"/usr/share/hello-data.version": version}}
}

// releaseRPMs has a version of hello signed, and leaves its packages in a directory named after the version.
func (v *mixedVendor) releaseRPMs(version string, packages ...rpmtest.Package) {
	v.t.Helper()
	r := harness.PackageRelease{Source: "hello", Version: version}
	for _, p := range packages {
		name := version + "/" + p.FileName()
		v.Write(v.t, name, string(rpmtest.Pack(p)))
		r.Files = append(r.Files, v.in(name))
	}
	v.AwaitState(v.t, v.RebuildPackages(v.t, r), bus.StateSigned)
}

// releaseFor is [mixedVendor.releaseRPMs] with a plain package for each architecture.
func (v *mixedVendor) releaseFor(version string, architectures ...string) {
	v.t.Helper()
	var packages []rpmtest.Package
	for _, architecture := range architectures {
		packages = append(packages, helloFor(version, architecture))
	}
	v.releaseRPMs(version, packages...)
}

func TestE2EAPublisherAloneCannotTakeDnfToAnOldBuildForI686(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseFor("5.0", "i686", "x86_64")
	v.releaseFor("6.0", "x86_64")
	v.shell(failure.OK, "reprosign publish www 5.0/* 6.0/* --keep all")
	const remove = "reprosign publish www --remove hello-5.0-1.x86_64.rpm --remove hello-6.0-1.x86_64.rpm"
	v.shell(failure.Refused, remove, "hello-5.0-1.i686.rpm: machines would fall back to it from version 6.0-1 for x86_64", "remove the package's files for i686 too")
	v.wantFromDnf("6.0")
	v.shell(failure.OK, remove+" --remove hello-5.0-1.i686.rpm")
	v.shell(failure.Refused, "reprosign publish www 5.0/*.i686.rpm", "machines would fall back to it")
}

func TestE2EARollbackAsksTheAdminsToPermitAFallbackBelowARemovedVersion(t *testing.T) {
	t.Parallel()
	for name, architectures := range map[string][]string{"of x86_64": {"x86_64"}, "of both architectures": {"i686", "x86_64"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newMixedVendor(t, attest.IndexAll)
			v.releaseFor("4.0", "i686")
			v.releaseFor("5.0", "x86_64")
			v.releaseFor("6.0", architectures...)
			v.shell(failure.OK, "reprosign publish www 4.0/* 5.0/* --keep all && reprosign publish www 6.0/* && reprosign publish www --remove hello-5.0-1.x86_64.rpm")
			v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins,
				"to go back to hello-4.0-1.i686.rpm", "these machines can install hello-4.0-1.i686.rpm")
			v.wantFromDnf("4.0")
		})
	}
}

func TestE2ETheFirstReleaseForX8664CanBeRolledBackBesideABuildForI686(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseFor("5.0", "i686")
	v.releaseFor("6.0", "x86_64")
	v.shell(failure.OK, "reprosign publish www 5.0/* && reprosign publish www 6.0/*")
	v.shell(failure.OK, "reprosign rollback hello --dir www --key alice.pem", "these machines can install hello-5.0-1.i686.rpm")
	v.wantFromDnf("5.0")
}

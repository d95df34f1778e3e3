//go:build long

package guides_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// daysBetweenVisits brings the vendor back shortly before the policy expires.
const daysBetweenVisits = 360

func TestLongUnattendedCustomersGetEveryReleaseForTenYears(t *testing.T) {
	t.Parallel()
	s := newClockedVendor(t, firstDay)
	s.followQuickStart(t)
	all := s.newCustomers(t)
	all.install(t, s.page(t), s.version())
	s.releaseAfter(t, daysBetweenVisits, all)
	s.releaseAfter(t, daysBetweenVisits, all)
	s.liveNineYears(t, all)
}

func TestLongUnattendedCustomersOfAReleasedVersionGetEveryReleaseForTenYears(t *testing.T) {
	t.Parallel()
	recording := harness.QuickStartOf("bdad4b2e")
	s := newClockedVendor(t, recording.Stopped(t))
	recording.Restore(t, s.server)
	s.releases = 2 // A rollback has withdrawn 1.2.0.
	s.start(t)
	s.run(t, testkit.Path("deploy/hooks/object-store")+" download git+https://github.com/example/widget#gh-pages:packages "+vendorRepository)

	// The recorded page has no lines for Debian 11's apt, and rpm 4.16 cannot read the recorded signatures.
	all := s.newCustomers(t)
	early := all.where(func(c *customer) bool { return c.release != "bullseye" })
	late := all.where(func(c *customer) bool { return c.release == "bullseye" })
	page := s.page(t)
	early.each(t, func(c *customer) error { return c.run(page.usualLines(t, c.program) + "widget | grep 1.1.0") })
	late.using("dnf", "zypper").each(t, func(c *customer) error { return c.refuse(page.usualLines(t, c.program)) })

	// The signer switches to short signatures by itself, and trust export advises the keyring rpm.
	s.advanceDays(t, daysBetweenVisits)
	s.followDoctor(t)
	s.advanceDays(t, 1)
	s.run(t, `sed -i 's/^  sh keyring.build out$/&\n  sh keyring\/build --rpm out/' widget/.reprosign.yaml`)
	s.release(t)
	page = s.page(t)
	early.using("apt").each(t, func(c *customer) error { return c.run(page.folded(t, "unattended-upgrades")) })
	early.using("dnf").each(t, func(c *customer) error { return c.run("dnf install widget-keyring") })
	early.upgrade(t, s.version())
	late.install(t, page, s.version())

	// In the keys' last year, doctor advises adding their successors, and later removing the old keys.
	s.releaseAfter(t, 90, all)
	s.releaseAfter(t, 210, all)
	s.liveNineYears(t, all)
}

// releaseTo releases a version, which all must get with their next upgrade. doctor must then have no warning.
func (s *clockedVendor) releaseTo(t *testing.T, all customers) {
	t.Helper()
	s.release(t)
	all.upgrade(t, s.version())
	s.server.BackUp(t, "reprosign")
	doctorFixture{s.server}.awaitOutput(t, "reprosign doctor", "status 0")
}

// releaseAfter lets some days pass, follows doctor's advice, and releases a version that all must get.
func (s *clockedVendor) releaseAfter(t *testing.T, days int, all customers) {
	t.Helper()
	s.advanceDays(t, days)
	s.server.BackUp(t, "reprosign")
	s.followDoctor(t)
	s.releaseTo(t, all)
}

// liveNineYears releases a version each year, which all must get. It rotates each key twice: first all
// keys together, and then the key of the packages apart from the keys of the indexes.
func (s *clockedVendor) liveNineYears(t *testing.T, all customers) {
	t.Helper()
	s.rotate(t, all, packageKey, aptIndexKey, rpmIndexKey)
	s.rollBack(t, all)
	s.rotate(t, all, packageKey)
	s.releaseAfter(t, daysBetweenVisits, all)
	s.rotate(t, all, aptIndexKey, rpmIndexKey)
	s.releaseAfter(t, daysBetweenVisits, all)
	s.releaseAfter(t, daysBetweenVisits, all)
}

// rotate takes two years, each with a release. It adds the new keys for uses in the first year, and removes
// the old keys in the second year.
func (s *clockedVendor) rotate(t *testing.T, all customers, uses ...string) {
	t.Helper()
	s.advanceDays(t, daysBetweenVisits)
	s.followDoctor(t)
	retiring := s.beginRotation(t, uses...)
	s.releaseTo(t, all)

	s.advanceDays(t, daysBetweenVisits)
	s.followDoctor(t)
	s.endRotation(t, retiring)
	s.releaseTo(t, all)
}

// rollBack withdraws the newest release, so that new customers get the release before it. Both they and the
// existing customers must then get the fix.
func (s *clockedVendor) rollBack(t *testing.T, existing customers) {
	t.Helper()
	s.run(t, "reprosign rollback widget --dir "+vendorRepository+" --reason 'crashes at start'")
	fresh := s.newCustomers(t)
	fresh.install(t, s.page(t), fmt.Sprintf("1.%d.0", s.releases-1))
	s.advanceDays(t, 1)
	s.releaseTo(t, slices.Concat(existing, fresh))
}

func TestLongTheUsualLinesLeaveOldAptWorking(t *testing.T) {
	t.Parallel()
	s := newClockedVendor(t, firstDay)
	s.followQuickStart(t)
	old := customers{s.newCustomer(t, oldApt)}
	// A user pastes the second line even if the first line has failed.
	pasted := "set +e\n" + s.page(t).usualLines(t, "apt") + "set -e\n"
	old.each(t, func(c *customer) error { return c.run(pasted + "apt-get update\napt-get --yes remove zypper") })
	old.install(t, s.page(t), s.version())
}

func TestLongDNFInstallsOtherPackagesWhileTheRepositoryIsBroken(t *testing.T) {
	t.Parallel()
	s := newClockedVendor(t, firstDay)
	s.followQuickStart(t)
	all := s.newCustomers(t).using("dnf")
	all.install(t, s.page(t), s.version())
	for _, fault := range []string{
		"rm -r " + vendorRepository,
		"sed -i 's/<revision>/<revision>1/' " + vendorRepository + "/repodata/repomd.xml",
	} {
		s.advanceDays(t, 1)
		s.run(t, "cp -a "+vendorRepository+" intact\n"+fault)
		const install = "dnf install editor\nrpm --erase editor\n"
		all.each(t, func(c *customer) error { return c.run(install + "dnf clean all\n" + install) })
		s.run(t, "rm -rf "+vendorRepository+"\nmv intact "+vendorRepository)
	}
	s.advanceDays(t, 1)
	s.releaseTo(t, all)
}

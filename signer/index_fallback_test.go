package signer_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const fallsBack = "machines would fall back to it"

// builds are the releases of hello. A build is named VERSION.ARCHITECTURE, and is released when it is first named.
type builds struct {
	rpmBench

	signed   map[string][]byte
	releases map[string]attest.Digest
}

func newBuilds(t *testing.T) *builds {
	t.Helper()
	return &builds{newRPMBench(t, attest.IndexAll), map[string][]byte{}, map[string]attest.Digest{}}
}

func helloFor(build string) rpmtest.Package {
	version, architecture, _ := strings.Cut(build, ".")
	p := helloRPM(version)
	p.Architecture = architecture
	return p
}

// listing returns an index with the builds in a list that blanks separate.
func (b *builds) listing(t *testing.T, list string) string {
	t.Helper()
	var files [][]byte
	for build := range strings.FieldsSeq(list) {
		if b.signed[build] == nil {
			b.signed[build], b.releases[build] = b.releaseRPM(t, helloFor(build))
		}
		files = append(files, b.signed[build])
	}
	return b.indexOf(files...)
}

// play has the index of each step signed. The step "withdraw BUILD" is an admin's withdrawal.
func (b *builds) play(t *testing.T, steps []string) {
	t.Helper()
	for _, step := range steps {
		if build, isWithdrawal := strings.CutPrefix(step, "withdraw "); isWithdrawal {
			b.Withdraw(t, b.releases[build])
			b.publish(t)
			continue
		}
		b.publishIndex(t, b.listing(t, step))
	}
}

func TestNoMachineFallsBackToALowerVersionForAnotherArchitecture(t *testing.T) {
	for name, c := range map[string]struct {
		before        []string
		next, refused string
	}{
		"the preferred files leave":           {[]string{"5.i686 5.x86_64 6.x86_64"}, "5.i686", "5.i686"},
		"an old build takes their place":      {[]string{"6.x86_64"}, "5.i686", "5.i686"},
		"the package leaves first":            {[]string{"5.i686 6.x86_64", ""}, "5.i686", "5.i686"},
		"the epoch of the preferred file":     {[]string{"5.i686 2:1.x86_64", ""}, "5.i686", "5.i686"},
		"a current build is less preferred":   {[]string{"5.i686 6.i386 6.x86_64"}, "5.i686 6.i386", "5.i686"},
		"an old build is more preferred":      {[]string{"6.x86_64"}, "5.x86_64_v3 6.x86_64", "5.x86_64_v3"},
		"an old preferred build returns":      {[]string{"5.x86_64_v3", "6.x86_64", ""}, "5.x86_64_v3 6.x86_64", "5.x86_64_v3"},
		"another family has a newer version":  {[]string{"5.i686 6.x86_64 7.aarch64"}, "5.i686 7.aarch64", "5.i686"},
		"on ARM":                              {[]string{"5.armv6hl 6.armv7hl"}, "5.armv6hl", "5.armv6hl"},
		"only the newest file is withdrawn":   {[]string{"4.i686 5.x86_64 6.x86_64", "withdraw 6.x86_64"}, "4.i686", "4.i686"},
		"the withdrawn file replaced another": {[]string{"4.i686 5.x86_64", "4.i686 6.x86_64", "withdraw 6.x86_64"}, "4.i686", "4.i686"},
		"a file below the withdrawn one left": {[]string{"4.i686 3.x86_64 5.x86_64 6.x86_64", "4.i686 3.x86_64 6.x86_64", "withdraw 6.x86_64"}, "4.i686", "4.i686"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBuilds(t)
			b.play(t, c.before)
			b.restart(t)
			b.wantRefused(t, b.listing(t, c.next), helloFor(c.refused).FileName(), fallsBack)
		})
	}
}

func TestArchitecturesComeAndGoIfNoMachineGetsALowerVersion(t *testing.T) {
	for name, steps := range map[string][]string{
		"an old build stays behind":          {"5.i686 5.x86_64", "5.i686 6.x86_64", "6.x86_64"},
		"the same version remains":           {"6.i686 6.x86_64", "6.i686"},
		"a higher version remains":           {"6.x86_64", "7.i686"},
		"the less preferred build was ahead": {"5.x86_64 6.i686", "5.x86_64"},
		"another family remains":             {"5.aarch64 6.x86_64", "5.aarch64"},
		"noarch takes over":                  {"5.i686 6.x86_64", "5.i686 7.noarch"},
		"all files leave and return":         {"5.i686 6.x86_64", "", "5.i686 6.x86_64"},
		"the only preferred file is bad":     {"5.i686 6.x86_64", "withdraw 6.x86_64", "5.i686", "5.i686 5.aarch64"},
	} {
		t.Run(name, func(t *testing.T) { newBuilds(t).play(t, steps) })
	}
}

func TestAnExemptionAllowsAFallbackForGood(t *testing.T) {
	b := newBuilds(t)
	b.play(t, []string{"5.i686 6.x86_64"})
	old := attest.SHA256(rpmtest.Pack(helloFor("5.i686")))
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, evidencetest.Exempt(t, b.Admins, b.clock, b.clock+60, old))
	b.publish(t)
	b.play(t, []string{"5.i686"})
	b.clock += 120
	b.play(t, []string{"5.i686 5.aarch64"})
}

// permit has the admins allow a build in place of another build.
func (b *builds) permit(t *testing.T, returning, replaced string) {
	t.Helper()
	p := helloFor(returning)
	r := b.Rollback(evidencetest.IndexName, b.clock)
	r.Entries = []attest.RollbackEntry{{
		SHA256: attest.SHA256(rpmtest.Pack(p)), Name: p.Name, Version: p.Version + "-1", Architecture: p.Architecture, Relations: attest.SHA256(nil),
	}}
	r.Replaces = []attest.Digest{attest.SHA256(rpmtest.Pack(helloFor(replaced)))}
	r.Beside = nil
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, evidencetest.Permit(t, b.Admins, r))
	b.publish(t)
	b.clock++
}

func TestAPermissionAllowsAFallbackOnlyFromTheVersionsThatTheAdminsSaw(t *testing.T) {
	b := newBuilds(t)
	b.play(t, []string{"5.i686 6.x86_64"})
	b.permit(t, "5.i686", "6.x86_64")
	b.play(t, []string{"5.i686", "5.i686 7.x86_64"})
	b.wantRefused(t, b.listing(t, "5.i686"), "hello-5-1.i686.rpm", fallsBack)
	b.play(t, []string{""})
	b.wantRefused(t, b.listing(t, "5.i686"), "hello-5-1.i686.rpm", fallsBack)
}

func TestAPermissionAllowsAFallbackOnlyToItsFileAndWhileItLasts(t *testing.T) {
	b := newBuilds(t)
	b.play(t, []string{"4.i386 5.i686 6.x86_64"})
	b.permit(t, "4.i386", "6.x86_64")
	b.wantRefused(t, b.listing(t, "4.i386 5.i686"), "hello-5-1.i686.rpm", fallsBack)
	b.permit(t, "5.i686", "6.x86_64")
	b.clock = b.clock.Add(2 * time.Hour)
	b.wantRefused(t, b.listing(t, "4.i386 5.i686"), "hello-5-1.i686.rpm", fallsBack)
}

func TestAFallbackFromAFileThatWasNeverRebuiltIsRefused(t *testing.T) {
	b := newBuilds(t)
	foreign := repotest.SignAsOther(t, rpmtest.Pack(helloFor("6.x86_64")))
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, evidencetest.Exempt(t, b.Admins, b.clock, b.clock+60, attest.SHA256(foreign)))
	b.publish(t)
	b.publishIndex(t, b.indexOf(foreign))
	b.play(t, []string{""})
	b.wantRefused(t, b.listing(t, "5.i686"), "hello-5-1.i686.rpm", "from a version that was never rebuilt for x86_64")
}

// installedOn returns the version that dnf installs from some builds, or 0 if it finds none. accepted are the
// architectures of the machine, with the most preferred first.
func installedOn(accepted, builds []string) int {
	newest := map[string]int{}
	for _, build := range builds {
		version, architecture, _ := strings.Cut(build, ".")
		newest[architecture] = max(newest[architecture], testkit.Must(strconv.Atoi(version)))
	}
	for _, architecture := range accepted {
		if newest[architecture] > 0 {
			return max(newest[architecture], newest["noarch"])
		}
	}
	return newest["noarch"]
}

func TestAPublisherAloneLowersTheVersionOfNoMachine(t *testing.T) {
	family := []string{"x86_64_v3", "x86_64", "i686"}
	var all []string
	for version := range 3 {
		for _, architecture := range append(family, "noarch") {
			all = append(all, fmt.Sprintf("%d.%s", version+1, architecture))
		}
	}
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			b := newBuilds(t)
			highest := make([]int, len(family))
			var signed [][]string
			for range 25 {
				var next []string
				for _, i := range random.Perm(len(all))[:random.IntN(4)] {
					next = append(next, all[i])
				}
				index := b.listing(t, strings.Join(next, " "))
				if reply := b.signer.CheckIndex(t.Context(), b.request(t, index)); reply.Index.Verdict.Refused > 0 {
					continue
				}
				b.publishIndex(t, b.listing(t, strings.Join(next, " ")))
				signed = append(signed, next)
				for machine := range family {
					version := installedOn(family[machine:], next)
					if version != 0 && version < highest[machine] {
						t.Fatalf("a machine for %s goes from %d to %d after the indexes %q", family[machine], highest[machine], version, signed)
					}
					highest[machine] = max(highest[machine], version)
				}
			}
			if len(signed) < 2 {
				t.Errorf("only the indexes %q were signed", signed)
			}
		})
	}
}

package signer_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
)

const fallsBack = "machines would fall back to it"

// builds are the releases of hello. A build is named VERSION.ARCHITECTURE, and is released when it is first named.
type builds struct {
	rpmBench

	signed   map[string][]byte
	releases map[string]attest.Digest
}

func newBuilds(t *testing.T, rule attest.IndexRule) *builds {
	t.Helper()
	return &builds{newRPMBench(t, rule), map[string][]byte{}, map[string]attest.Digest{}}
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
		"another family has a newer version":  {[]string{"5.i686 6.x86_64 7.aarch64"}, "5.i686 7.aarch64", "5.i686"},
		"on ARM":                              {[]string{"5.armv6hl 6.armv7hl"}, "5.armv6hl", "5.armv6hl"},
		"only the newest file is withdrawn":   {[]string{"4.i686 5.x86_64 6.x86_64", "withdraw 6.x86_64"}, "4.i686", "4.i686"},
		"the withdrawn file replaced another": {[]string{"4.i686 5.x86_64", "4.i686 6.x86_64", "withdraw 6.x86_64"}, "4.i686", "4.i686"},
		"a file below the withdrawn one left": {[]string{"4.i686 3.x86_64 5.x86_64 6.x86_64", "4.i686 3.x86_64 6.x86_64", "withdraw 6.x86_64"}, "4.i686", "4.i686"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBuilds(t, attest.IndexAll)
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
		t.Run(name, func(t *testing.T) { newBuilds(t, attest.IndexAll).play(t, steps) })
	}
}

func TestAnExemptionAllowsAFallbackForGood(t *testing.T) {
	b := newBuilds(t, attest.IndexAll)
	b.play(t, []string{"5.i686 6.x86_64"})
	old := attest.SHA256(rpmtest.Pack(helloFor("5.i686")))
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, evidencetest.Exempt(t, b.Admins, b.clock, b.clock+60, old))
	b.publish(t)
	b.play(t, []string{"5.i686"})
	b.clock += 120
	b.play(t, []string{"5.i686 5.aarch64"})
}

func TestAFallbackFromAFileThatWasNeverRebuiltIsRefused(t *testing.T) {
	b := newBuilds(t, attest.IndexAll)
	foreign := repotest.SignAsOther(t, rpmtest.Pack(helloFor("6.x86_64")))
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, evidencetest.Exempt(t, b.Admins, b.clock, b.clock+60, attest.SHA256(foreign)))
	b.publish(t)
	b.publishIndex(t, b.indexOf(foreign))
	b.play(t, []string{""})
	b.wantRefused(t, b.listing(t, "5.i686"), "hello-5-1.i686.rpm", "from a version that was never rebuilt for x86_64")
}

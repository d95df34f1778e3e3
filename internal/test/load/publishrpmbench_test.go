//go:build bench

package load_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// Both sides have a repository with five versions of each package, and take turns to add the next version of one package.
// With 2,500 packages, the target is that publish takes 0.7 times as long as its peer.
func TestBenchPublishBesideCreaterepo(t *testing.T) {
	program := harness.BuildCommand(t, t.TempDir())
	for _, files := range []int{2500, 25_000} {
		t.Run(fmt.Sprint(files), func(t *testing.T) { benchRPMs(t, program, files) })
	}
}

// addWithCreaterepo is what a vendor runs without reprosign.
const addWithCreaterepo = `cp "$1" repo
rpmsign --addsign --define '__gpg /usr/bin/gpg' --define '_gpg_name peer@example.org' "repo/${1##*/}"
createrepo_c --update repo
gpg --batch --yes --detach-sign --armor repo/repodata/repomd.xml`

func benchRPMs(t *testing.T, program string, files int) {
	const versions, rounds, rebuilders = 5, 9, 2
	h := newBenchInstallationOf(t, policy.IndexRPM, rebuilders, 0, "BENCH_SIGN=1")
	peer := newPeerWorkspace(t)
	peer.Run(t, 0, "mkdir", "repo")
	root := t.TempDir()
	for version := range versions {
		publish := []string{"publish", root, "--keep", "all"}
		for _, r := range harness.WriteRPMCatalogue(t, peer.Dir+"/repo", fmt.Sprint("1.", version), files/versions) {
			h.RebuildPackages(t, r)
			publish = append(publish, r.Files...)
		}
		h.awaitSigned(t)
		h.runPublisher(t, program, publish...)
	}
	peer.Run(t, 0, "createrepo_c", "repo")
	h.profile(t)

	var ours, theirs []time.Duration
	commandMemory := 0.0
	for round := range rounds {
		release := harness.WriteRPMCatalogue(t, t.TempDir(), fmt.Sprint("2.", round), 1)[0]
		h.RebuildPackages(t, release)
		h.awaitSigned(t)
		took, memory, said := h.runPublisher(t, program, "publish", root, release.Files[0])
		harness.Expect(t, said, fmt.Sprintf(": %d of %[1]d packages covered,", files+round+1))
		ours = append(ours, took)
		commandMemory = max(commandMemory, memory)

		before := childrenTime(t)
		began := time.Now()
		peer.Run(t, 0, "sh", "-ec", addWithCreaterepo, "sh", release.Files[0])
		theirs = append(theirs, time.Since(began))
		t.Logf("%v; CPU: createrepo_c with rpmsign and gpg %v", theirs[round], childrenTime(t)-before)
	}
	slices.Sort(ours)
	slices.Sort(theirs)
	t.Logf("medians: publish %v, peers %v; publish takes %.2f times as long", ours[rounds/2], theirs[rounds/2], ours[rounds/2].Seconds()/theirs[rounds/2].Seconds())
	t.Logf("peak memory in MiB: command %.0f, signer %.0f, coordinator %.0f",
		commandMemory, peakRSS(t, h.processes["signer"].Process.Pid), peakRSS(t, h.processes["coordinator"].Process.Pid))
}

//go:build bench

package load_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Both programs have a repository of 500 packages with five versions each, and take turns to add the next
// version of one package. The package is for all architectures, so publish must change every list.
// The target is that publish takes 0.7 times as long as the tuned aptly.
func TestBenchPublishBesideAptly(t *testing.T) {
	const packages, versions, rounds, rebuilders = 500, 5, 9, 2
	program := harness.BuildCommand(t, t.TempDir())
	h := newBenchInstallationOf(t, policy.IndexApt, rebuilders, 0, "BENCH_SIGN=1")
	catalogue := t.TempDir()
	var files []string
	for version := range versions {
		for _, r := range harness.WriteCatalogue(t, catalogue, fmt.Sprint("1.", version), packages) {
			h.RebuildPackages(t, r)
			files = append(files, r.Files...)
		}
	}
	h.awaitSigned(t)
	root := t.TempDir()
	first, _, _ := h.runPublisher(t, program, append([]string{"publish", root, "--keep", "all"}, files...)...)
	t.Logf("the first index, with all evidence: %v", first)
	usual := startAptly(t, catalogue, "aptly")
	// publish writes neither Contents nor bzip2 files, and aptly can leave them out too.
	tuned := startAptly(t, catalogue, "tuned aptly", "-skip-contents", "-skip-bz2")
	h.profile(t)

	var ours []time.Duration
	for round := range rounds {
		release := harness.WriteCatalogue(t, t.TempDir(), fmt.Sprint("2.", round), 2)[0]
		added := release.Files[1]
		h.RebuildPackages(t, release)
		h.awaitSigned(t)
		took, _, said := h.runPublisher(t, program, "publish", root, added)
		harness.Expect(t, said, fmt.Sprintf(": %d of %[1]d packages covered,", len(files)+round+1))
		ours = append(ours, took)
		usual.add(t, added)
		tuned.add(t, added)
	}
	slices.Sort(ours)
	t.Logf("publish: median %v, most %v", ours[rounds/2], ours[rounds-1])
	for _, peer := range []*aptly{usual, tuned} {
		theirs := slices.Sorted(slices.Values(peer.times))
		t.Logf("%s: median %v, most %v; publish takes %.2f times as long",
			peer.name, theirs[rounds/2], theirs[rounds-1], ours[rounds/2].Seconds()/theirs[rounds/2].Seconds())
	}
}

// aptly is a published repository of aptly, which signs with an Ed25519 key in gpg.
type aptly struct {
	*harness.Workspace

	name  string
	times []time.Duration // of each call of add
}

// startAptly publishes the packages of a directory. aptly remembers the flags for later updates.
func startAptly(t *testing.T, catalogue, name string, flags ...string) *aptly {
	t.Helper()
	w := newPeerWorkspace(t)
	w.Run(t, 0, "aptly", "repo", "create", "peer")
	w.Run(t, 0, "aptly", "repo", "add", "peer", catalogue)
	w.Run(t, 0, slices.Concat([]string{"aptly", "publish", "repo", "-distribution=stable"}, flags, []string{"peer"})...)
	return &aptly{Workspace: w, name: name}
}

// newPeerWorkspace returns a directory in which gpg has an Ed25519 key for peer@example.org.
func newPeerWorkspace(t *testing.T) *harness.Workspace {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir()}
	keyring := filepath.Join(w.Dir, "gpg")
	w.Environ = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + w.Dir, "GNUPGHOME=" + keyring}
	w.Write(t, "gpg/gpg.conf", "disable-dirmngr\n")
	testkit.Check(t, os.Chmod(keyring, 0o700))
	t.Cleanup(func() { testkit.Check(t, exec.Command("gpgconf", "--homedir", keyring, "--kill", "gpg-agent").Run()) })
	w.Run(t, 0, "gpg", "--batch", "--passphrase=", "--quick-generate-key", "peer@example.org", "ed25519", "sign", "never")
	return w
}

// add measures how long aptly takes to publish one more package.
func (a *aptly) add(t *testing.T, file string) {
	t.Helper()
	before := childrenTime(t)
	began := time.Now()
	a.Run(t, 0, "aptly", "repo", "add", "peer", file)
	a.Run(t, 0, "aptly", "publish", "update", "stable")
	took := time.Since(began)
	t.Logf("%v; CPU: %s %v", took, a.name, childrenTime(t)-before)
	a.times = append(a.times, took)
}

// childrenTime returns the processor time of all commands that have ended.
func childrenTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	testkit.Check(t, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

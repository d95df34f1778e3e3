//go:build long

package cycle_test

import (
	"os"
	"os/exec"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// startStuckFetch starts a download, and returns when isStuck is set.
func (d *fixture) startStuckFetch(t *testing.T, release attest.Digest, isStuck *atomic.Bool) *exec.Cmd {
	t.Helper()
	isStuck.Store(false)
	c := d.command(t, "fetch", release.String(), "--out", "dist", "--timeout=2m")
	testkit.Check(t, c.Start())
	testkit.Eventually(t, "the download reaches the missing piece", isStuck.Load)
	return c
}

func TestLongADownloadSurvivesFaultsOrEndsWithTheirCause(t *testing.T) {
	t.Parallel()
	var tamper tampering
	d := newFixture(t, harness.Options{Store: tamper.wrap})
	large := output{"large", 20 << 20}
	release := d.release(t, "1.0", large)

	d.askRebuilder(t, release, large) // it never sends anything
	d.serveOutputs(t)

	var isStuck atomic.Bool
	tamper.piece.Store(new(func(p bus.ArtifactPiece, _ []byte) bool {
		if p.Number > 10 {
			isStuck.Store(true)
		}
		return p.Number <= 10
	}))
	interrupted := d.startStuckFetch(t, release, &isStuck)
	testkit.Check(t, interrupted.Process.Signal(os.Interrupt))
	if err := interrupted.Wait(); interrupted.ProcessState.ExitCode() != failure.Interrupted {
		t.Errorf("after Ctrl-C: %v", err)
	}
	d.wantFiles(t, "dist")
	killed := d.startStuckFetch(t, release, &isStuck)
	testkit.Check(t, killed.Process.Kill())
	_ = killed.Wait()
	d.run(t, failure.Unverified, "verify", "--dir", "dist")

	lasting := d.startStuckFetch(t, release, &isStuck)
	d.RestartNATS(t, &d.Policy)
	tamper.piece.Store(nil)
	testkit.Check(t, lasting.Wait())
	d.wantFiles(t, "dist", "large", "large.asc", release.String()+".evidence.json")
	d.run(t, 0, "verify", "--dir", "dist")

	full := d.command(t)
	full.Args = []string{"unshare", "-rm", "sh", "-c", "mkdir full && mount -t tmpfs -o size=1m none full && ./reprosign fetch " + release.String() + " --out full; echo left: $(ls -A full)."}
	full.Env = append(full.Env, "PATH="+os.Getenv("PATH"))
	full.Path = testkit.Must(exec.LookPath("unshare"))
	out, err := full.CombinedOutput()
	testkit.Check(t, err)
	harness.Expect(t, string(out), "no space left on device", "make room on the disk of full", "left: .")

	tamper.piece.Store(new(func(_ bus.ArtifactPiece, data []byte) bool { data[0]++; return true }))
	harness.Expect(t, d.get(t, failure.Failed, release, "changed"), "does not match its digest")
	d.wantFiles(t, "changed")
	var answers atomic.Int64
	tamper.state.Store(new(func(s *coordinator.DeliveryState) { s.Stored, s.Uploaded = nil, answers.Add(1)%2*bus.MaxPiece }))
	harness.Expect(t, d.get(t, failure.Timeout, release, "changed", "--timeout=0"), "is making no progress")
	tamper.state.Store(new(func(s *coordinator.DeliveryState) { s.Size = bus.MaxDelivery + 1 }))
	harness.Expect(t, d.get(t, failure.Denied, release, "changed"), "the limit for downloads is 8 GiB", "put them into changed")
}

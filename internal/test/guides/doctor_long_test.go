//go:build long

package guides_test

import (
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongDoctorNamesReplicasAndMonitorsOnEachMachine(t *testing.T) {
	t.Parallel()
	p := doctorFixture{harness.NewGuide(t, "one").Machines["one"]}
	p.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir /srv/r --public-dashboard --address "+p.Address)
	const edit = "reprosign --config /srv/r/config.toml policy edit --key /srv/r/private/admin/example.pem "
	p.Start(t, "reprosign run /srv/r softhsm coordinator dashboard rebuilder")
	p.awaitOutput(t, "reprosign doctor /srv/r", "stopped: process signer", "ok: the database answers", "ok: the bus answers")
	p.BackUp(t, "/srv/r")

	// Two signers with the same keys run elsewhere.
	startSigner := func(n string) {
		p.Run(t, "n="+n+`; mkdir /srv/s$n; sed "s|:9465|:956$n|; s|/srv/r/state/signer|/srv/s$n/state|" /srv/signer.toml >/srv/s$n/signer.toml`)
		p.Start(t, "reprosign-signer --config /srv/s"+n+"/signer.toml")
	}
	p.Run(t, "cp /srv/r/signer.toml /srv")
	startSigner("1")
	p.awaitOutput(t, "reprosign doctor /srv/r", "runs on another machine", "!signer remove", "status 0")
	p.Run(t, "rm /srv/r/signer.toml")
	startSigner("2")
	p.awaitOutput(t, "reprosign doctor /srv/s2 -o json | grep -c 'signer signer/.* works'", "2\n")
	second := p.Running[2]
	defer second.Process.Kill() //nolint:errcheck // a frozen one would not end with a failed test
	testkit.Check(t, second.Process.Signal(syscall.SIGSTOP))
	p.awaitOutput(t, "reprosign doctor /srv/r", "has been silent", "!stopped:", "status 1")
	testkit.Check(t, second.Process.Kill())
	_ = second.Wait() // it was killed
	p.Running = p.Running[:2]
	p.awaitOutput(t, "reprosign doctor /srv/s2", "problem: no process", "ok: the coordinator answers", "!stopped:")

	p.Run(t, "reprosign join /srv/r/invitations/monitor.json --role monitor --name watcher --dir /srv/m; sed -i '1i max_serial = 1\\nevery = \"1s\"' /srv/m/monitor.toml")
	p.Start(t, "reprosign run /srv/m")
	p.awaitOutput(t, "reprosign doctor /srv/m", "is not added yet", "status 1")
	// This policy is unexpected, and retires the dead signer.
	p.Run(t, edit+"--add /srv/m/monitor-request.txt")
	p.awaitOutput(t, "reprosign doctor /srv/m", "the alarm unexpected-policy", "status 7")
	p.awaitOutput(t, "reprosign doctor /srv/r", "monitor watcher reports: the alarm unexpected-policy", "status 7")
}

//go:build long

package runbook_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongAStoppedServerIsStarted(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.Interrupt(t)

	failed := s.server.try(t, "reprosign list --nats-patience 0s").want(t, 5, "the installation is not running")
	s.server.Start(t, failed.command(t, "reprosign run"))
	s.server.Ready(t)

	s.release(t, "hello", "1.0")
	s.wantOffered(t, "hello", "1.0")
}

func TestLongASignerThatWasLeftOutIsStarted(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.Interrupt(t)
	s.server.Start(t, "reprosign run "+serverDir+" softhsm coordinator dashboard rebuilder")

	found := s.server.await(t, "reprosign doctor", 1, "these processes run: coordinator, dashboard, rebuilder", "process signer does not run")
	s.server.Start(t, found.command(t, "reprosign run"))
	s.server.await(t, "reprosign doctor", 0)

	s.release(t, "hello", "1.0")
}

func TestLongAStoppedRebuilderIsFoundAndStarted(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondOperator: true})
	s.gamma.Interrupt(t)
	command := submit(s.writeSource(t, "hello", "1.0"))
	s.publisher.await(t, command+" --timeout 1s", 124, "waiting for gamma")

	onServer := s.server.await(t, "reprosign doctor", 1, "offline or without a valid key: gamma", "ask their operators")
	// The operator works in the directory from which it has joined.
	s.gamma.Run(t, "ln -s "+gammaDir+" gamma")
	unnamed := s.gamma.runAdvised(t, onServer, "reprosign doctor").want(t, 2, "there is an installation nearby")
	onGamma := s.gamma.runAdvised(t, unnamed, "reprosign doctor").want(t, 1, "no process of the installation runs")
	s.gamma.Start(t, onGamma.command(t, "reprosign run"))

	s.publisher.try(t, command).want(t, 0, "signed, verified")
}

func TestLongAKilledDatabaseRestartsByItself(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.server.Run(t, "kill -KILL $(head -n 1 "+serverDir+"/state/coordinator/postgresql/data/postmaster.pid)")

	s.release(t, "hello", "1.1")
	s.wantOffered(t, "hello", "1.1")
	s.server.await(t, "reprosign doctor", 0)
}

func TestLongSigningResumesWhenAFullDiskHasRoomAgain(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.Interrupt(t)
	disk := harness.MemoryDir(t)
	s.server.Run(t, "mount -o remount,size=200m "+disk+"\ncp -a "+serverDir+"/. "+disk)
	s.server.Mounts += "mount --bind " + disk + " " + serverDir + "\n"
	s.server.start(t)
	s.server.try(t, "cat /dev/zero >"+disk+"/filler").want(t, 1)

	s.server.await(t, "reprosign doctor", 1, "the disk of the database is full", "free space there")
	s.server.Run(t, "rm "+disk+"/filler")

	s.release(t, "hello", "1.0")
	s.server.await(t, "reprosign doctor", anyStatus, "!is full", "!nothing can be signed")
}

func TestLongARebuilderWorksAfterItsStateWasDeleted(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.server.Interrupt(t)
	s.server.Run(t, "rm -r "+serverDir+"/state/rebuilder")

	s.server.start(t)
	s.release(t, "hello", "1.1")
	s.server.await(t, "reprosign doctor", 0)
}

// startFailing starts the machine's processes, and returns their output once it has a text.
func (m *machine) startFailing(t *testing.T, text string) result {
	t.Helper()
	m.Start(t, "reprosign run "+m.dir)
	return m.await(t, "grep -v level=INFO "+m.Logs[len(m.Logs)-1], 0, text)
}

func TestLongTheProgramThatHasTheDashboardsPortIsFound(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.Interrupt(t)
	other := &machine{Machine: &harness.Machine{Guide: s.server.Guide, Name: "ci", Namespace: s.server.Namespace}}
	t.Cleanup(func() { other.Interrupt(t) })
	other.Start(t, "python3 -u -m http.server --bind 192.0.2.1 8080")
	other.Ready(t)

	failed := s.server.startFailing(t, "address already in use")
	s.server.runAdvised(t, failed, "ss -ltnp").want(t, 0, "python3")
	other.Interrupt(t)

	s.server.Ready(t)
	s.server.try(t, "curl -fsS "+dashboard+"/checkpoint").want(t, 0, "log.example.org")
}

func TestLongServerAndPublisherFollowANewAddress(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true})
	s.server.Interrupt(t)
	s.server.Run(t, "ip address del 192.0.2.1/24 dev eth0\nip address add 192.0.2.9/24 dev eth0")

	failed := s.server.startFailing(t, "starting the NATS server").want(t, 0, "this machine does not have that address", "!its last lines")
	moved := s.server.runAdvised(t, failed, "reprosign address").want(t, 0)
	s.server.Interrupt(t)
	s.server.Start(t, moved.command(t, "reprosign run"))
	s.server.Ready(t)

	cutOff := s.publisher.try(t, "reprosign list --nats-patience 0s").want(t, 5, "if the server has a new address")
	s.server.runAdvised(t, cutOff, "reprosign invite").want(t, 0)
	s.publisher.runAdvised(t, cutOff, "reprosign join").want(t, 0)

	s.release(t, "hello", "1.0")
}

func TestLongAMovedInstallationIsMovedBack(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.Interrupt(t)
	s.server.Run(t, "mv "+serverDir+" '/srv/new place'")

	failed := s.server.try(t, "unset REPROSIGN_CONFIG\nreprosign run '/srv/new place'").want(t, 1, "was moved from "+serverDir)
	s.server.runAdvised(t, failed, "mv -T").want(t, 0)
	s.server.Start(t, failed.command(t, "reprosign run"))
	s.server.Ready(t)

	s.release(t, "hello", "1.0")
}

func TestLongACopiedDatabaseGetsItsOwnerBack(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.server.Interrupt(t)
	s.server.Run(t, "mv "+serverDir+" /srv/original\ncp -R /srv/original "+serverDir)

	// A restore would lose everything that was signed since the last backup.
	s.server.startFailing(t, "belong to another user").want(t, 0, "!reprosign restore")
	found := s.server.await(t, "reprosign doctor", 1, "belong to another user", "!reprosign restore")
	s.server.runAdvised(t, found, "chown -R").want(t, 0)
	s.server.Ready(t)

	s.release(t, "hello", "1.1")
	s.wantOffered(t, "hello", "1.1")
}

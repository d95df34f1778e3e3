//go:build long

package runbook_test

import (
	"regexp"
	"testing"
)

const (
	databaseFiles = serverDir + "/state/coordinator/postgresql/data"
	damagedText   = "private database does not start"
)

func TestLongADamagedDatabaseIsReplacedFromTheBackup(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.server.backUp(t)
	s.editPolicy(t, "--renew")
	s.release(t, "later", "1.0")
	s.server.Run(t, "rm "+databaseFiles+"/global/pg_control\nkill -QUIT $(head -n 1 "+databaseFiles+"/postmaster.pid)")

	found := s.server.await(t, "reprosign doctor", 1, damagedText, "pg_control", "!network", "!TLS certificate, and")
	s.server.await(t, "curl -s "+dashboard+"/releases", 0, "reprosign doctor", "!No data is lost")
	s.server.runAdvised(t, found, "reprosign restore /").want(t, 1, "is running", "nothing was changed")

	s.server.Interrupt(t)
	s.server.Run(t, `reprosign init --name other.example.org --user-id Other --hsm software --dir /srv/other
reprosign backup other.age --dir /srv/other --recipient $(age-keygen -y identity.txt)`)
	s.server.runAdvised(t, found, "reprosign restore /", "nightly.age", "other.age").want(t, 2, "does not follow policy 1 of other.example.org")
	s.server.runAdvised(t, found, "reprosign restore /").want(t, 0, "adds the changes up to policy 2", "the next log begins with")
	s.server.start(t)
	s.server.await(t, "reprosign doctor", 0)
	s.server.try(t, "reprosign status hello=1.0").want(t, 0, "signed")
	s.server.try(t, submit(s.writeSource(t, "other", "1.0"))).want(t, 0, "signed, verified")
}

func TestLongADamagedDatabaseWithoutABackupIsLeftBehind(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.editPolicy(t, "--renew")
	s.release(t, "hello", "1.0")
	s.server.Interrupt(t)
	s.server.Run(t, "rm "+databaseFiles+"/global/pg_control")

	s.server.Start(t, "reprosign run "+serverDir+" >run.log 2>&1")
	found := s.server.await(t, "grep -A 1 '^error: ' run.log", 0, damagedText, "pg_control")
	s.server.await(t, "reprosign doctor", 1, damagedText, found.command(t, "mv /"))

	s.server.Interrupt(t)
	s.server.runAdvised(t, found, "mv /").want(t, 0)
	s.server.runAdvised(t, found, "reprosign restore --in-place").want(t, 0, "policy 2", "the next log begins with")
	s.server.start(t)
	s.server.await(t, "reprosign doctor", 0)
	s.release(t, "hello", "1.1")
	s.wantOffered(t, "hello", "1.1")
}

func TestLongARestoreThatWaitsForAnAdminReportsTheSameLossEachTime(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondAdmin: true})
	s.server.backUp(t)
	s.release(t, "hello", "1.0")
	s.server.Interrupt(t)
	s.server.Run(t, "rm -r "+serverDir)

	const restore = "reprosign restore nightly.age --identity identity.txt --evidence apt --dir " + serverDir
	first := s.server.try(t, restore).want(t, 4, "entries of the log are lost")
	loss := regexp.MustCompile(`at least \d+ entries of the log are lost`).FindString(first.output)
	s.server.try(t, restore).want(t, 4, loss, "!not known")
	finish := "reprosign restore --in-place --dir " + serverDir + " --key " + s.gamma.hostPath("private/admin/gamma.pem")
	s.server.try(t, finish).want(t, 0, loss, "!not known")
}

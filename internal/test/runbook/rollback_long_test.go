//go:build long

package runbook_test

import (
	"strings"
	"testing"
)

func TestLongABadReleaseIsRolledBack(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.2")
	s.release(t, "hello", "1.3")
	// The old file must come from the server.
	s.server.Run(t, "reprosign publish apt --prune 0 && rm dist/hello_1.2_all.deb")

	withdrawn := s.server.try(t, "reprosign withdraw hello=1.3 --reason 'loses data' --as admin --key "+adminKey).want(t, 0, "clients can still install it")
	signed := s.server.runAdvised(t, withdrawn, "reprosign rollback").want(t, 0, "from 1.3 to 1.2", "nothing is published yet")
	s.server.runAdvised(t, signed, "reprosign rollback").want(t, 0, "machines that have installed 1.3 do not downgrade")
	s.wantOffered(t, "hello", "1.2")
	s.server.await(t, "reprosign doctor", 0)

	s.release(t, "hello", "1.4")
	s.wantOffered(t, "hello", "1.4")
}

func TestLongAnAdminBeginsARollbackAndCIFinishesItWithoutTheKey(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true})
	s.release(t, "hello", "1.2")
	s.release(t, "hello", "1.3")

	const rollback = "reprosign rollback hello --key " + adminKey
	s.server.try(t, rollback+" --dir on-ci").want(t, 2, "suite stable\nhint: if the repository is on another machine")
	signed := s.server.try(t, rollback).want(t, 0, "nothing is published yet")
	s.publisher.runAdvised(t, signed, "reprosign rollback", "REPOSITORY", "apt").want(t, 0, "apt now offers hello 1.2")
	s.wantOffered(t, "hello", "1.2")
}

func TestLongTwoAdminsRollBackARelease(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondOperator: true, secondAdmin: true})
	s.release(t, "hello", "1.2")
	s.release(t, "hello", "1.3")

	refused := s.server.try(t, "reprosign publish apt dist/hello_1.2_all.deb").want(t, 3)
	begun := s.server.runAdvised(t, refused, "reprosign rollback").want(t, 124, "needs 1 more signature from gamma")
	s.countersign(t, begun).want(t, 0, "hello 1.2")
	s.server.runAdvised(t, begun, "reprosign rollback").want(t, 0)
	s.wantOffered(t, "hello", "1.2")
}

func TestLongARollbackWithdrawsNoGoodReleaseIfARestoreHasLostTheBadRelease(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.1")
	s.release(t, "hello", "1.2")
	s.server.backUp(t)
	s.release(t, "hello", "1.3")
	s.server.Interrupt(t)
	s.server.Run(t, "rm -r "+serverDir+"\nreprosign restore nightly.age --identity identity.txt --evidence apt --dir "+serverDir)
	s.server.start(t)

	stopped := s.server.try(t, "reprosign rollback hello --dir apt").want(t, 3, "apt lists hello_1.3_all.deb", "nothing was changed")
	s.server.runAdvised(t, stopped, "reprosign publish apt").want(t, 3, "hello_1.3_all.deb")
	s.server.runAdvised(t, stopped, "reprosign publish apt --remove").want(t, 0)
	s.wantOffered(t, "hello", "1.2")
}

func TestLongAFurtherAdminSignsEverythingWithOneCommand(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondOperator: true, secondAdmin: true})
	s.release(t, "hello", "1.0")

	s.editPolicy(t, "--renew --out late.json")
	enabled := s.server.try(t, "reprosign approvals enable --suite stable --files --key "+adminKey).want(t, 0)
	signed := s.countersign(t, enabled).want(t, 0, "only a publisher can submit it")
	s.gamma.Run(t, "reprosign countersign late.json --key "+gammaAdminKey)
	s.server.runAdvised(t, signed, "reprosign policy edit").want(t, 0, "is accepted")
	// Only one of two policies with the same serial can come into force.
	s.server.try(t, "reprosign countersign late.json").want(t, 1, "delete late.json")
	s.server.try(t, "reprosign submit --policy late.json").want(t, 4, "delete late.json")

	approved := s.server.try(t, "echo image >image.iso; reprosign approve image.iso --suite stable --reason image --out a.json --key "+adminKey).want(t, 0)
	s.countersign(t, approved).want(t, 0, "file image.iso: signed, verified")

	s.server.Run(t, "reprosign withdraw hello=1.0 --reason alarm --as admin --key "+adminKey)
	lifted := s.server.try(t, "reprosign withdraw lift hello=1.0 --reason 'false alarm' --out lift.json --key "+adminKey).want(t, 0)
	s.countersign(t, lifted).want(t, 0, "this frees: hello_1.0_all.deb", "lifted;")

	s.server.Run(t, "reprosign trust export --dir trust")
	s.server.try(t, `reprosign index exempt dist/hello_1.0_all.deb --until "$(date -I -d '9 days')" --reason urgent --out e.json --key `+adminKey).want(t, anyStatus, "countersign")
	s.server.Interrupt(t)
	// Gamma's own trust file is from before gamma was an admin.
	const offline = "reprosign countersign e.json --key " + gammaAdminKey
	s.gamma.try(t, offline).want(t, 1, "belongs to no admin", "pass it with --trust")
	s.gamma.try(t, offline+" --trust trust/trust.json").want(t, 0)

	restored := s.server.try(t, "reprosign restore --in-place --dir "+serverDir).want(t, anyStatus, "needs 1 more signature from gamma")
	s.server.Run(t, "cp "+serverDir+"/next-policy.json .")
	command := strings.Replace(restored.command(t, "reprosign countersign", "KEY", gammaAdminKey), serverDir+"/", "", 1) // Gamma signs a copy.
	s.gamma.try(t, command).want(t, 0, "finishes the restore")
	s.server.Run(t, "cp next-policy.json "+serverDir)
	s.server.runAdvised(t, restored, "reprosign restore --in-place").want(t, 0, "ends that log")
}

// countersign has gamma's admin run the command that a message asks for, with nothing but the key.
func (s *testInstallation) countersign(t *testing.T, asked result) result {
	t.Helper()
	return s.gamma.try(t, "unset REPROSIGN_CONFIG; "+asked.command(t, "reprosign countersign", "KEY", gammaAdminKey))
}

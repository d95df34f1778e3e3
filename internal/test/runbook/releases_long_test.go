//go:build long

package runbook_test

import (
	"regexp"
	"testing"
)

func TestLongAReleaseIsRetriedAfterAFaultyRebuilderWasRepaired(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondOperator: true, ciPublisher: true, confirmedBuilds: true})
	s.gamma.plant(t)
	command := submit(s.writeSource(t, "hello", "1.0")) + " --claim " + s.buildInCI(t, "hello", "1.0")

	refused := s.publisher.try(t, command).want(t, 3, "gamma")
	s.publisher.await(t, "reprosign explain hello=1.0", 0, "usr/bin/planted")
	s.gamma.clean(t)
	s.publisher.runAdvised(t, refused, "reprosign retry").want(t, 0)

	// The job that has failed runs again, because it needs the files.
	s.publisher.try(t, command).want(t, 0, "signed, verified")
}

func TestLongTheLogOfAFailedBuildShowsTheCause(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	broken := s.writeSource(t, "hello", "1.0", `printf '\tcat forgotten-file\n' >>debian/rules`)

	refused := s.publisher.try(t, submit(broken)).want(t, 3, "failed to build", "the build log shows why it fails")
	page := regexp.MustCompile(`http://\S+/releases/\w+`).FindString(refused.output)
	s.publisher.await(t, "curl -fsS "+page+"/logs/example", 0, "forgotten-file: No such file")

	s.release(t, "hello", "1.0")
}

func TestLongADeadSourceURLIsRefusedBeforeAReleaseIsOpened(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	command := submit(s.writeSource(t, "hello", "1.0"))

	s.publisher.try(t, command+" --url-base "+dashboard+"/gone").want(t, 2, dashboard+"/gone/hello_1.0.dsc: not found", "fix its URL")

	s.publisher.try(t, command).want(t, 0, "signed, verified")
	s.server.await(t, "reprosign doctor", 0, "no release waits")
}

func TestLongOtherContentNeedsANewVersion(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	changed := s.writeSource(t, "hello", "1.0", "echo fixed >program")

	s.publisher.try(t, submit(changed)).want(t, 3, "hello_1.0_all.deb has other content", "under another name or version")

	s.release(t, "hello", "1.1")
	s.wantOffered(t, "hello", "1.1")
}

func TestLongAWrongFileIsWithdrawnAndRemoved(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.release(t, "wrong", "1.0")
	s.server.try(t, "reprosign withdraw wrong=1.0 --reason 'not meant for customers' --as admin --key "+adminKey).want(t, 0)

	refused := s.publisher.try(t, "reprosign publish apt").want(t, 3, "wrong_1.0_all.deb: it was withdrawn")
	onlyVersion := s.publisher.runAdvised(t, refused, "reprosign rollback").want(t, anyStatus, "found no earlier version of wrong")
	s.publisher.runAdvised(t, onlyVersion, "reprosign publish apt --remove").want(t, 0)

	s.aptGet(t, "wrong").want(t, 100)
	s.wantOffered(t, "hello", "1.0")
}

//go:build long

package runbook_test

import "testing"

func TestLongALostTrustFileIsReplaced(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true})
	command := submit(s.writeSource(t, "hello", "1.0"))
	s.publisher.Run(t, "rm "+ciDir+"/policy.json")

	s.publisher.try(t, "reprosign doctor").want(t, 1, "the trust file is missing")
	failed := s.publisher.try(t, command).want(t, 1, "the trust file is missing")
	s.server.runAdvised(t, failed, "reprosign trust export").want(t, 0)
	s.publisher.runAdvised(t, failed, "cp trust/trust.json").want(t, 0)

	s.publisher.try(t, command).want(t, 0, "signed, verified")
	s.publisher.try(t, "reprosign doctor").want(t, 0)
}

func TestLongOneCommandProtectsAllKeysAfterACopy(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true})
	command := submit(s.writeSource(t, "hello", "1.0"))
	s.publisher.Run(t, "mv "+ciDir+" /srv/stored\ncp -R --no-preserve=mode /srv/stored "+ciDir)

	failed := s.publisher.try(t, command).want(t, 1, "others can read several keys")
	s.publisher.runAdvised(t, failed, "chmod -R").want(t, 0)

	s.publisher.try(t, command).want(t, 0, "signed, verified")
}

func TestLongADamagedOrEmptyConfigurationIsNamed(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true})
	command := submit(s.writeSource(t, "hello", "1.0"))
	const file = ciDir + "/config.toml"
	s.publisher.Run(t, "cp "+file+" /srv/stored.toml")

	s.publisher.Run(t, "sed -i '3i <<<<<<< HEAD' "+file)
	s.publisher.try(t, command).want(t, 2, file+":3:")
	s.publisher.Run(t, ": >"+file)
	s.publisher.try(t, command).want(t, 2, "the configuration file "+file+" is empty")

	s.publisher.Run(t, "cp /srv/stored.toml "+file)
	s.publisher.try(t, command).want(t, 0, "signed, verified")
}

func TestLongAnAdminsKeyInPlaceOfThePublishersIsNamed(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	command := submit(s.writeSource(t, "hello", "1.0"))

	const rightKey = "private/publisher/publisher.pem"
	s.publisher.try(t, command+" --key "+adminKey).want(t, 4, adminKey+" is not this publisher's key", rightKey, "!what this publisher may request")

	s.publisher.try(t, command+" --key "+serverDir+"/"+rightKey).want(t, 0, "signed, verified")
}

func TestLongTheMountOfAReadOnlyRepositoryIsFound(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.publisher.Run(t, submit(s.writeSource(t, "hello", "1.1")))
	const publish = "reprosign publish apt dist/hello_1.1_all.deb"
	writable := s.publisher.Mounts
	s.publisher.Mounts += "mount --bind -o ro /home/apt /home/apt\n"

	failed := s.publisher.try(t, publish).want(t, 1, "read-only file system")
	s.publisher.runAdvised(t, failed, "findmnt --target").want(t, 0, "/home/apt", " ro,")
	s.publisher.Mounts = writable

	s.publisher.try(t, publish).want(t, 0)
	s.wantOffered(t, "hello", "1.1")
}

func TestLongAKilledPublishLeavesTheRepositoryUsableAndIsRepeated(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.publisher.Run(t, submit(s.writeSource(t, "hello", "1.1")))
	const publish = "reprosign publish apt dist/hello_1.1_all.deb"

	// The signer is suspended, so that the command cannot finish before it is killed.
	signer := "$(sed -n 's/^signer .*program started.* pid=//p' " + s.server.Logs[0] + ")"
	s.server.Run(t, "kill -STOP "+signer)
	s.publisher.Run(t, publish+" >publish.log 2>&1 & echo $! >publish.pid")
	s.publisher.await(t, "cat publish.log", 0, "waiting:")
	s.publisher.Run(t, "kill -KILL $(cat publish.pid)")
	s.server.Run(t, "kill -CONT "+signer)
	s.wantOffered(t, "hello", "1.0")

	s.publisher.try(t, publish).want(t, 0, "the index of an interrupted run is published now")
	s.wantOffered(t, "hello", "1.1")
}

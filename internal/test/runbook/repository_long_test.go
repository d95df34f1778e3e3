//go:build long

package runbook_test

import "testing"

func TestLongALostRepositoryIsRestoredFromTheServer(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.release(t, "world", "1.0")
	s.wantOffered(t, "hello", "1.0")

	for _, fault := range []string{"rm -r apt dist", "rm -r apt; mkdir apt"} {
		s.publisher.Run(t, fault)
		s.publisher.try(t, "reprosign publish apt").want(t, 3, "hello 1.0, world 1.0", "#restore-a-lost-repository", "!create the directory first")
		s.publisher.try(t, "reprosign publish apt --restore --yes").want(t, 0, "restored 2 package files")
		s.wantOffered(t, "hello", "1.0")
		s.wantOffered(t, "world", "1.0")
	}

	// The next release is the first to meet the lost directory.
	s.publisher.Run(t, "rm -r apt")
	s.publisher.Run(t, submit(s.writeSource(t, "hello", "1.1")))
	s.publisher.try(t, "reprosign publish apt dist/hello_1.1_*.deb").want(t, 3, "would take 1 package out of", "world 1.0")
	s.publisher.try(t, "reprosign publish apt dist/hello_1.1_*.deb --restore --yes").want(t, 0)
	s.wantOffered(t, "hello", "1.1")
	s.wantOffered(t, "world", "1.0")
}

func TestLongYesterdaysRepositoryIsBroughtUpToDate(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.publisher.Run(t, "cp -a apt yesterday")
	s.release(t, "hello", "1.1")
	s.release(t, "world", "1.0")
	s.wantOffered(t, "hello", "1.1")

	s.publisher.Run(t, "rm -r apt dist; mv yesterday apt")
	r := s.publisher.try(t, "reprosign publish apt").want(t, 3, "this copy lacks hello 1.1, world 1.0")
	s.publisher.runAdvised(t, r, "reprosign publish").want(t, 0)
	s.wantOffered(t, "hello", "1.1")
	s.wantOffered(t, "world", "1.0")
}

func TestLongMissingAndDamagedPackageFilesComeBack(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.release(t, "world", "1.0")

	s.publisher.Run(t, "rm -r dist apt/pool/stable/hello_*; truncate -s 100 apt/pool/stable/world_*")
	r := s.publisher.try(t, "reprosign publish apt").want(t, 0, "hello_1.0_", "world_1.0_")
	s.publisher.runAdvised(t, r, "reprosign publish").want(t, 0, "restored 2 package files")
	s.wantOffered(t, "hello", "1.0")
	s.wantOffered(t, "world", "1.0")
}

func TestLongAnIndexThatTheHostRefusedIsDelivered(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.Run(t, `git init -q --bare /srv/host.git
cat >/srv/host.git/hooks/pre-receive <<'END'
#!/bin/sh
read -r old new ref
! git diff-tree -r --root --name-only "$new" | grep -q InRelease
END
chmod +x /srv/host.git/hooks/pre-receive
`+submit(s.writeSource(t, "hello", "1.0")))
	s.server.try(t, "reprosign publish --remote git+file:///srv/host.git#pages:apt dist/hello_1.0_all.deb").want(t, 1, "hook declined")

	fault := s.server.await(t, "reprosign doctor", 1, "has not arrived on its host")
	s.server.Run(t, "rm /srv/host.git/hooks/pre-receive")
	s.server.runAdvised(t, fault, "reprosign publish").want(t, 0)

	s.server.Run(t, "git -C /srv/host.git archive pages | tar -x")
	s.wantOffered(t, "hello", "1.0")
	s.server.await(t, "reprosign doctor", anyStatus, "!has not arrived")
}

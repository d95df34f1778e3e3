//go:build long

package runbook_test

import "testing"

func TestLongADamagedOutputIsNamed(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	const cause = "is damaged, or is no valid deb file"
	const cutOff = `printf '\t@truncate -s 200 ../hello_1.0_all.deb\n' >>debian/rules`

	s.server.try(t, submit(s.writeSource(t, "hello", "1.0", cutOff))).want(t, 3, "hello_1.0_all.deb", cause)
	s.server.try(t, "reprosign explain hello=1.0").want(t, anyStatus, cause)
	s.server.await(t, "curl -s "+dashboard+"/releases/$(reprosign list -o ids)", 0, cause)

	s.release(t, "hello", "1.1")
}

func TestLongAReleaseWithADeadURLIsReplaced(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	dsc := s.writeSource(t, "hello", "1.0")
	dead := "reprosign submit " + dsc + " --suite stable --url-base " + dashboard + "/none --no-source-check --wait --timeout 1s"

	pending := s.server.await(t, dead, 124, "HTTP status 404", "another URL")
	withdraw := pending.command(t, "reprosign withdraw")
	s.server.await(t, "reprosign doctor", 7, "cannot be signed", withdraw)

	s.server.try(t, withdraw).want(t, 0, "nothing was signed for this release")
	s.server.try(t, submit(dsc)).want(t, 0, "signed, verified")
	s.server.await(t, "reprosign doctor", 0)
}

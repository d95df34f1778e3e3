//go:build long

package runbook_test

import "testing"

func TestLongAnExpiredIndexIsRenewed(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.setValidity(t, "15s")
	s.server.Run(t, "reprosign publish apt")
	s.setValidity(t, "168h")

	fault := s.server.await(t, "reprosign doctor", 1, "the index apt of stable expired")
	// apt still accepts the index during the second of its Valid-Until.
	s.server.await(t, freshApt+"apt-get update --error-on=any", 100, "is expired")
	s.server.await(t, "curl -s "+dashboard+"/indexes", 0, "</svg>expired</span>")

	s.server.runAdvised(t, fault, "reprosign publish", "DIR", "apt").want(t, 0)
	s.wantOffered(t, "hello", "1.0")
	s.server.await(t, "reprosign doctor", anyStatus, "the index apt of stable is valid until")
	s.server.await(t, "curl -s "+dashboard+"/indexes", 0, "!</svg>expired</span>")
}

// setValidity sets how long the next versions of the index are valid.
func (s *testInstallation) setValidity(t *testing.T, validity string) {
	t.Helper()
	s.server.Run(t, `EDITOR="sed -i -e '/^ *validity:/d' -e 's/^\( *\)rule: all$/&\n\1validity: `+validity+`/'" reprosign policy edit --key `+adminKey)
}

func TestLongAWithdrawnPackageIsRemovedFromTheIndex(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.release(t, "world", "1.0")
	s.server.Run(t, "reprosign withdraw hello=1.0 --as admin --by example --reason 'a bad release' --key "+adminKey)

	fault := s.server.await(t, "reprosign doctor", 7, "still lists hello 1.0, which was withdrawn")
	s.server.await(t, "curl -s "+dashboard+"/", 0, "still lists hello 1.0", "1 package was withdrawn")

	s.server.runAdvised(t, fault, "reprosign publish", "DIR", "apt").want(t, 0)
	s.aptGet(t, "hello").want(t, anyStatus, "Unable to locate package hello")
	s.wantOffered(t, "world", "1.0")
	s.server.await(t, "reprosign doctor", anyStatus, "!still lists")
	s.server.await(t, "curl -s "+dashboard+"/", 0, "!still lists", "!package was withdrawn", "<h1>1 package was built once")
}

func TestLongAWithdrawnPackageIsRolledBackAsDoctorSays(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{confirmedBuilds: true})
	s.release(t, "hello", "1.2")
	s.release(t, "hello", "1.3")
	s.server.Run(t, "reprosign withdraw hello=1.3 --as admin --reason 'loses data' --key "+adminKey)

	fault := s.server.await(t, "reprosign doctor", 7, "still lists hello 1.3, which was withdrawn")
	signed := s.server.runAdvised(t, fault, "reprosign rollback").want(t, 0, "nothing is published yet")
	s.server.runAdvised(t, signed, "reprosign rollback").want(t, 0)

	s.wantOffered(t, "hello", "1.2")
	s.server.await(t, "reprosign doctor", anyStatus, "!still lists")
	s.server.await(t, "curl -s "+dashboard+"/api/v1/packages/hello/badge.svg", 0, "reproducible: signed 1.2")
}

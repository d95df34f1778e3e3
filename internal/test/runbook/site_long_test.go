//go:build long

package runbook_test

import (
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// Each machine has its own /srv. All machines share /home, where every command starts.
const (
	serverDir = "/srv/reprosign"
	gammaDir  = "/srv/gamma"
	ciDir     = "/srv/ci"

	adminKey      = serverDir + "/private/admin/example.pem"
	gammaAdminKey = gammaDir + "/private/admin/gamma.pem"

	dashboard = "http://192.0.2.1:8080"
)

// options selects what a testInstallation has besides its server.
type options struct {
	secondOperator  bool // gamma runs a rebuilder, and both operators must agree
	secondAdmin     bool // gamma is an operator and an admin, and both admins must sign
	ciPublisher     bool // the publisher ci works on a machine of its own
	confirmedBuilds bool
}

// testInstallation is a vendor's running installation. It has the software HSM, the suite
// "stable", and an apt repository with the rule "all". Each machine has its own network, so
// the ports are the defaults.
type testInstallation struct {
	options

	server    *machine
	gamma     *machine // nil without a second operator
	publisher *machine // the server, unless there is a CI publisher
}

// newTestInstallation sets up an installation with the commands of the manual, and waits
// until it is ready.
func newTestInstallation(t *testing.T, o options) *testInstallation {
	t.Helper()
	guide := harness.NewGuide(t, "server", "gamma", "ci")
	s := &testInstallation{options: o, server: newMachine(guide, "server", serverDir)}
	s.publisher = s.server

	install := "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --address 192.0.2.1 --public-dashboard --dir " + serverDir
	if o.confirmedBuilds {
		install += " --confirmed-builds"
	}
	s.server.Run(t, install)
	s.server.Run(t, "cp "+serverDir+"/certificates/stable.apt.asc /home")
	s.server.start(t)
	s.server.BackUp(t, serverDir)

	if o.ciPublisher {
		s.addPublisher(t, newMachine(guide, "ci", ciDir))
	}
	if o.secondOperator || o.secondAdmin {
		s.addOperator(t, newMachine(guide, "gamma", gammaDir), o.secondAdmin)
	}
	return s
}

func (s *testInstallation) addPublisher(t *testing.T, ci *machine) {
	t.Helper()
	s.publisher = ci
	s.server.Run(t, "reprosign invite publisher >publisher.json")
	ci.Run(t, "reprosign join publisher.json --role publisher --name ci --dir "+ciDir)
	s.editPolicy(t, "--add "+ci.hostPath("publisher-request.txt"))
	// The bus loads a policy a moment after it is in force.
	ci.await(t, "reprosign list", 0)
}

func (s *testInstallation) addOperator(t *testing.T, gamma *machine, asAdmin bool) {
	t.Helper()
	s.gamma = gamma
	join := "reprosign join invitation.json --name gamma --dir " + gammaDir
	add := "--add " + gamma.hostPath("request.txt")
	if asAdmin {
		join += " --admin"
		add += " --admin-threshold 2 --key " + gamma.hostPath("private/admin/gamma.pem")
	} else {
		gamma.Env = nil // Only an admin gets a config.toml.
	}
	s.server.Run(t, "reprosign invite >invitation.json")
	gamma.Run(t, join)
	s.editPolicy(t, add)
	gamma.start(t)
}

// editPolicy changes the policy with the key of the first admin.
func (s *testInstallation) editPolicy(t *testing.T, flags string) {
	t.Helper()
	s.server.Run(t, "reprosign policy edit --key "+adminKey+" "+flags)
}

// hostPath returns a path at which the test and all machines see a file of this machine's installation.
func (m *machine) hostPath(name string) string {
	return filepath.Join(m.Guide.Dir, m.Name, filepath.Base(m.dir), name)
}

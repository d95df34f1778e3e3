//go:build long

package faults_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// busSite has three bus hosts, and everything else on one server.
type busSite struct {
	*harness.Guide

	ca       *bustest.CA
	server   *harness.Machine
	buses    []*harness.Machine
	releases int
}

func newBusSite(t *testing.T) *busSite {
	t.Helper()
	g := harness.NewHosts(t, "server", "bus1", "bus2", "bus3")
	s := &busSite{Guide: g, ca: bustest.NewCA(t), server: g.Machines["server"], buses: []*harness.Machine{g.Machines["bus1"], g.Machines["bus2"], g.Machines["bus3"]}}
	t.Cleanup(func() {
		for name, m := range g.Machines {
			if t.Failed() || testing.Verbose() {
				t.Logf("%s:\n%s", name, m.Journal(1000))
			}
		}
	})
	s.carry(t, s.ca.File, "ca.pem")
	s.server.Run(t, `reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --address server.example.org \
	--bus tls://bus1.example.org:4222,tls://bus2.example.org:4222,tls://bus3.example.org:4222 --bus-ca /home/ca.pem
cp /etc/reprosign/invitations/*.json /home`)
	for _, m := range s.buses {
		s.join(t, m)
	}
	s.server.BackUp(t, "")
	return s
}

func (s *busSite) carry(t *testing.T, file, name string) {
	t.Helper()
	harness.Succeed(t, "", nil, "cp", file, filepath.Join(s.Dir, "home", name))
}

// join gives a host a new certificate.
func (s *busSite) join(t *testing.T, m *harness.Machine) string {
	t.Helper()
	certificate, key := s.ca.Issue(t, m.Name+".example.org")
	s.carry(t, certificate, "bus.pem")
	s.carry(t, key, "bus.key")
	return m.Run(t, "reprosign join /home/bus.json --role bus --tls-cert /home/bus.pem --tls-key /home/bus.key --name "+m.Name+".example.org")
}

// submit returns the command that submits a new version of the sample.
func (s *busSite) submit(t *testing.T) string {
	t.Helper()
	s.releases++
	s.server.Run(t, fmt.Sprintf(`cd /var/lib/reprosign-sample; umask 022; dpkg-source -x reprosign-sample_1.0.dsc %[1]d
sed -i 1s/1.0/1.%[1]d/ %[1]d/debian/changelog; dpkg-source -b %[1]d`, s.releases))
	return fmt.Sprintf("reprosign submit /var/lib/reprosign-sample/reprosign-sample_1.%d.dsc --suite stable --build all", s.releases)
}

// signsAfter waits for the signature of a release that is submitted just after an event.
func (s *busSite) signsAfter(t *testing.T, what string, event func(*testing.T)) {
	t.Helper()
	submit := s.submit(t)
	event(t)
	s.awaitSignature(t, what, submit)
}

func (s *busSite) awaitSignature(t *testing.T, what, submit string) {
	t.Helper()
	begun := time.Now()
	s.server.Run(t, submit+" --wait --timeout "+testkit.Patience.String())
	t.Logf("%s, at %s: signed after %.1f s", what, begun.Format(time.TimeOnly), time.Since(begun).Seconds())
}

func (s *busSite) awaitCluster(t *testing.T) {
	t.Helper()
	testkit.Await(t, "doctor's consent", func() error { return s.server.Command("reprosign doctor").Run() })
	s.signsAfter(t, "no fault", func(*testing.T) {})
}

func TestLongSigningOutlastsTheFaultsOfBusHosts(t *testing.T) {
	s := newBusSite(t)
	s.awaitCluster(t)
	for i, m := range s.buses {
		s.signsAfter(t, m.Name+" frozen", m.Freeze)
		m.Thaw(t)
		s.awaitCluster(t)
		next := s.buses[(i+1)%3]
		s.signsAfter(t, next.Name+" reaches only clients", func(t *testing.T) { next.CutOff(t, m.Name, s.buses[(i+2)%3].Name) })
		next.Reconnect(t)
		s.awaitCluster(t)
	}

	off := s.buses[0]
	s.signsAfter(t, "power off", off.PowerOff)
	s.server.Run(t, `reprosign join /home/publisher.json --role publisher --name ci --dir /srv/ci
reprosign policy edit --add /srv/ci/publisher-request.txt --key /etc/reprosign/private/admin/*.pem`)
	s.signsAfter(t, "restart with a host off", func(t *testing.T) { s.server.Run(t, "systemctl restart reprosign-coordinator") })
	off.PowerOn(t)
	testkit.Await(t, "the new publisher on port 443 of the host that was off", func() error {
		return s.server.Command("reprosign --config /srv/ci/config.toml list --nats-url wss://bus1.example.org").Run()
	})
	harness.Expect(t, s.join(t, off), "systemctl restart reprosign-nats.service")
	s.signsAfter(t, "new certificate", func(t *testing.T) { off.Run(t, "systemctl restart reprosign-nats.service") })

	submit := s.submit(t)
	s.server.Run(t, "systemctl stop reprosign-rebuilder@1; "+submit)
	for _, m := range s.buses {
		m.Run(t, "systemctl stop reprosign-nats; rm -r /var/lib/reprosign-nats/jetstream")
	}
	for _, m := range s.buses {
		m.Run(t, "systemctl start reprosign-nats")
	}
	s.server.Run(t, "systemctl start reprosign-rebuilder@1")
	s.awaitSignature(t, "storage lost", submit)
}

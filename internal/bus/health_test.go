package bus_test

import (
	"context"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// reported refuses each report with the name of its sender.
type reported struct{ naming }

func (reported) Report(_ context.Context, from bus.Identity, _ bus.Report) *bus.Error {
	return bus.Errorf(bus.KindConflict, "from %v", from)
}

func TestOnlySignersAndMonitorsReportAndMonitorsOnlyAlarms(t *testing.T) {
	t.Parallel()
	var b bustest.Bus
	watcher := bus.Identity{Role: bus.RoleMonitor, Name: "watcher"}
	b.StartBus(t, &policy.Policy{
		Coordinators: []policy.Party{{Key: verifierKey(t, one.Name), NATS: b.Enrol(t, one.Role, one.Name)}},
		Signers:      []policy.Party{{Key: verifierKey(t, hsm.Name), NATS: b.Enrol(t, hsm.Role, hsm.Name)}},
		Publishers:   []policy.Publisher{{Key: verifierKey(t, press.Name), NATS: b.Enrol(t, press.Role, press.Name)}},
		Monitors:     []policy.Monitor{{Name: watcher.Name, NATS: b.Enrol(t, watcher.Role, watcher.Name)}},
	})
	c := b.Connect(t, one)
	run(t, func(ctx context.Context) error { return c.ServeAPI(ctx, reported{}) })
	for _, test := range []struct {
		from    bus.Identity
		finding health.Finding
		want    bus.Kind
	}{
		{hsm, health.Forked("why"), bus.KindConflict},
		{watcher, health.Finding{Level: health.Problem, Topic: health.Alarm}, bus.KindConflict},
		{watcher, health.Finding{Level: health.Stopped, Topic: health.Alarm}, bus.KindInvalid},
		{watcher, health.Finding{Level: health.Warning, Topic: health.Policy}, bus.KindInvalid},
		{watcher, health.Finding{Level: health.Problem, Topic: health.Alarm, Text: "\x1b[2J"}, bus.KindInvalid},
	} {
		conn := b.Connect(t, test.from)
		r := bus.Report{Instance: health.ThisInstance(""), Health: bus.Health{Findings: []health.Finding{test.finding}}}
		_, err := retryUnavailable(t, func() (any, error) { return nil, conn.Report(t.Context(), r) })
		wantKind(t, err, test.want, string(test.from.Role))
	}
	_, err := b.Connect(t, press).Policies(t.Context(), bus.PolicyRequest{Report: &bus.Report{Instance: health.ThisInstance("")}})
	wantKind(t, err, bus.KindDenied, "only a signer")
}

func TestEachServerShowsTheCertificateThatItHasNow(t *testing.T) {
	t.Parallel()
	var b bustest.Bus
	ca := bustest.NewCA(t)
	p := &policy.Policy{Coordinators: []policy.Party{{Key: verifierKey(t, one.Name), NATS: b.Enrol(t, one.Role, one.Name)}}}
	withNewCertificate := func() string {
		certificate, key := ca.Issue(t, "localhost")
		return "tls {cert_file: '" + certificate + "', key_file: '" + key + "'}\n"
	}
	accounts := bustest.ServerConfig(t, p)
	server := bustest.NATS(t, accounts+withNewCertificate())
	config := b.ConnConfig(one)
	config.URL = strings.Replace(server.ClientURL(), "127.0.0.1", "localhost", 1) + ", tls://" + postgrestest.Address(t)
	config.CAFile = ca.File
	c := testkit.Must(bus.Connect(timeoutContext(t), config))
	defer c.Close()
	before := c.Servers(t.Context())
	if before[0].Host != "localhost" || before[0].Certificate == nil || before[1].Works() {
		t.Fatalf("got %+v", before)
	}
	testkit.Check(t, server.Reload(accounts+withNewCertificate()))
	if after := c.Servers(t.Context())[0]; !after.Works() || after.Certificate.Equal(before[0].Certificate) {
		t.Errorf("the old certificate is shown, or none: %v", after.Err)
	}
}

package setup

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func busInvited(t *testing.T, ca *bustest.CA, urls string) JoinOptions {
	t.Helper()
	i := Invitation{Role: busName, Bus: urls, CA: string(testkit.Must(os.ReadFile(ca.File))), Policy: evidencetest.New(t, evidencetest.Options{}).Envelope}
	o := JoinOptions{Role: busName, Invitation: filepath.Join(t.TempDir(), "bus.json"), Dir: filepath.Join(t.TempDir(), "bus")}
	testkit.Check(t, os.WriteFile(o.Invitation, testkit.Must(i.encode()), public))
	return o
}

func issued(certificate, key string) BusOptions { return BusOptions{certificate, key} }

func localBus(t *testing.T) string {
	t.Helper()
	return strings.Replace(postgrestest.Address(t), "127.0.0.1", "tls://localhost", 1)
}

func TestABusHostIsRefusedBeforeAnythingChanges(t *testing.T) {
	t.Parallel()
	ca := bustest.NewCA(t)
	own := localBus(t)
	cluster := own + ",tls://bus2.invalid,tls://bus3.invalid"
	good := issued(ca.Issue(t, "localhost"))
	other := issued(ca.Issue(t, "bus2.invalid"))
	for reason, test := range map[string]struct {
		urls, name string
		files      BusOptions
	}{
		"unknown authority":  {cluster, "localhost", issued(bustest.NewCA(t).Issue(t, "localhost"))},
		"not localhost":      {cluster, "localhost", other},
		"does not match":     {cluster, "localhost", BusOptions{good.Certificate, other.Key}},
		"clientAuth":         {cluster, "localhost", issued(ca.Issue(t, "localhost", x509.ExtKeyUsageServerAuth))},
		"must name one":      {cluster, "bus4.invalid", good},
		"--name must":        {cluster, "", good},
		"only by host names": {own + ",tls://127.0.0.2,tls://127.0.0.3", "localhost", good},
		"for tls://":         {strings.Replace(own, "tls", "nats", 1), "", good},
		"no server":          {own, "", BusOptions{}},
	} {
		o := busInvited(t, ca, test.urls)
		o.Name = test.name
		o.Bus = test.files
		if _, err := quiet(new([]string)).Join(t.Context(), o); err == nil || !strings.Contains(err.Error(), reason) || osfile.NameExists(o.Dir) {
			t.Errorf("got %v, want %q and no directory", err, reason)
		}
	}
}

func TestABusHostTakesUpARenewedCertificateAndChangesNothingElse(t *testing.T) {
	bin := t.TempDir()
	testkit.Check(t, os.WriteFile(filepath.Join(bin, natsProgram), nil, 0o755))
	t.Setenv("PATH", bin)
	ca := bustest.NewCA(t)
	o := busInvited(t, ca, localBus(t))
	join := func(files BusOptions, changed ...string) {
		t.Helper()
		o.Bus = files
		if j, err := quiet(new([]string)).Join(t.Context(), o); err != nil || !slices.Equal(j.Changed, changed) || len(j.Outcome.Services) != 2 {
			t.Errorf("changed %q, with services %v: %v", j.Changed, j.Outcome.Services, err)
		}
	}
	join(issued(ca.Issue(t, "localhost")))
	join(BusOptions{})
	join(issued(ca.Issue(t, "localhost")), Place{Dir: o.Dir}.natsKey())
}

func TestAnExistingServerGetsOnlyAccountsAndAFollower(t *testing.T) {
	t.Parallel()
	ca := bustest.NewCA(t)
	certificate, key := ca.Issue(t, "localhost")
	server := bustest.NATS(t, fmt.Sprintf("jetstream {}\ntls { cert_file: %q, key_file: %q }", certificate, key))
	url := strings.Replace(server.ClientURL(), "127.0.0.1", "localhost", 1)
	installer := quiet(new([]string))
	if _, err := installer.Join(t.Context(), busInvited(t, bustest.NewCA(t), url)); !errors.Is(err, bus.ErrUntrusted) {
		t.Errorf("with another CA: %v", err)
	}
	j, err := installer.Join(t.Context(), busInvited(t, ca, url))
	testkit.Check(t, err)
	if list := testkit.Must(ReadProcesses(j.Dir)); len(list) != 1 || j.RunsNATS() || !osfile.NameExists(j.BusAccounts()) {
		t.Errorf("the processes are %v", list)
	}
}

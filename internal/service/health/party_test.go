package health_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/service/health"
)

// wantFaults compares the level and party of each fault, and checks that no host becomes public.
func wantFaults(t *testing.T, name string, findings []health.Finding, want string) {
	t.Helper()
	var got []string
	for _, f := range health.Merge(findings) {
		if f.Level.AtLeast(health.Warning) {
			got = append(got, fmt.Sprintf("%s:%s", f.Level, f.Party))
		}
	}
	if strings.Join(got, " ") != want || strings.Contains(fmt.Sprint(health.WithoutDetails(findings)), ".lan") {
		t.Errorf("%s: got %q, want %q and no public host: %+v", name, got, want, findings)
	}
}

func TestReplicasThatShareANameAreNamedByTheirHosts(t *testing.T) {
	t.Parallel()
	on := func(id string, findings ...health.Finding) health.Report {
		return health.Report{Role: health.RoleSigner, Name: "signer", Instance: health.Instance{Host: id + ".lan", ID: id}, Findings: findings}
	}
	dead := on("b")
	dead.Age = health.SilentAfter
	locked := health.Finding{Level: health.Stopped, Topic: health.Device}
	for name, test := range map[string]struct {
		reports []health.Report
		want    string
	}{
		"none has reported":     {nil, "warning:signer"},
		"one is dead":           {[]health.Report{on("a"), dead}, "problem:b.lan"},
		"one has no device":     {[]health.Report{on("a", locked), on("b")}, "problem:a.lan"},
		"the last has none":     {[]health.Report{on("a", locked), dead}, "problem:b.lan stopped:a.lan"},
		"the device is locked":  {[]health.Report{on("a", locked), on("b", locked)}, "stopped:"},
		"one sees a fork":       {[]health.Report{on("a", health.Forked("why")), on("b")}, "stopped:"},
		"one waits for another": {[]health.Report{on("a", health.Checking), on("b")}, ""},
	} {
		wantFaults(t, name, health.Reports{All: test.reports}.OfReplicas(health.RoleSigner, []string{"signer"}), test.want)
	}
}

func TestServersAreBlamedUnlessAllOfThemFail(t *testing.T) {
	t.Parallel()
	primary := health.Server{Host: "a.lan", Primary: true}
	away := health.Server{Host: "b.lan", Err: errors.New("b.lan refuses")}
	ending := &x509.Certificate{NotBefore: now.Add(-365 * day), NotAfter: now.Add(day)}
	for name, test := range map[string]struct {
		servers []health.Server
		want    string
	}{
		"a spare is away":      {[]health.Server{primary, away}, "problem:b.lan"},
		"the only one is away": {[]health.Server{away}, "problem:b.lan stopped:"},
		"all are away":         {[]health.Server{away, away}, "stopped:me"},
		"two primaries":        {[]health.Server{primary, primary}, "problem:"},
		"no replication":       {[]health.Server{{Primary: true, Unconfirmed: true}, {Host: "b.lan"}}, "stopped:b.lan"},
		"a certificate ends":   {[]health.Server{primary, {Host: "b.lan", Certificate: ending}}, "warning:b.lan"},
	} {
		wantFaults(t, name, health.OfDatabase(test.servers, "me", now), test.want)
	}
	wantFaults(t, "an old connection works", health.OfBus([]health.Server{away}, true, "me", now), "problem:b.lan")
}

func TestAnAuthorityThatEndsBeforeItsServersCounts(t *testing.T) {
	t.Parallel()
	server := &x509.Certificate{NotAfter: now.Add(day)}
	authority := &x509.Certificate{NotAfter: now}
	if health.FirstToEnd(tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{server, authority}}}) != authority {
		t.Error("got another certificate")
	}
}

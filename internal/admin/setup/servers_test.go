package setup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func coordinatorOf(p Place) settings.Coordinator {
	return testkit.Must(config.Load(config.Source{File: p.Public("coordinator.toml")}, settings.Coordinator{}))
}

// stoppedServers returns the URLs of bus servers that do not run, and a file with their authority and its key.
func stoppedServers(t *testing.T, n int) (urls, ca string) {
	t.Helper()
	var list []string
	for range n {
		list = append(list, "tls://"+postgrestest.Address(t))
	}
	ca = filepath.Join(t.TempDir(), "ca.pem")
	testkit.Check(t, os.WriteFile(ca, testkit.Must(NewBusKey(loopback)), 0o600))
	return strings.Join(list, ","), ca
}

func someDatabase() databaseAccess {
	return databaseAccess{Address: pgexternal.Address{Host: "/nonexistent", Port: "5432", SSLMode: "disable"}, Passwords: pgexternal.NewPasswords()}
}

func TestUnusableBusServersAreRefused(t *testing.T) {
	t.Parallel()
	for urls, want := range map[string]string{
		"bus.example.org:4222":    "takes URLs",
		"tls://a:hunter@bus":      "takes URLs",
		"tls://a,,tls://c":        "takes URLs",
		"nats://bus.example.org":  "must begin with tls://",
		"tls://a,tls://b,wss://c": "the same scheme",
		"tls://a,tls://b,tls://a": "twice",
		"tls://a,tls://b":         "two servers",
	} {
		if err := (Answers{Bus: urls}).checkBus(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s: got %v, want %q", urls, err, want)
		}
	}
}

func TestTheBusMovesToSeparateServersAndReplicasFollowTheirNumber(t *testing.T) {
	t.Parallel()
	in := installed(t)
	for _, test := range []struct{ servers, replicas int }{{1, 1}, {5, 3}} {
		urls, ca := stoppedServers(t, test.servers)
		before := contents(t, in.Dir)
		for _, bad := range []string{"", in.PolicyFile()} {
			if _, err := (Installer{}).MoveBus(AddressOptions{Dir: in.Dir, Bus: urls, BusCA: bad}); err == nil || !cmp.Equal(before, contents(t, in.Dir)) {
				t.Fatalf("authority %q: got %v, want an error and no change", bad, err)
			}
		}
		o := AddressOptions{Dir: in.Dir, Bus: urls, BusCA: ca}
		testkit.Must(Installer{}.MoveBus(o))
		if got := coordinatorOf(in.Place).NATS; got.URL != urls || got.Replicas != test.replicas {
			t.Errorf("%d servers: the coordinator has %+v", test.servers, got)
		}
		after := contents(t, in.Dir)
		for _, file := range []string{AnswersFile, SignerFile, commandSettings, "rebuilder.toml", "invitation.json", "invitations/bus.json"} {
			if !strings.Contains(after[file], urls) || strings.Contains(after[file], "PRIVATE KEY") {
				t.Errorf("%s:\n%s", file, after[file])
			}
		}
		if again := testkit.Must(Installer{}.MoveBus(o)); len(again.Changed) > 0 {
			t.Errorf("the second call changed %v", again.Changed)
		}
	}
}

func TestInitRefusesOtherServersThanTheInstallationHas(t *testing.T) {
	t.Parallel()
	urls, ca := stoppedServers(t, 1)
	otherURLs, otherCA := stoppedServers(t, 1)
	in := testkit.Must(Installer{}.MoveBus(AddressOptions{Dir: installed(t).Dir, Bus: urls, BusCA: ca})).Installation
	testkit.Check(t, errors.Join(in.checkFlags(Answers{Bus: urls}), in.checkGivenBusCA(ca)))
	for flag, err := range map[string]error{
		"--bus":      in.checkFlags(Answers{Bus: otherURLs}),
		"--bus-ca":   in.checkGivenBusCA(otherCA),
		"--database": in.checkFlags(Answers{Database: someDatabase().Address}),
	} {
		if err == nil || !strings.HasPrefix(err.Error(), flag+" ") {
			t.Errorf("another %s: %v", flag, err)
		}
	}
}

func TestAnInstallationIsIncompleteUntilItsServerIsPrepared(t *testing.T) {
	t.Parallel()
	plan := newInstallation(t).Plan()
	down := errors.New("down")
	plan.BeforeLast = func(context.Context) error { return down }
	for range 2 {
		if _, err := plan.Make(t.Context()); !errors.Is(err, down) {
			t.Fatalf("got %v, want %v", err, down)
		}
	}
}

func TestACoordinatorInvitesAnotherOnlyWithSeparateServers(t *testing.T) {
	t.Parallel()
	in := installed(t)
	var invitation Invitation
	refused := func(want string) {
		t.Helper()
		if err := inviteCoordinator(t.Context(), Installer{}, in.Place, &invitation); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	refused("its own database")
	access := someDatabase()
	testkit.Check(t, in.switchDatabase(t.Context(), access))
	refused("runs the bus")
	urls, ca := stoppedServers(t, 3)
	testkit.Must(Installer{}.MoveBus(AddressOptions{Dir: in.Dir, Bus: urls, BusCA: ca}))
	editFile(t, in.Public("coordinator.toml"), "[nats]", "[nats]\nmax_age = '48h'")
	testkit.Check(t, inviteCoordinator(t.Context(), Installer{}, in.Place, &invitation))
	if got := invitation.Coordinator.Database; got != access {
		t.Errorf("got %v, want %v", got, access)
	}

	second := furtherCoordinator{secrets: *invitation.Coordinator, layout: newInstallation(t)}
	s := testkit.Must(second.settings())
	text := string(testkit.Must(settings.Encode(s)))
	if s.NATS.Replicas != 3 || s.NATS.MaxAge != coordinatorOf(in.Place).NATS.MaxAge || strings.Contains(text, in.Dir) {
		t.Errorf("the second coordinator needs the first one's streams and its own files:\n%s", text)
	}
	editFile(t, in.Public("coordinator.toml"), "log_key", "next_log_key = 'next.pem'\nlog_key")
	refused("changing its key")
}

func TestACoordinatorTakesAnotherLogKeyOnlyWithANewerPolicy(t *testing.T) {
	t.Parallel()
	in := installed(t)
	c := furtherCoordinator{joiner: joiner{Place: in.Place}, layout: in, secrets: coordinatorSecrets{Database: someDatabase(), LogKey: "another"}}
	c.invitation = Invitation{Coordinator: &c.secrets, Policy: testkit.Must(config.LoadPolicy(in.PolicyFile())).Newest().Envelope}
	testkit.Check(t, in.switchDatabase(t.Context(), someDatabase()))
	for _, serial := range []uint64{1, 2} {
		c.trusted = &policy.Version{Policy: policy.Policy{Serial: serial}}
		testkit.Must(rewrite(testkit.Must(c.update(t.Context()))...))
		if taken := contents(t, in.Dir)["private/coordinator/log.pem"] == "another"; taken != (serial == 2) {
			t.Errorf("policy %d: the key was taken: %v", serial, taken)
		}
		if testkit.Must(in.DatabasePasswords()) != c.secrets.Database.Passwords {
			t.Errorf("policy %d: the passwords were not taken", serial)
		}
	}
}

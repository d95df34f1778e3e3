package setup

import (
	"bytes"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/keys/sealed/sealedtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// absentBus returns the URL of a server that is no bus, for which join only warns.
func absentBus(t *testing.T) string {
	t.Helper()
	s := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(s.Close)
	return "ws://" + s.Listener.Addr().String()
}

// invitationTo returns what init has written for a monitor, with a bus of the test.
func invitationTo(t *testing.T, in Installation) Invitation {
	t.Helper()
	i, _, err := readInvitation(in.InvitationFor(monitorName))
	testkit.Check(t, err)
	i.Bus = absentBus(t)
	return i
}

func fileWith(t *testing.T, data []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	testkit.Check(t, os.WriteFile(file, data, 0o600))
	return file
}

func mustJoin(t *testing.T, i Invitation, o JoinOptions) Joined {
	t.Helper()
	o.Invitation = fileWith(t, testkit.Must(i.EncodeFor(o.Role)))
	j, err := quiet(new([]string)).Join(t.Context(), o)
	testkit.Check(t, err)
	return j
}

func TestAnInvitationServesOnlyItsRole(t *testing.T) {
	t.Parallel()
	i := invitationTo(t, installed(t))
	dir := filepath.Join(t.TempDir(), "new")
	for _, invited := range JoinRoles() {
		file := fileWith(t, testkit.Must(i.EncodeFor(invited)))
		for _, role := range JoinRoles() {
			if i.forRole(role).Role == i.forRole(invited).Role {
				continue
			}
			_, err := quiet(new([]string)).Join(t.Context(), JoinOptions{Invitation: file, Role: role, Name: "x", Dir: dir})
			if err == nil || !strings.Contains(err.Error(), "not a "+role) || osfile.NameExists(dir) {
				t.Fatalf("invited as %s, joined as %s: %v", invited, role, err)
			}
		}
	}
}

func TestAPlaceRefusesEveryRoleOfAnotherInstallation(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	mustJoin(t, invitationTo(t, installed(t)), JoinOptions{Role: publisherName, Name: "ci", Dir: dir})
	before := contents(t, dir)
	foreign := invitationTo(t, installed(t))
	for _, role := range JoinRoles() {
		o := JoinOptions{Invitation: fileWith(t, testkit.Must(foreign.EncodeFor(role))), Role: role, Name: "ci", Dir: dir}
		_, err := quiet(new([]string)).Join(t.Context(), o)
		want := "does not belong to the installation"
		if role == "witness" {
			want = "contains another installation"
		}
		if err == nil || !strings.Contains(err.Error(), want) || !maps.Equal(before, contents(t, dir)) {
			t.Fatalf("%s: %v", role, err)
		}
	}
}

func TestAnEncryptedInvitationOpensOnlyWithItsIdentity(t *testing.T) {
	t.Parallel()
	h := sealedtest.NewHolders(t, 1, "right", "wrong")
	key := func(name string) *sealed.PrivateKey {
		return testkit.Must(sealed.ReadPrivateKey(filepath.Join(h.Dir, name+".key"), nil))
	}
	data := testkit.Must(h.Group.Holders[0].Encrypt(testkit.Must(invitationTo(t, installed(t)).EncodeFor(signerName))))
	file := fileWith(t, data)
	if i, _, err := openInvitation(file, key("right")); err != nil || i.Role != signerName {
		t.Errorf("role %q, %v", i.Role, err)
	}
	for want, o := range map[string]JoinOptions{
		"is encrypted": {Invitation: file},
		"another key":  {Invitation: file, Identity: key("wrong")},
		"damaged":      {Invitation: fileWith(t, data[:len(data)/2]), Identity: key("right")},
	} {
		o.Role = signerName
		o.Dir = filepath.Join(t.TempDir(), "new")
		if _, err := quiet(new([]string)).Join(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) || osfile.NameExists(o.Dir) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheInvitationOfOperatorsHasOnlyMembersThatReleasedProgramsKnow(t *testing.T) {
	t.Parallel()
	var members map[string]any
	testkit.Check(t, json.Unmarshal(testkit.Must(os.ReadFile(installed(t).InvitationFile())), &members))
	if got := slices.Sorted(maps.Keys(members)); !slices.Equal(got, []string{"bus", "policy", "schema"}) {
		t.Errorf("it has %q", got)
	}
}

func TestRolesShareAPlaceAndMoveTogether(t *testing.T) {
	t.Parallel()
	i := invitationTo(t, installed(t))
	place := Place{Dir: t.TempDir()}
	g := joiner{Place: place, invitation: i, options: JoinOptions{Role: rebuilderName}}
	rebuilder := Operator{Place: place, Name: "gamma", Admin: true, Bus: i.Bus}.buildPlan()
	rebuilder.request = nil
	testkit.Must(g.plan(rebuilder).Make(t.Context()))
	mustJoin(t, i, JoinOptions{Role: publisherName, Name: "gamma", Dir: place.Dir})
	monitor := JoinOptions{Role: monitorName, Dir: place.Dir}
	mustJoin(t, i, monitor)
	if again := mustJoin(t, i, monitor); len(again.Changed)+len(again.Outcome.Missing) > 0 {
		t.Errorf("the second call changed %q", again.Changed)
	}
	if list, err := ReadProcesses(place.Dir); err != nil || len(list) != 2 {
		t.Errorf("processes %v, %v", list, err)
	}
	i.Bus = absentBus(t)
	mustJoin(t, i, monitor)
	for _, file := range []string{"rebuilder.toml", commandSettings, publisherSettings, monitorSettings} {
		if got := settingOf(t, place, file, "nats.url"); got != i.Bus {
			t.Errorf("%s has the bus %s", file, got)
		}
	}
}

func TestAnOldInvitationDoesNotMoveTheMachineOfInit(t *testing.T) {
	t.Parallel()
	in := installed(t)
	before := contents(t, in.Dir)
	file := fileWith(t, testkit.Must(invitationTo(t, in).EncodeFor(monitorName)))
	_, err := quiet(new([]string)).Join(t.Context(), JoinOptions{Invitation: file, Role: monitorName, Dir: in.Dir})
	if err == nil || !maps.Equal(before, contents(t, in.Dir)) {
		t.Errorf("got %v", err)
	}
}

func TestAMonitorKeepsWhatALaterCallDoesNotName(t *testing.T) {
	t.Parallel()
	i := invitationTo(t, installed(t))
	i.Dashboard = "http://one.example"
	o := JoinOptions{Role: monitorName, Dir: t.TempDir()}
	mustJoin(t, i, o)
	o.Monitor = MonitorOptions{Dashboards: []string{"http://two.example"}, HSMCounts: []string{"http://signer.example"}, Webhook: fileWith(t, []byte("https://chat.example/secret"))}
	mustJoin(t, i, o)
	o.Monitor = MonitorOptions{}
	i.Dashboard = "http://new.example"
	j := mustJoin(t, i, o)
	for name, want := range map[string]string{
		"logs.url": "http://new.example,http://two.example,http://one.example", "logs.name": "log.example.org", "hsm_count": "http://signer.example",
	} {
		if got := settingOf(t, j.Place, monitorSettings, name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if hook, err := config.ReadSecretFile(settingOf(t, j.Place, monitorSettings, "webhook")); string(hook) != "https://chat.example/secret" {
		t.Errorf("webhook %q, %v", hook, err)
	}
}

func TestBadURLsOfAMonitorAreRefusedAndNotRepeated(t *testing.T) {
	t.Parallel()
	file := fileWith(t, testkit.Must(invitationTo(t, installed(t)).EncodeFor(monitorName)))
	dir := filepath.Join(t.TempDir(), "new")
	for _, m := range []MonitorOptions{
		{Dashboards: []string{"https://user:hush@log.example"}},
		{HSMCounts: []string{"."}},
		{Webhook: "https://chat.example/hush"},
		{Webhook: fileWith(t, []byte("hush"))},
	} {
		_, err := quiet(new([]string)).Join(t.Context(), JoinOptions{Invitation: file, Role: monitorName, Dir: dir, Monitor: m})
		if err == nil || strings.Contains(err.Error(), "hush") || osfile.NameExists(dir) {
			t.Errorf("%+v: %v", m, err)
		}
	}
}

func TestAPublisherTrustsANewerPolicyOnlyIfItsAdminsSignedIt(t *testing.T) {
	t.Parallel()
	in := installed(t)
	i := invitationTo(t, in)
	o := JoinOptions{Role: publisherName, Name: "ci", Dir: t.TempDir()}
	j := mustJoin(t, i, o)
	for n, by := range []Installation{installed(t), in} {
		// Both name the key of our log.
		i.Policy = testkit.Must(config.LoadPolicy(nextLog(t, by, j.Trusted.Log.Key))).Newest().Envelope
		mustJoin(t, i, o)
		if got := testkit.Must(config.LoadPolicy(j.Public(policyFile))).Newest().Serial; got != uint64(n+1) {
			t.Errorf("policy %d is trusted, want %d", got, n+1)
		}
	}
}

func FuzzAnInvitationIsReadBackOrRefused(f *testing.F) {
	i := Invitation{Bus: "tls://bus.example:4222", Policy: evidencetest.New(f, evidencetest.Options{}).Envelope}
	f.Add(testkit.Must(i.EncodeFor(rebuilderName)))
	f.Add(testkit.Must(i.EncodeFor(monitorName)))
	f.Fuzz(func(t *testing.T, data []byte) {
		if i, _, err := parseInvitation(data); err == nil {
			if again, err := i.encode(); err != nil || !bytes.Equal(bytes.TrimSpace(again), bytes.TrimSpace(data)) {
				t.Errorf("encoded as %s, %v", again, err)
			}
		}
	})
}

package setup

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARebuilderFollowsOnlyItsOwnInstallationToANewAddress(t *testing.T) {
	t.Parallel()
	in, foreign := installed(t), installed(t)
	op := Operator{Place: Place{Dir: filepath.Join(t.TempDir(), "gamma")}, Tools: in.Tools, Name: "gamma", Admin: true}
	follow := func(from Installation) (changed []string, err error) {
		g := joiner{Place: op.Place, options: JoinOptions{Invitation: from.InvitationFile(), Role: rebuilderName, Name: op.Name}}
		if err := g.loadInvitation(roles()[rebuilderName]); err != nil {
			return nil, err
		}
		op.Bus = g.invitation.Bus
		_, err = g.plan(op.buildPlan()).Make(t.Context())
		testkit.Check(t, err)
		files, err := g.busChangeFiles(op.rebuilderFile())
		testkit.Check(t, err)
		return rewrite(files...)
	}
	if changed, err := follow(in); changed != nil || err != nil {
		t.Errorf("the first invitation: %q, %v", changed, err)
	}
	moveTo(t, in, "192.0.2.1")
	moveTo(t, foreign, "192.0.2.2")
	if changed, err := follow(foreign); changed != nil || err == nil {
		t.Errorf("a foreign invitation: %q, %v", changed, err)
	}
	_, err := follow(in)
	testkit.Check(t, err)
	for _, file := range []string{"rebuilder.toml", "config.toml"} {
		ca, err := os.ReadFile(settingOf(t, op.Place, file, "nats.ca"))
		if url := settingOf(t, op.Place, file, "nats.url"); url != "tls://192.0.2.1:4222" || !isBusKeyFor(ca, "192.0.2.1") {
			t.Errorf("%s has %s and the certificate %q, %v", file, url, ca, err)
		}
	}
	if got := SettingsOfKey(op.AdminKey()); KeyOfSettings(got) != op.AdminKey() {
		t.Errorf("the settings of the admin's key are %q", got)
	}
}

// nextLog writes a signed policy that continues an installation's log under another name.
func nextLog(t *testing.T, in Installation, key attest.VerifierKey) string {
	t.Helper()
	current, err := config.LoadPolicy(in.PolicyFile())
	testkit.Check(t, err)
	p := policyedit.Proposal{
		Note:    t.Logf,
		Current: current.Newest(), Keys: []string{in.AdminKey()}, Out: filepath.Join(t.TempDir(), "next.json"), Review: func(_, _ policy.Policy) {},
	}
	r, err := p.Edit(t.Context(), func(next *policy.Policy) error {
		next.Log.Key, next.Log.Origin = key, key.Name()
		return nil
	})
	testkit.Check(t, err)
	return r.File
}

func TestAWitnessLearnsTheNextLogOnlyFromItsOwnAdmins(t *testing.T) {
	t.Parallel()
	in, dir := installed(t), filepath.Join(t.TempDir(), "witness")
	installer := quiet(new([]string))
	j, err := installer.Join(t.Context(), JoinOptions{Invitation: in.InvitationFile(), Dir: dir, Role: witnessName, Name: "w.example.net", URL: "https://w.example.net/"})
	testkit.Check(t, err)
	if r := j.Request; !r.Witness() || r.Operator != "example" || r.URL != "https://w.example.net" {
		t.Errorf("the request is %s", j.Line)
	}
	// A witness that has lost its state gets no new one.
	testkit.Check(t, os.RemoveAll(j.state(witnessName)))
	testkit.Check(t, os.Remove(j.Public(ProcessesFile)))
	before := contents(t, dir)
	key := evidencetest.Ed25519Key(t, "log", "next.example.org").VerifierKey
	foreign := installed(t)
	for _, file := range []string{nextLog(t, foreign, key), foreign.InvitationFile(), in.AdminKey()} {
		if _, err := installer.Join(t.Context(), JoinOptions{Invitation: file, Dir: dir}); err == nil || !maps.Equal(before, contents(t, dir)) {
			t.Errorf("%s: %v", file, err)
		}
	}
	first := j.Trusted.Log.Key.String()
	for _, file := range []string{nextLog(t, in, key), in.InvitationFile()} {
		j, err = installer.Join(t.Context(), JoinOptions{Invitation: file, Dir: dir})
		testkit.Check(t, err)
		if settings := contents(t, dir)[witnessSettings]; j.Trusted.Serial != 2 || !strings.Contains(settings, "['"+first+"', '"+key.String()+"']") {
			t.Errorf("after %s: policy %d and the settings\n%s", file, j.Trusted.Serial, settings)
		}
	}
	if osfile.NameExists(j.state(witnessName)) {
		t.Error("the state was created again")
	}
}

func TestAForeignInvitationLeavesTheRequestOfAWitness(t *testing.T) {
	t.Parallel()
	o := JoinOptions{Dir: t.TempDir(), Role: witnessName, Name: "w.example.net", URL: "https://w.example.net"}
	mustJoin(t, invitationTo(t, installed(t)), o)
	before := contents(t, o.Dir)
	o.Invitation = installed(t).InvitationFile()
	o.Operator = "other"
	_, err := quiet(new([]string)).Join(t.Context(), o)
	if err == nil || !strings.Contains(err.Error(), "does not belong to the installation") || !maps.Equal(before, contents(t, o.Dir)) {
		t.Errorf("got %v, or a file has changed", err)
	}
}

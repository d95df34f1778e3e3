package setup_test

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func writeAdminKey(t *testing.T, name string) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name+".pem")
	testkit.Check(t, config.WriteKey(file, evidencetest.Ed25519("admin "+name)))
	return []string{file}
}

// proposeAsFirstAdmin writes a policy with one of two signatures. It begins a new log unless origin is empty.
func proposeAsFirstAdmin(t *testing.T, origin string) policyedit.Proposal {
	t.Helper()
	p := policyedit.Proposal{
		Current: evidencetest.New(t, evidencetest.Options{}).Version, Keys: writeAdminKey(t, "admin-1"), Out: filepath.Join(t.TempDir(), "next.json"),
		Review: func(_, _ policy.Policy) {}, Note: t.Logf, SignedAlready: func(string) {},
		Submit: func(context.Context, string) error { return nil },
	}
	_, err := p.Edit(t.Context(), func(next *policy.Policy) error {
		if origin != "" {
			next.Log.Origin = origin
			next.Log.Key = evidencetest.Ed25519Key(t, "next log", origin).VerifierKey
		}
		return nil
	})
	testkit.Check(t, err)
	return p
}

func TestOnlyAnOrdinaryPolicyIsSubmittedAndTheOthersGetTheirOwnNextStep(t *testing.T) {
	t.Parallel()
	const nextLog, restoredLog = "next.example.org", "00000000000002.log.example.org" // A restore puts the serial into the name.
	for name, c := range map[string]struct {
		origin, admin string
		isOnline      bool
		state         policyedit.State
		next          setup.CountersignStep
	}{
		"an ordinary change":              {"", "admin-2", true, policyedit.Submitted, setup.AsUsual},
		"an ordinary change, offline":     {"", "admin-2", false, policyedit.Signed, setup.AsUsual},
		"a new log":                       {nextLog, "admin-2", true, policyedit.Signed, setup.SwitchLog},
		"a new log, offline":              {nextLog, "admin-2", false, policyedit.Signed, setup.AsUsual},
		"a new log that lacks signatures": {nextLog, "admin-1", true, policyedit.PartlySigned, setup.AsUsual},
		"a restore":                       {restoredLog, "admin-2", false, policyedit.Signed, setup.FinishRestore},
		"a restore that lacks signatures": {restoredLog, "admin-1", false, policyedit.PartlySigned, setup.AsUsual},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := proposeAsFirstAdmin(t, c.origin)
			p.Keys = writeAdminKey(t, c.admin)
			r, err := setup.CountersignPolicy(t.Context(), p.Out, p, c.isOnline)
			testkit.Check(t, err)
			if r.State != c.state {
				t.Errorf("the policy is %s, want %s", r.State, c.state)
			}
			if r.Next != c.next {
				t.Errorf("the next step is %d, want %d", r.Next, c.next)
			}
		})
	}
}

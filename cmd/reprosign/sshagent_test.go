package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
)

func TestAnOpenSSHPublicKeySelectsTheKeyInTheAgent(t *testing.T) {
	t.Parallel()
	w, agent := newFixture(t), sshagenttest.New(t)
	agent.Add(evidencetest.Ed25519("admin admin-1"))
	testscript.Run(t, testscript.Params{
		Dir:  "testdata/sshagent",
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"status": wantStatus},
		Setup: func(env *testscript.Env) error {
			env.Setenv(sshagent.SocketVariable, agent.Socket)
			invitation, err := setup.Invitation{Policy: w.Envelope, Bus: "nats://" + refusingAddress(t)}.EncodeFor("rebuilder")
			if err != nil {
				return err
			}
			policy, err := w.Envelope.Encode()
			if err != nil {
				return err
			}
			for name, data := range map[string][]byte{
				"invitation.json": invitation, "policy.json": policy,
				"held.pub":  sshagenttest.PublicKey(t, evidencetest.Ed25519("admin admin-1")),
				"other.pub": sshagenttest.PublicKey(t, evidencetest.Ed25519("admin admin-2")),
			} {
				if err := os.WriteFile(filepath.Join(env.WorkDir, name), data, 0o644); err != nil {
					return err
				}
			}
			return nil
		},
	})
}

//go:build e2e

package cycle_test

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestE2EOnceWaitsALimitedTimeForAKeyInSSHAgent(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	private, agent := evidencetest.Ed25519("rebuilder "+s.name), sshagenttest.New(t)
	held, err := sshagent.Select(sshagenttest.PublicKey(t, private), agent.Socket)
	testkit.Check(t, err)
	key, err := attest.NewSigningKey(s.name, held)
	testkit.Check(t, err)
	s.backend.onBuild = func(backend.Job, io.Writer) error {
		agent.Stop()
		return nil
	}
	s.open(t, "1.0")

	// The connection keeps the usual patience, so that only the wait for the key is short.
	impatient, run := s.prepare(t, func(r *onceRun) { r.key, r.timeout = key, time.Millisecond })
	impatient.RepeatUntil(time.Now().Add(testkit.Patience))
	run()
	impatient.want(t, rebuilder.Summary{Failed: 1}, "fix: keep the key available in ssh-agent")
	s.wantStatements(t, 0)

	s.run(t, func(r *onceRun) {
		r.key = key
		r.log = slog.New(slog.NewTextHandler(lineWriter(func(line string) {
			if strings.Contains(line, "waiting for ssh-agent") {
				agent.Start("")
				agent.Add(private)
			}
		}), nil))
	}).want(t, rebuilder.Summary{Answered: 1}, "built in this run")
	s.wantStatements(t, 1)
	if builds := s.backend.builds.Load(); builds != 2 {
		t.Errorf("%d builds, expected one in each run", builds)
	}
}

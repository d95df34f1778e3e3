//go:build long

package runbook_test

import "testing"

func TestLongAStoppedServerIsStarted(t *testing.T) {
	t.Parallel()
	s := newSite(t, options{})
	s.server.Interrupt(t)

	failed := s.server.try(t, "reprosign list --nats-patience 0s").want(t, 5, "the installation is not running")
	s.server.Start(t, failed.command(t, "reprosign run"))
	s.server.Ready(t)

	s.release(t, "hello", "1.0")
	s.wantOffered(t, "hello", "1.0")
}

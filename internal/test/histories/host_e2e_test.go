//go:build e2e

package histories_test

import "testing"

func TestE2ERollbackAdvisesOneCommandThatTakesALostReleaseOutOfBothIndexes(t *testing.T) {
	t.Parallel()
	p := &player{host: newHost(newVendor(t), branch), oracle: &hostOracle{}}
	playInProcess(p, "job app=1\n back-up\n job app=2")
	p.restore()
	rollback := p.newRollback(parseStep("rollback app"))
	hints := advisedCommand.FindAllStringSubmatch(p.advance(rollback, step{}).output, -1)
	if len(hints) != 2 {
		t.Fatalf("the rollback has advised %d commands, want 2", len(hints))
	}
	p.advance(p.parseAdvice(hints[1][1], rollback.intent), step{})
	playInProcess(p, "want app=1")
}

func TestE2ETheHostServesWhatWasAnnouncedInMoreRandomHistories(t *testing.T) {
	t.Parallel()
	playOnHosts(t, randomHostHistories(3, 5), playInProcess)
}

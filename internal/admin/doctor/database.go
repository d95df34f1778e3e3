package doctor

import (
	"slices"

	"github.com/reprosign/reprosign/internal/admin/backup"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/service/health"
)

// explainDatabase checks whether the last start of the private database, the PostgreSQL
// that the coordinator runs itself, failed. If so, it replaces the findings that merely
// follow from that failure with one finding about the cause. Otherwise it returns findings
// unchanged.
func (in installation) explainDatabase(findings []health.Finding) []health.Finding {
	p, here := in.find(coordinator)
	// There is no private database without a local coordinator that has a state directory,
	// or if a DSN names another server.
	if !here || p.coordinator.State == "" || p.coordinator.Database.DSN != "" {
		return findings
	}
	dir := setup.Data{Coordinator: p.coordinator.State}.Database()
	startFailure := postgres.StartFailure(dir)
	if startFailure == "" {
		return findings
	}
	f := health.PrivateDatabaseDown(startFailure)
	f.Text = "the coordinator's private database does not start"
	f.Advice = backup.DamagedDatabaseAdvice(in.Place, p.coordinator.State) +
		"; if PostgreSQL names another cause, such as too little memory, fix that, and a running installation recovers by itself"
	// Prefer the advice for a specific cause. A full disk takes precedence.
	if advice := postgres.OwnerAdvice(dir); advice != "" {
		f.Advice = advice
	}
	if disk := health.OfDisk(health.DatabaseDisk, dir); disk.Level == health.Stopped {
		f.Advice = disk.Advice
	}
	return append(slices.DeleteFunc(findings, followsFromDatabase), f)
}

// followsFromDatabase reports whether f is an expected consequence of a coordinator without
// a database.
func followsFromDatabase(f health.Finding) bool {
	if !f.Level.AtLeast(health.Problem) {
		return false
	}
	if f.Topic == health.Process { // Keep the nameless finding, which says that no process runs at all.
		return f.Name != ""
	}
	return slices.Contains([]health.Topic{health.Database, health.Coordinator, health.Log, health.Releases}, f.Topic)
}

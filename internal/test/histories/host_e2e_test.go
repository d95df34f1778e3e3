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
	playOnHosts(t, randomHostHistories(1, 5), playInProcess)
}

func TestE2ETheHostServesWhatWasAnnouncedInRareHistories(t *testing.T) {
	t.Parallel()
	playOnHosts(t, map[string]hostHistory{
		"a repeated rollback spares a fix that is published meanwhile": {branch, `
			job app=1
			job app=2
			rollback app_1_amd64
			rollback app_1_amd64 --held=verdict
			job app=3
			resume
			want app=3
		`},
		"a thief blocks no job for good after a restore of the server": {branch, `
			job app=1
			back-up
			job app=2
			restore-server
			thief app=4rc --index=rpm
			job app=3
			want app=3
		`},
		"a rollback of debs delivers the rpm of a dead job too": {branch, `
			job app=1
			job script=1
			job script=2
			job app=2 --dies=upload
			rollback script
			want app=2
			want script=1
		`},
		"a job starts again if a served release is withdrawn while it runs": {branch, `
			job app=1
			job app=2
			job script=1 --held=signature:1
			rollback app --dies=signature:1
			resume
			want app=1
			want script=1
		`},
		"a rollback announces that another project's withdrawn release leaves": {branch, `
			job app=1
			job app=2
			job tool=1
			thief-withdraw tool=1
			rollback app
		`},
		"a rollback takes back a release whose index a restore has lost": {branch, `
			job app=1
			job app=2
			back-up
			job app=3
			restore-server
			rollback app=3
			want app=2
		`},
		"a slow upload to a bucket repairs what it has overwritten": {bucket, `
			job app=1
			job app=2 --held=upload
			job tool=1
			resume
			want app=2
			want tool=1
		`},
		"the first job dies before a thief signs": {branch, `
			job app=1 --dies=upload
			thief app=3rc
			job app=2
			want app=2
		`},
		"doctor delivers a rollback whose push was refused": {branch, `
			job app=1
			job app=2
			rollback app --refused=upload
			doctor
			want app=1
		`},
		"doctor leads to the fix that a restore has lost": {branch, `
			job app=1
			job app=2
			back-up
			rollback app
			job app=3
			restore-server --idle
			doctor
			want app=3
		`},
		"another product's job leads to a rollback that a restore has lost": {branch, `
			job app=1
			job app=2
			back-up
			job app=3
			rollback app_1_amd64
			restore-server --idle
			job tool=1
			want app=1
			want tool=1
		`},
		"a repeated rollback takes nothing more back after a restore has lost it with its release": {branch, `
			job app=1
			job app=2
			back-up
			job app=3
			job app=4
			rollback app
			restore-server --idle
			doctor
			repeat-rollback
			want app=3
			rollback app
			want app=2
		`},
		"a rollback leads to another product's release that a restore has lost": {branch, `
			job app=1
			job app=2
			back-up
			job tool=1
			restore-server --idle
			rollback app=2
			want app=1
			want tool=1
		`},
		"a rollback goes back across new keys and a partner": {branch, `
			job app=1
			new-key --of=packages
			new-key --of=apt
			partner
			job app=2
			rollback app
			want app=1
		`},
	}, playInProcess)
}

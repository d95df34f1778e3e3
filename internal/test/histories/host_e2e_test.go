//go:build e2e

package histories_test

import "testing"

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
	}, playInProcess)
}

func TestE2ETheHostServesWhatWasAnnouncedInMoreRandomHistories(t *testing.T) {
	t.Parallel()
	playOnHosts(t, randomHostHistories(5, 5), playInProcess)
}

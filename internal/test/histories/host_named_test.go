package histories_test

// namedHostHistories are cases that every run plays.
var namedHostHistories = map[string]hostHistory{
	"a thief changes nothing for clients": {branch, `
		job app=1
		thief --label --index=apt
		thief --empty
		job script=1
		want app=1
		thief app=3rc
		job app=2
		want app=2
	`},
	"an older major version stays and gets its fix": {branch, `
		job app=1 --keep=2
		job app=4
		job app=5
		job app=2
		job app=1
		want app=5
	`},
	"a rollback keeps the fix of a dead job": {branch, `
		job app=1
		job app=2
		job app=3 --dies=upload
		rollback app --twice
		job app=3
		want app=3
	`},
	"a rollback by file takes apt and dnf to the same release": {branch, `
		job app=1
		job app=2
		job app=3
		rollback app_1_amd64 --twice
		want app=1
	`},
	"a rollback that dies does not split apt and dnf": {branch, `
		job app=1
		job app=2
		rollback app --dies=withdrawal:3
		job script=1
		want app=1
	`},
	"a refused file and a dead job block no other release": {branch, `
		job app=1
		refuse app_2_amd64 --rpm
		job app=2
		job app=3 --dies=signature:2
		job script=1
		want app=3
	`},
	"two projects publish to a branch at once": {branch, `
		job app=1 --held=signature:2
		job tool=1 --held=upload
		resume
		resume
		want app=1
		want tool=1
	`},
	"the next job heals a bucket": {bucket, `
		job app=1
		job app=2 --dies=upload:5
		job script=1
		want app=2
		job app=3 --dies=upload:6
		job script=2
		want app=3
	`},
}

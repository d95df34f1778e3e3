package histories_test

var (
	usual  = settings{format: apt, keepExempted: true}
	tagged = settings{format: apt, keepExempted: true, fromGit: true}
	rpms   = settings{format: dnf, keepExempted: true}
)

// namedHistories are cases that every run plays. The oracle knows which of their steps must be refused.
var namedHistories = map[string]history{
	"an exempt file takes no other package back": {usual, `
		submit app_1_amd64
		publish stable app_1_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		exempt blob_1_amd64
		sign stable blob_1_amd64,as=app_0_amd64 app_2_amd64,in=contrib
		sign stable app_1_amd64 app_2_amd64,in=contrib
	`},
	"a release candidate returns": {tagged, `
		submit app_1_amd64
		publish stable app_1_amd64
		submit app_2rc_amd64
		publish stable app_2rc_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		rollback stable app --twice
	`},
	"a release candidate that is still listed stays": {tagged, `
		submit app_1_amd64
		publish stable app_1_amd64 --keep=5
		submit app_2rc_amd64
		publish stable app_2rc_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		rollback stable app --twice
	`},
	"a leftover package is not the current version": {usual, `
		submit app_1_amd64 app-doc_1_all
		publish stable app_1_amd64 app-doc_1_all
		submit app_2_amd64
		publish stable app_2_amd64
		submit app_3_amd64
		publish stable app_3_amd64
		withdraw app_3_amd64
		publish stable --restore
		rollback stable app=3
	`},
	"each architecture gets its own earlier version": {usual, `
		submit app_1_amd64 app_1_arm64
		publish stable app_1_amd64 app_1_arm64
		submit app_2_amd64
		publish stable app_2_amd64
		submit app_3_amd64 app_3_arm64
		publish stable app_3_amd64 app_3_arm64
		rollback stable app --countersign
	`},
	"a renamed library goes back only once": {usual, `
		submit app-liba_1_amd64
		publish stable app-liba_1_amd64
		submit app-liba_2_amd64
		publish stable app-liba_2_amd64
		submit app-libb_3_amd64
		publish stable app-libb_3_amd64
		rollback stable app --twice
	`},
	"an architecture that has ended blocks no rollback": {tagged, `
		submit app_1_amd64 app_1_arm64
		publish stable app_1_amd64 app_1_arm64
		submit app_2_amd64
		publish stable app_2_amd64
		submit app_3_amd64
		publish stable app_3_amd64
		rollback stable app
	`},
	"an old file for all architectures blocks no rollback": {usual, `
		submit app_1_all
		publish stable app_1_all --keep=2
		submit app_2_amd64
		publish stable app_2_amd64
		submit app_3_amd64
		publish stable app_3_amd64
		submit app_4_amd64
		publish stable app_4_amd64
		rollback stable app
	`},
	"a rollback replaces no rebuild in another suite": {usual, `
		publish testing blob_1_amd64
		publish testing blob_2_amd64
		rollback testing blob
		publish stable blob_1_amd64
	`},
	"a rollback replaces no rebuild under a stricter rule": {usual, `
		publish testing app_1_amd64
		submit app_2_amd64
		publish testing app_2_amd64
		require-rebuilds testing
		rollback testing app
		exempt app_1_amd64
		rollback testing app
	`},
	"a rollback permits no other relations": {usual, `
		submit app_1_amd64
		publish stable app_1_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		rollback stable app
		sign stable app_1_amd64,conflicts=firewall
	`},
	"a rollback cannot undo a later release": {usual, `
		submit app_1_amd64
		publish stable app_1_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		rollback stable app
		submit app_3_amd64
		publish stable app_3_amd64
		publish stable app_1_amd64 --remove=app_3_amd64
		publish stable --remove=app_3_amd64
		publish stable app_1_amd64
	`},
	"a rollback hides no theft": {usual, `
		submit app_1_amd64
		publish stable app_1_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		rollback stable app
		declare-theft
		publish stable
	`},
	"a lift outlives its admin": {usual, `
		submit app_1_amd64
		publish stable app_1_amd64
		withdraw app_1_amd64
		publish stable
		lift app_1_amd64
		replace-admin
		publish stable
	`},
	"a rollback works after restores and with new keys": {usual, `
		submit app_1_amd64
		publish stable app_1_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		back-up
		restore-server
		replace-publisher
		publish stable --restore
		rollback stable app --interrupted
	`},
	"a repeated rollback revives no removed package": {usual, `
		submit app_1_amd64 app-doc_1_all
		publish stable app_1_amd64 app-doc_1_all --keep=2
		submit app_2_amd64 app-doc_2_all
		publish stable app_2_amd64 app-doc_2_all
		submit app_3_amd64 app-doc_3_all
		publish stable app_3_amd64 app-doc_3_all
		rollback stable app
		publish stable --remove=app-doc_2_all
		rollback stable app
	`},
	"a removed file for all architectures stays out": {usual, `
		submit app_1_all
		publish stable app_1_all
		submit app_2_amd64
		publish stable app_2_amd64
		publish stable --remove=app_1_all
		rollback stable app
	`},
	"a version that the admins have skipped stays out": {usual, `
		submit app_1_amd64
		publish stable app_1_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		submit app_3_amd64
		publish stable app_3_amd64
		rollback stable app_1_amd64
		rollback stable app
	`},
	"a second rollback finds what the first has not restored": {usual, `
		submit app_1_amd64 app_1_arm64
		publish stable app_1_amd64 app_1_arm64 --keep=2
		submit app_2_amd64 app_2_arm64
		publish stable app_2_amd64 app_2_arm64
		submit app_3_amd64
		publish stable app_3_amd64 --remove=app_1_arm64 --remove=app_2_arm64
		rollback stable app
		submit app_4_amd64
		publish stable app_4_amd64
		rollback stable app=2
	`},
	"an rpm returns with a higher epoch and a lower number": {rpms, `
		submit app_5_amd64
		publish stable app_5_amd64
		submit app_1:1_amd64
		publish stable app_1:1_amd64
		publish stable --remove=app_1:1_amd64
		submit app_1:2_amd64
		publish stable app_1:2_amd64
	`},
	"an rpm cannot return below the epoch that has left": {rpms, `
		submit app_5_amd64
		publish stable app_5_amd64
		submit app_2:1_amd64
		publish stable app_2:1_amd64
		publish stable --remove=app_2:1_amd64
		submit app_6_amd64
		publish stable app_6_amd64
		submit app_1:7_amd64
		publish stable app_1:7_amd64
	`},
	"a rollback goes back across the epoch of an rpm": {settings{format: zypper, keepExempted: true}, `
		submit app_5_amd64
		publish stable app_5_amd64
		submit app_1:1_amd64
		publish stable app_1:1_amd64
		rollback stable app --twice
		submit app_6_amd64
		publish stable app_6_amd64
	`},
	"a rollback of rpms hides no theft": {rpms, `
		submit app_1_amd64
		publish stable app_1_amd64
		submit app_2_amd64
		publish stable app_2_amd64
		rollback stable app
		declare-theft
		publish stable
	`},
}

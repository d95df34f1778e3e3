package histories_test

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// hostHistory is what happens to one repository with an apt and an rpm index, which jobs deliver to a host.
// The script has one step in each line:
//
//	job NAME=VERSION             CI submits a release and publishes it; takes --keep=N and --prune
//	rollback NAME[=VERSION]      or FILE; a bare NAME means the release that clients get; takes --twice
//	repeat-rollback              the admins run the last rollback command again, and follow no hint
//	resume                       the command that was held first goes on
//	refuse FILE                  the host refuses this deb from now on, or with --rpm the rpm
//	thief [NAME=VERSION]         CI's secret publishes in a private copy; takes --remove=FILE, --empty,
//	                             --keep=N, --label and --index=NAME
//	thief-withdraw NAME=VERSION  CI's secret withdraws a release
//	back-up, restore-server      the server goes back to a snapshot, and the admins follow the manual;
//	                             with --idle, they do nothing until a hint tells them to
//	new-key --of=OWNER           the key of apt, rpm, packages, publisher or admin is replaced
//	partner                      another operator joins, and must agree to later releases
//	doctor                       the admins follow the advice of doctor on the host
//	want NAME=VERSION            apt and dnf install this release
//
// job, rollback and resume take --dies=MOMENT or --held=MOMENT. With --refused=MOMENT, the host
// refuses that write and all later ones of the command. In a named history, the command must reach its
// moment, and the thief must get its signatures. Otherwise the history would silently test something else.
type hostHistory struct {
	kind   hostKind
	script string
}

type hostKind string

const (
	bucket hostKind = "bucket"
	branch hostKind = "branch"
)

// The indexes of a repository on a host.
const (
	aptIndex = "apt"
	rpmIndex = "rpm"
)

// debsOnly is the project that has no rpms.
const debsOnly = "script"

func indexesOf(r release) []string {
	if r.source == debsOnly {
		return []string{aptIndex}
	}
	return []string{aptIndex, rpmIndex}
}

// fileOf returns the only package of a release on a host, which is both a deb and an rpm.
func fileOf(r release) file { return file{r.source, r.version, "amd64"} }

// action is a request of a command to the server or the host.
type action string

const (
	download   action = "download"   // any read from a bucket, before the first upload
	verdict    action = "verdict"    // of the signer on an index
	newFiles   action = "packages"   // any write to the host, before the first signature
	withdrawal action = "withdrawal" // of a release or a file
	permission action = "permission" // to go back
	signature  action = "signature"  // of an index
	upload     action = "upload"     // any write to the host, after the first signature
	readBack   action = "read-back"  // any read from a bucket, after the first upload
)

// moment is the time just before an action, and thus also just after the previous action. It is written as
// signature, or as signature:2 for the second signature.
type moment struct {
	action action
	number int
}

// moment returns when the command of s is disturbed. Its action is empty if that never happens.
func (s step) moment() moment {
	name, number, _ := strings.Cut(cmp.Or(s.value("--dies"), s.value("--held"), s.value("--refused")), ":")
	return moment{action(name), testkit.Must(strconv.Atoi(cmp.Or(number, "1")))}
}

func (m moment) String() string { return fmt.Sprintf("%s:%d", m.action, m.number) }

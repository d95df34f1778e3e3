//go:build e2e

package repositories_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// useEntries gives the client an entry for each "DISTRIBUTION COMPONENT".
func (l *repoFixture) useEntries(entries ...string) {
	var list strings.Builder
	for _, entry := range entries {
		fmt.Fprintf(&list, "deb [signed-by=%s] %s %s\n", l.in("certificate.asc"), l.server, entry)
	}
	l.Write(l.t, "client/sources.list", list.String())
}

// signOldRelease signs another tool's index as the vendor did before the key moved to the server.
func (l *repoFixture) signOldRelease() {
	text := l.read("www/dists/stable/Release")
	signature := testkit.Must(openpgp.SignText(l.IndexCertificate, l.IndexDevice.Private, text, openpgp.Options{Created: time.Now().Truncate(time.Second)}))
	l.Write(l.t, "www/dists/stable/InRelease", string(testkit.Must(openpgp.EncodeCleartext(text, signature))))
}

// runReprepro writes a repository with these lines of conf/distributions.
func (l *repoFixture) runReprepro(distribution string, files ...*packageFile) {
	l.Write(l.t, "conf/options", "outdir +b/www\n")
	l.Write(l.t, "conf/distributions", distribution)
	for _, f := range files {
		l.Run(l.t, 0, "reprepro", "includedeb", "stable", f.path)
	}
	l.Run(l.t, 0, "reprepro", "createsymlinks")
	l.signOldRelease()
}

var aptRemark = regexp.MustCompile(`(?m)^[WN]: .*(InRelease|Skipping|Conflicting).*`)

// wantUndisturbed wants apt to update without a remark, to be offered the first file by each of its entries,
// and to install all the files.
func (l *repoFixture) wantUndisturbed(files ...*packageFile) {
	l.t.Helper()
	if remark := aptRemark.FindString(l.Run(l.t, 0, "apt-get", "--quiet=0", "update")); remark != "" {
		l.t.Errorf("apt says: %s", remark)
	}
	entries := strings.Count(string(l.read("client/sources.list")), "\n")
	if offers := l.Run(l.t, 0, "apt-cache", "madison", files[0].name); strings.Count(offers, files[0].version()) != entries {
		l.t.Errorf("not all %d entries offer %v:\n%s", entries, files[0], offers)
	}
	l.wantInstalled(files...)
}

// moveFromReprepro returns the advised command. The client has used the old repository under both of its names.
func (l *repoFixture) moveFromReprepro(next *packageFile, old ...*packageFile) string {
	l.runReprepro("Origin: Example Ltd\nLabel: Tools\nVersion: 12\nSuite: stable\nCodename: bookworm\n"+
		"NotAutomatic: yes\nButAutomaticUpgrades: yes\nArchitectures: amd64\nComponents: tools\n", old...)
	l.useEntries("stable tools", "bookworm tools")
	l.wantInstalled(old...)
	return l.quotedCommand(l.shell(failure.Failed, publishLine(next), "was not created by this program"), "reprosign publish")
}

func TestE2EClientsOfRepreproNoticeNothingOfTheMove(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	first, second, third, other := l.rebuilt("hello", 1), l.rebuilt("hello", 2), l.rebuilt("hello", 3), l.rebuilt("other", 1)
	advised := l.moveFromReprepro(second, first, other)
	for command, loss := range map[string]string{
		advised + " --field Components=main":                                  "component tools get no more updates",
		strings.Replace(advised, "--field Codename=bookworm", "", 1):          "changed its 'Codename'",
		strings.Replace(advised, "--field NotAutomatic=yes", "", 1):           "default priority",
		strings.Replace(advised, "--field Version=12", "", 1):                 "pins that name the old field Version",
		strings.Replace(advised, "www/pool/tools/o/other/"+other.path, "", 1): "no longer install other",
	} {
		l.shell(failure.Failed, command, loss, advised)
	}
	l.wantUndisturbed(first, other)

	if moved := l.shell(failure.OK, advised, "hello: 1.1-1 -> 1.2-1"); strings.Count(moved, " -> ") != 1 {
		t.Errorf("publish announces more than the one change:\n%s", moved)
	}
	l.wantUndisturbed(second, other)
	l.shell(failure.OK, advised, "lists these packages already")
	l.shell(failure.OK, publishLine(third))
	l.wantUndisturbed(third, other)

	l.shell(failure.Usage, "reprosign publish www --field Suite=other", "its Suite or its Codename must be stable")
	l.shell(failure.Failed, "reprosign publish www --field Codename=stable", "Codename bookworm get no more updates")
	l.shell(failure.Failed, "reprosign publish www --field Components=", "component tools get no more updates", "--yes")
	l.shell(failure.OK, "reprosign publish www --field Components= --yes", "component tools get no more updates")
}

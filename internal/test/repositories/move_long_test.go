//go:build long

package repositories_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// followMoveAdvice runs the command that publish advises in another tool's directory.
func (l *repoFixture) followMoveAdvice(next *packageFile, status int, texts ...string) {
	l.t.Helper()
	l.shell(status, l.quotedCommand(l.shell(failure.Failed, publishLine(next)), "reprosign publish"), texts...)
}

func TestLongClientsOfAptlyNoticeNothingOfTheMove(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	first, second, third, fourth := l.rebuilt("hello", 1), l.rebuilt("hello", 2), l.rebuilt("hello", 3), l.rebuilt("hello", 4)
	l.Write(t, ".aptly.conf", fmt.Sprintf(`{"rootDir": %q, "FileSystemPublishEndpoints": {"www": {"rootDir": %q}}}`, l.in("aptly"), l.in("www")))
	l.aptly("create", nil)
	l.aptly("add", []string{first.path, second.path})
	l.shell(0, "aptly publish repo -skip-signing -acquire-by-hash -distribution=stable -component=stable ours filesystem:www:")
	l.signOldRelease()
	l.useEntries("stable stable")
	l.wantInstalled(second)

	l.followMoveAdvice(third, failure.OK)
	l.wantUndisturbed(third)
	l.shell(failure.OK, publishLine(fourth))
	l.wantUndisturbed(fourth)
	l.shell(0, "apt-get --yes --allow-downgrades install hello="+first.version())
}

func TestLongAMovedRepositoryKeepsItsNamesAndItsComponent(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, withOneAdmin)
	first, second, third := l.rebuilt("hello", 1), l.rebuilt("hello", 2), l.rebuilt("hello", 3)
	advised := l.moveFromReprepro(second, first)

	// Each job downloads the store, and afterwards the client reads what the store has.
	l.shell(0, "cp -rL www store")
	job := func(command string) {
		l.shell(failure.OK, fmt.Sprintf("set -e; rm -r www; %s download store www; %s; %[1]s upload www store; rm -r www; cp -a store www", l.hooks+"/object-store", command))
	}
	job(advised)
	l.wantUndisturbed(second)
	job(publishLine(third))
	l.wantUndisturbed(third)
	job("reprosign rollback hello --dir www --key alice.pem")
	l.wantUndisturbed(second)

	l.shell(failure.OK, "rm -r www; reprosign publish www store --restore --yes")
	l.wantUndisturbed(second)
	fourth := l.rebuilt("hello", 4)
	l.shell(failure.OK, "rm -r www; "+publishLine(fourth))
	l.wantUndisturbed(fourth)

	// trust export gives new machines the last of these entries.
	programs := filepath.Dir(testkit.Must(os.Readlink(l.in("reprosign"))))
	for _, entry := range []string{"stable tools", "bookworm tools", "stable main"} {
		m := hostApt.start(t, l.machineSetup(programs, []*packageFile{first}, l.source(l.server)))
		useEntry := "sed -i 's/stable main$/" + entry + "/' etc/apt/sources.list.d/0.list"
		out, err := m.shell(strings.Join([]string{useEntry, m.verifier(l.enable(l.server)...), m.update, m.upgrade}, "\n")).CombinedOutput()
		if err != nil {
			t.Fatalf("upgrading with the check and the entry %s: %v\n%s", entry, err, out)
		}
		harness.Expect(t, string(out), strings.Replace(entry, " ", "/", 1), fourth.version(), "built by at least 2 operators; reproduced")
	}
}

func TestLongARollbackReturnsToAVersionFromBeforeTheComponent(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, withOneAdmin)
	good, bad := l.rebuilt("hello", 1), l.rebuilt("hello", 2)
	l.wantPublished(good)
	l.wantInstalled(good)
	l.shell(failure.OK, publishLine(bad)+" --field Components=apps")
	l.shell(failure.OK, "reprosign rollback hello --dir www --key alice.pem")
	l.useEntries("stable main", "stable apps")
	l.wantUndisturbed(good)
}

func TestLongAMoveNamesWhatItCannotKeep(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	old, next := l.rebuilt("hello", 1), l.rebuilt("hello", 2)
	l.runReprepro("Codename: stable\nArchitectures: amd64\nComponents: main beta\n", old)
	l.shell(failure.Failed, publishLine(next)+" --field Components=main --yes", `components "main beta"`, "let its hook sign")

	l.shell(0, "rm -r db www/*")
	l.Write(t, "data/DEBIAN/control", "Package: data\nVersion: 1\nArchitecture: all\nSection: misc\nPriority: optional\nMaintainer: A <a@example.org>\nDescription: data\n")
	l.Write(t, "data_1.dsc", "Format: 1.0\nSource: data\nVersion: 1\nMaintainer: A <a@example.org>\nFiles:\n d41d8cd98f00b204e9800998ecf8427e 0 data_1.tar.gz\n")
	l.runReprepro("Codename: stable\nArchitectures: amd64 mips source\nComponents: main\nSigned-By: "+strings.Repeat("A", 40)+"\n", old)
	l.shell(0, "set -e; touch data_1.tar.gz; dpkg-deb --build data .; reprepro includedeb stable data_1_all.deb; reprepro -S misc -P optional includedsc stable data_1.dsc")
	l.Write(t, "gnupg/gpg.conf", "disable-dirmngr\n")
	l.shell(0, "set -e; export GNUPGHOME=$PWD/gnupg; trap 'gpgconf --kill gpg-agent' EXIT; gpg --batch --passphrase '' --quick-generate-key old ed25519; "+
		"gpg --clearsign <www/dists/stable/Release >www/dists/stable/InRelease")
	l.followMoveAdvice(next, failure.Failed, "deb-src", "architecture mips", "Signed-By", "signed by another key", "--yes", "let its hook sign")

	l.shell(failure.OK, "rm -r www/dists; "+publishLine(next), "has packages of another tool")
}

func TestLongAMoveKeepsAReleaseFileWithoutCodename(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	first, second, third := l.rebuilt("hello", 1), l.rebuilt("hello", 2), l.rebuilt("hello", 3)
	l.runReprepro("Codename: stable\nArchitectures: amd64\nComponents: main\n", first)
	// apt accepts a Date that is a few seconds ahead, and then ignores any earlier Date.
	l.shell(0, `sed -i "s/^Codename:/Suite:/; s/^Date:.*/Date: $(date -Ru -d '+8 seconds')/" www/dists/stable/Release`)
	l.signOldRelease()
	l.wantInstalled(first)
	l.followMoveAdvice(second, failure.OK)
	l.wantUndisturbed(second)
	l.shell(failure.OK, publishLine(third))
	l.wantUndisturbed(third)
}

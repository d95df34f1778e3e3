//go:build long

package repositories_test

import (
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestLongTheAdviceOfPublishKeepsTheConfigurationFile(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	l.Write(t, "my settings.toml", `key = "`+l.in("publisher.pem")+`"`)
	const unset = "unset REPROSIGN_CONFIG REPROSIGN_KEY; " // Only the file names the key.
	const called = "reprosign --config 'my settings.toml' "
	older, newer := l.rebuilt("hello", 1), l.rebuilt("hello", 2)
	l.shell(failure.OK, "mkdir www && "+unset+called+"publish www && cp -a www outdated")
	l.shell(failure.OK, unset+called+"publish www "+newer.path)
	l.shell(failure.Refused, unset+called+"publish www "+older.path, "`"+called+"rollback "+older.path)

	l.must(os.RemoveAll(l.in("www/dists")))
	l.must(os.Rename(l.in("outdated/dists"), l.in("www/dists")))
	refused := l.shell(failure.Refused, unset+called+"publish www", "up to date from the server: ")
	_, advice, _ := strings.Cut(refused, "up to date from the server: ")
	command, _, _ := strings.Cut(advice, "\n")
	l.shell(failure.OK, unset+command)
	l.wantInstalled(newer)
}

func TestLongPublishSaysWhatBecomesOfAPackageForAllArchitectures(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
	publishNew := func(version, architecture string) string {
		file := "hello_" + version + "_" + architecture + ".deb"
		l.Write(t, "tree/DEBIAN/control", "Package: hello\nVersion: "+version+"\nArchitecture: "+architecture+"\nDescription: greets\n")
		l.Run(t, 0, "dpkg-deb", "--root-owner-group", "--build", "tree", file)
		return "reprosign publish www " + file
	}
	l.shell(failure.OK, publishNew("1", "all"))
	l.shell(failure.OK, publishNew("3", "amd64"), "hello_3_amd64.deb is listed for amd64, and hello_1_all.deb for")
	l.shell(failure.OK, publishNew("2", "all"), "hello_3_amd64.deb is listed for amd64, and hello_2_all.deb for")
	l.shell(failure.Usage, publishNew("1", "arm64"), "does not list hello_1_arm64.deb")

	const removal = " --remove hello_2_all.deb"
	sameVersion := publishNew("2", "arm64")
	l.shell(failure.Usage, sameVersion, "have the same version", removal)
	l.shell(failure.OK, sameVersion+removal)
	wantListed(t, l.in("www/dists/stable/Release"), "hello 2", "hello 3")
}

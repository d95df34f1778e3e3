//go:build e2e

package repositories_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// Each tool goes on after the switch. An index in which the package bait takes the place of victim is
// refused, although both are covered. Without the switch it is signed, and the client obeys it.
func TestE2EAnIndexCannotChangeTheRelationsOfAPackage(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildCommand(t, programs)
	var all sync.WaitGroup
	for _, tool := range repoTools {
		all.Go(func() { t.Run(tool.name, func(t *testing.T) { newRepoFixture(t, tool, programs).changeRelations() }) })
	}
	all.Wait()
}

func (l *repoFixture) changeRelations() {
	l.random = rand.New(rand.NewPCG(1, 1))
	victim, bait := &packageFile{name: "victim"}, &packageFile{name: "bait", fields: "Suggests: a(>=1)|b ,\n c\nProvides: d\n"}
	index, forge, differing := "www/dists/stable/InRelease", l.forgeList, "(conflicts, essential, replaces)"
	if l.tool.format == policy.IndexPacman {
		bait.fields = "optdepend = a>=1:  for b\ngroup = c d\n"
		index, forge, differing = "www/main.db", l.forgeDatabase, "(conflict, replaces)"
	}
	if l.tool.name == "repo-add" {
		index += ".tar.gz"
	}
	publish := func(f *packageFile, verdict string) {
		if f != nil {
			l.pack(f)
			l.rebuild(f)
		}
		l.Run(l.t, 0, append([]string{"env"}, l.tool.command(l, edit{add: f})...)...)
		l.wantOutput(0, verdict, "reprosign", "verify", index)
	}
	publish(victim, "1 of 1 packages reproduced;")
	l.install()
	publish(bait, "2 of 2 packages reproduced;")

	l.nextPolicy(func(x *policy.Index) { x.Relations = true })
	l.relations = true
	publish(nil, "2 of 2 packages reproduced (relations of 2 not compared);")
	l.wantOutput(3, "differ from those in the last signed index", "reprosign", "index", "sign", forge())

	l.rebuild(bait)
	publish(&packageFile{name: "later"}, "3 of 3 packages reproduced (relations of 1 not compared);")
	if page := l.Page(l.t, "/indexes"); !strings.Contains(page, "relations of 1 not compared") {
		l.t.Errorf("the dashboard says\n%s", page)
	}
	forged := forge()
	for _, want := range []string{`"uncompared": 1`, `"uncompared_files": [`} {
		l.wantOutput(3, want, "reprosign", "index", "check", forged, "-o", "json")
	}
	l.wantOutput(3, "differ from those in the package "+differing, "reprosign", "index", "sign", forged)
	if l.upgradeTakesBait() {
		l.t.Fatal("the client installs bait from the signed index")
	}

	l.nextPolicy(func(x *policy.Index) { x.Relations, l.relations = false, false })
	l.Run(l.t, 0, "reprosign", "index", "sign", forged)
	l.must(os.RemoveAll(l.in("www")))
	l.must(os.Rename(l.in("forged"), l.in("www")))
	if !l.upgradeTakesBait() {
		l.t.Fatal("the client ignores the changed relations, so their refusal shows nothing")
	}
}

func (l *repoFixture) wantOutput(status int, want string, command ...string) {
	l.t.Helper()
	if out := l.Run(l.t, status, command...); !strings.Contains(out, want) {
		l.t.Fatalf("%q does not say %q:\n%s", command, want, out)
	}
}

// forgeList writes a changed copy of the repository to the directory forged, and returns its index.
func (l *repoFixture) forgeList() string {
	const dist, name = "/dists/stable/", "main/binary-amd64/Packages"
	l.Run(l.t, 0, "sh", "-ec", "rm -rf forged; mkdir forged; cp -rL www/pool forged")
	list := strings.Replace(string(l.read("www"+dist+name)), "Package: bait\n", "Package: bait\nEssential: yes\nConflicts: victim\nReplaces: victim\n", 1)
	l.Write(l.t, "forged"+dist+name, list)
	l.Write(l.t, "forged"+dist+"Release", fmt.Sprintf("Codename: stable\nDate: %s\nSHA256:\n %v %d %s\n",
		time.Now().Add(5*time.Second).UTC().Format(time.RFC1123), attest.SHA256([]byte(list)), len(list), name))
	return "forged" + dist + "Release"
}

// forgeDatabase is forgeList for pacman.
func (l *repoFixture) forgeDatabase() string {
	l.Run(l.t, 0, "sh", "-ec", `rm -rf forged; mkdir -p forged/entries; cp www/*.zst forged; cd forged/entries
		bsdtar -xf ../../www/main.db
		printf '%s\nvictim\n\n' %CONFLICTS% %REPLACES% >bait-1.0-1/depends
		bsdtar -cf ../main.db *`)
	return "forged/main.db"
}

// upgradeTakesBait reports whether the client would replace victim with bait.
func (l *repoFixture) upgradeTakesBait() bool {
	if l.tool.format == policy.IndexPacman {
		return strings.Contains(l.Run(l.t, 0, "pacman", "--config", "client/pacman.conf", "--noconfirm", "-Syyu", "--print"), "bait")
	}
	l.must(os.RemoveAll(l.in("client/lists")))
	l.must(os.MkdirAll(l.in("client/lists/partial"), 0o700))
	l.Run(l.t, 0, "apt-get", "update")
	plan := l.Run(l.t, 0, "apt-get", "--simulate", "dist-upgrade")
	return strings.Contains(plan, "Inst bait") && strings.Contains(plan, "Remv victim")
}

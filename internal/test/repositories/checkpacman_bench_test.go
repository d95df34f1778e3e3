//go:build bench

package repositories_test

import (
	"archive/tar"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// TestBenchPacmanChecks200Packages is [TestBenchAptChecks200Packages] for pacman.
func TestBenchPacmanChecks200Packages(t *testing.T) {
	h := newHistory(t, policy.IndexPacman)
	var entries []entry
	var names []string
	for i := range 200 {
		names = append(names, fmt.Sprintf("measured%d", i))
		entries = append(entries, truthful(h.packed(names[i], 1)))
	}
	arch := archSizedDatabase(t)
	usage := regexp.MustCompile(`.* s of CPU.*`)
	for _, databases := range []struct{ name, checked, other string }{
		{name: "beside 15,000 packages", other: arch},
		{name: "among 15,000 packages", checked: arch},
	} {
		t.Run(databases.name, func(t *testing.T) {
			c := h.newTrial(t, pacmanOf("/", ""))
			for _, e := range entries {
				c.decide(e.file, evidencetest.Suite, c.Rebuilders...)
			}
			c.filler = databases.checked
			c.list(entries...)
			c.other.filler = databases.other
			c.other.listByHand(truthful(c.libc))
			c.run(c.update)
			c.run(words.Shell("echo", printUsage) + " >/usage.py; sed -i 's|^Exec =|& /usr/bin/python3 /usage.py|' /usr/share/libalpm/hooks/*")
			for range 3 {
				printed := c.run("pacman --noconfirm -S " + words.Shell(names...))
				harness.Expect(t, printed, "200 packages")
				t.Log(usage.FindString(printed))
			}
		})
	}
}

// archSizedDatabase returns the members of a database like Arch Linux's extra, without the end of the archive.
func archSizedDatabase(t *testing.T) string {
	t.Helper()
	var members strings.Builder
	archive := tar.NewWriter(&members)
	for i := range 15_000 {
		name := fmt.Sprintf("filler%d", i)
		var desc []byte
		for _, field := range []string{
			"%FILENAME%\n" + name + "-1-1-x86_64.pkg.tar.zst", "%NAME%\n" + name, "%BASE%\n" + name, "%VERSION%\n1-1",
			"%DESC%\n" + rand.Text() + rand.Text(), "%CSIZE%\n123456", "%ISIZE%\n654321", "%SHA256SUM%\n" + attest.SHA256([]byte(name)).String(),
			"%URL%\nhttps://example.org/" + name, "%LICENSE%\nMIT", "%ARCH%\nx86_64", "%BUILDDATE%\n1700000000", "%PACKAGER%\nA Person <person@example.org>",
			"%DEPENDS%\nglibc\ngcc-libs\nzlib\nopenssl\npython\nbash", "%MAKEDEPENDS%\ngit\ncmake\nninja\npython-build",
		} {
			desc = append(desc, field+"\n\n"...)
		}
		testkit.Check(t, archive.WriteHeader(&tar.Header{Name: name + "-1-1/", Mode: 0o755}),
			archive.WriteHeader(&tar.Header{Name: name + "-1-1/desc", Mode: 0o644, Size: int64(len(desc))}))
		testkit.Must(archive.Write(desc))
	}
	testkit.Check(t, archive.Flush())
	return members.String()
}

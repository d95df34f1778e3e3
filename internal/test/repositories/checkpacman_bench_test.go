//go:build bench

package repositories_test

import (
	"archive/tar"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// TestBenchPacmanChecks200Packages is [TestBenchAptChecks200Packages] for pacman. Its update runs no
// hook, so the installation includes the check of the new database.
func TestBenchPacmanChecks200Packages(t *testing.T) {
	m := &measurement{
		history: newHistory(t, policy.IndexPacman),
		manager: pacmanOf("/", ""),
		install: pacmanCommands.install,
		remove:  "pacman --noconfirm -R",
		forget:  "rm -f /var/cache/pacman/pkg/* /var/lib/pacman/sync/* /var/lib/reprosign-verify/*/evidence/*",
		wrap:    "sed -i 's|^Exec =|& /usr/bin/python3 /" + usageProgram + "|' /usr/share/libalpm/hooks/*",
		unwrap:  "sed -i 's| /usr/bin/python3 [^ ]*||' /usr/share/libalpm/hooks/*",

		hidesCPU: true,
	}
	m.packPackages()
	arch := archSizedDatabase(t)
	for _, f := range []fillers{
		{name: "alone"},
		{name: "beside 15,000 packages", other: arch},
		{name: "among 15,000 packages", checked: arch},
	} {
		t.Run(f.name, func(t *testing.T) { m.compare(t, f) })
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

//go:build long

package guides_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

const packagesForTwoArchitectures = `for arch in aarch64 x86_64; do
	printf 'pkgname = app\npkgbase = app\npkgver = 1-1\narch = %s\n' $arch >.PKGINFO
	tar -czf app-1-1-$arch.pkg.tar.gz .PKGINFO
done`

func TestLongTheAdvisedCommandsGiveASecondArchitectureItsDatabase(t *testing.T) {
	t.Parallel()
	const dir = "/srv/one"
	m := harness.NewGuide(t, "one").Machines["one"]
	m.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository pacman --rule report --dir "+dir)
	m.Start(t, "reprosign run "+dir)
	m.In(t, dir, packagesForTwoArchitectures)
	m.In(t, dir, "reprosign publish aarch64 app-1-1-aarch64.pkg.tar.gz")
	advisedCommands := func(want int) string {
		t.Helper()
		refusal := m.In(t, dir, "refused reprosign publish aarch64 app-*.pkg.tar.gz")
		commands := regexp.MustCompile("`reprosign [^`]+`").FindAllString(refusal, -1)
		if len(commands) != want {
			t.Fatalf("%d commands are advised, want %d:\n%s", len(commands), want, refusal)
		}
		return strings.NewReplacer("`", "", "KEY", dir+"/private/admin/example.pem", "OTHER_DIR", "x86_64").Replace(strings.Join(commands, "\n"))
	}
	harness.Expect(t, m.In(t, dir, advisedCommands(2)), "app: nothing -> 1-1 (x86_64)")
	m.In(t, dir, advisedCommands(1)) // The index exists now.

	// One entry in pacman.conf serves both kinds of machines.
	offered := m.In(t, dir, `printf '[%s]\nSigLevel = Never\nServer = file://%s/$arch\n' "$(basename aarch64/*.db .db)" "$PWD" >pacman.conf
for arch in aarch64 x86_64; do
	mkdir db-$arch
	pacman --config pacman.conf --dbpath db-$arch --logfile log --arch $arch -Syp app
done`)
	harness.Expect(t, offered, "/aarch64/app-1-1-aarch64.pkg", "/x86_64/app-1-1-x86_64.pkg")
}

package histories_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pacman is the format of pacman repositories, whose database serves only one architecture.
var pacman = &format{
	name:       policy.IndexPacman,
	kind:       packaging.Pacman,
	machines:   []string{"amd64"},
	builds:     [][]string{{"amd64"}, {allArchitectures}},
	spell:      pacmanVersion,
	fileName:   pacmanName,
	pack:       packPacman,
	indexPath:  func(index string) string { return index + ".db" },
	writeIndex: writeDatabase,
}

var (
	pacmanArchitectures = map[string]string{"amd64": "x86_64", allArchitectures: "any"}
	compressor          = testkit.Must(zstd.NewWriter(nil))
)

func pacmanVersion(v version) string { return v.spell("rc1") + "-1" }

func pacmanName(f file) string {
	return fmt.Sprintf("%s-%s-%s.pkg.tar.zst", f.name, pacmanVersion(f.version), pacmanArchitectures[f.architecture])
}

func packPacman(t *testing.T, f file, source string) []byte {
	t.Helper()
	files := receipt(f)
	files[".PKGINFO"] = fmt.Sprintf("pkgname = %s\npkgbase = %s\npkgver = %s\narch = %s\nsize = 1\n",
		f.name, source, pacmanVersion(f.version), pacmanArchitectures[f.architecture])
	return compressor.EncodeAll(tarOf(t, files), nil)
}

func writeDatabase(p *packages, _ string, _ time.Time, entries []entry) ([]byte, map[string]string) {
	files := map[string]string{}
	for _, e := range entries {
		add := func(field string, value any) {
			files[e.as.name+"-"+pacmanVersion(e.as.version)+"/desc"] += fmt.Sprintf("%%%s%%\n%v\n\n", field, value)
		}
		add("FILENAME", pacmanName(e.as))
		add("NAME", e.as.name)
		add("BASE", p.sourceOf(e.as))
		add("VERSION", pacmanVersion(e.as.version))
		add("CSIZE", len(p.content(e.file)))
		add("SHA256SUM", p.digest(e.file))
		add("ARCH", pacmanArchitectures[e.as.architecture])
		if e.conflicts != "" {
			add("CONFLICTS", e.conflicts)
		}
	}
	return tarOf(p.t, files), nil
}

package histories_test

import (
	"archive/tar"
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// formats are the formats from which random histories choose. apt is listed twice to make
// it more likely, because its indexes allow more situations.
var formats = []*format{apt, apt, pacman}

// rpmFormats are the formats of a separate set of random histories.
var rpmFormats = []*format{dnf, zypper}

// format describes what the clients of a repository format read.
type format struct {
	name          policy.IndexFormat
	kind          string     // of its packages
	machines      []string   // the architectures that share an index
	builds        [][]string // the architectures for which a package may be built
	keepsVersions bool       // an index can list several versions of a package

	spell    func(version) string
	fileName func(file) string
	// pack returns a package that installs a [receipt].
	pack func(t *testing.T, f file, source string) []byte
	// indexPath returns the path of an index in its repository. writeIndex returns the
	// content of that file, and the lists beside it.
	indexPath  func(index string) string
	writeIndex func(p *packages, index string, date time.Time, entries []entry) (content []byte, lists map[string]string)
}

// hasSignedPackages reports whether the packages contain their signature. Such an index has a directory of its
// own, and no install-time check.
func (f *format) hasSignedPackages() bool { return f.name == policy.IndexRPM }

// receipt returns the content of a package: one file, which tells the test what a machine has installed.
func receipt(f file) map[string]string { return map[string]string{f.name + ".receipt": f.String()} }

func tarOf(t *testing.T, files map[string]string) []byte {
	t.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		testkit.Check(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(files[name]))}))
		testkit.Must(w.Write([]byte(files[name])))
	}
	testkit.Check(t, w.Close())
	return archive.Bytes()
}

package histories_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// dnf and zypper are the same index format, and differ only in the client that the test
// machines run.
var (
	dnf    = newRPMFormat()
	zypper = newRPMFormat()
)

func newRPMFormat() *format {
	return &format{
		name:          policy.IndexRPM,
		kind:          packaging.RPM,
		machines:      []string{"amd64", "arm64", "riscv64"},
		builds:        [][]string{{"amd64", "arm64"}, {"amd64"}, {"arm64"}, {allArchitectures}},
		keepsVersions: true,
		spell:         rpmVersion,
		fileName:      func(f file) string { return rpmOf(f, f.name).FileName() },
		pack:          packRPM,
		indexPath:     func(string) string { return "repodata/repomd.xml" },
		writeIndex:    writeRepomd,
	}
}

var rpmArchitectures = map[string]string{"amd64": "x86_64", "arm64": "aarch64", "riscv64": "riscv64", allArchitectures: "noarch"}

func rpmVersion(v version) string { return v.spell("~rc1") + "-1" }

func rpmOf(f file, source string) rpmtest.Package {
	files := map[string]string{}
	for name, content := range receipt(f) {
		files["/"+name] = content
	}
	return rpmtest.Package{Name: f.name, Version: rpmVersion(f.version), Architecture: rpmArchitectures[f.architecture], Source: source, Files: files}
}

// packRPM builds the rpm for f. If nobody can rebuild it, it gets a vendor's signature,
// because clients install only signed packages.
func packRPM(t *testing.T, f file, source string) []byte {
	t.Helper()
	built := rpmtest.Pack(rpmOf(f, source))
	if f.source() == unbuiltSource {
		return repotest.SignAsOther(t, built)
	}
	return built
}

// signForMemory stands in for the signature that a real signer gives a rebuilt package.
func signForMemory(p *packages, f file) []byte {
	if f.source() == unbuiltSource {
		return p.content(f)
	}
	return repotest.SignAsReprosign(p.t, p.content(f))
}

// writeRepomd returns repomd.xml and its lists. The map also contains the packages, because
// the signer reads them too.
func writeRepomd(p *packages, index string, date time.Time, entries []entry) ([]byte, map[string]string) {
	files := map[string]string{}
	var packages []rpmindex.Lines
	for _, e := range entries {
		content := p.served(index, e.file)
		scanned := testkit.Must(rpmfile.Scan(bytes.NewReader(content)))
		if e.conflicts != "" {
			scanned.Relations[slices.Index(rpmindex.RelationKinds[:], "conflicts")] = []rpmindex.Relation{{Name: e.conflicts}}
		}
		lines := testkit.Must(scanned.LinesAs(p.format.fileName(e.file)))
		packages = append(packages, lines)
		files["../"+testkit.Must(lines.Entry()).File] = string(content)
	}
	repomd := rpmindex.Repomd{Date: date}
	for i, list := range testkit.Must(rpmindex.WriteLists(packages)) {
		repomd.Lists[i] = list.List
		files[list.Name] = string(list.Content)
	}
	return repomd.Encode(), files
}

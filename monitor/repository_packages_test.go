package monitor_test

import (
	"crypto/sha512"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

func publishForRPM(t *testing.T) *repositoryFixture {
	t.Helper()
	l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{Index: policy.IndexRPM}))
	l.Publish(t)
	p := &repositoryFixture{dir: t.TempDir()}
	p.write(t, "repodata/empty", nil)
	p.monitorFixture = newMonitorFixture(t, l, func(c *monitor.Config) {
		c.Logs[0].Repositories = []monitor.Repository{{
			Suite: evidencetest.Suite, Index: evidencetest.IndexName, File: "repomd.xml",
			Source: testkit.Must(monitor.Open(filepath.Join(p.dir, "repodata"))), Root: testkit.Must(monitor.Open(p.dir)),
		}}
	})
	return p
}

// putRPMs has an index signed without any check, and serves it.
func (p *repositoryFixture) putRPMs(t *testing.T, x *evidencetest.Index, content *repotest.Index, removed ...attest.Removed) {
	t.Helper()
	content.Date = x.Decision.Date.Time()
	var files map[string][]byte
	x.Content, files = content.Files()
	x.Request.File = attest.IndexFile{SHA256: attest.SHA256(x.Content), SHA512: sha512.Sum512(x.Content), Size: int64(len(x.Content))}
	x.Decision.File = x.Request.File
	x.Decision.Counts = attest.Counts{Packages: len(content.Packages)}
	x.Decision.Removed = removed
	x.Decision.Barred = nil
	p.SignIndex(t, x)
	p.Publish(t)
	p.write(t, "repodata/repomd.xml", x.Content)
	for name, data := range files {
		p.write(t, name, data)
	}
}

func TestAnEntryThatMisstatesItsRPMIsAnAlarm(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	hello := repotest.SignAsOther(t, rpmtest.Pack(rpmtest.Package{Name: "hello", Version: "1"}))
	content := repotest.NewIndex(p.now.Time(), hello)
	first := p.NewIndex()
	p.putRPMs(t, first, content)
	p.wantQuiet(t)
	content.Replace(repotest.Primary, "</format>", `<rpm:obsoletes><rpm:entry name="sudo"/></rpm:obsoletes></format>`)
	p.putRPMs(t, follow(first), content)
	p.wantRaised(t, "hello-1-1.noarch.rpm: its entry in the index is not what reprosign publish writes", monitor.IndexDiffers)
	p.wantQuiet(t)
}

func TestADamagedDownloadOfAnRPMDoesNotAccuseTheSigner(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	content := repotest.NewIndex(p.now.Time(), repotest.SignAsOther(t, rpmtest.Pack(rpmtest.Package{Name: "hello", Version: "1"})))
	for path := range content.Packages {
		content.Packages[path] = []byte("Not Found")
	}
	p.putRPMs(t, p.NewIndex(), content)
	p.wantQuiet(t)
	p.now += 30 * 60
	p.wantRaised(t, "does not have the SHA-256 that the index lists", monitor.IndexUnknown)
}

// Signers have not always refused such an index, so it accuses nobody.
func TestAFallbackToAnotherArchitectureIsNoAlarm(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	old := repotest.SignAsOther(t, rpmtest.Pack(rpmtest.Package{Name: "hello", Version: "1", Architecture: "i686"}))
	current := repotest.SignAsOther(t, rpmtest.Pack(rpmtest.Package{Name: "hello", Version: "2", Architecture: "x86_64"}))
	first := p.NewIndex()
	p.putRPMs(t, first, repotest.NewIndex(p.now.Time(), old, current))
	p.wantQuiet(t)
	gone := attest.KeyOf(attest.SHA256(current))
	removed := []attest.Removed{{Package: attest.KeyOfPackage("hello", "x86_64"), File: gone}, {Package: attest.KeyOfPackage("hello", "all"), File: gone}}
	attest.SortRemoved(removed)
	p.putRPMs(t, follow(first), repotest.NewIndex(p.now.Time(), old), removed...)
	p.wantQuiet(t)
}

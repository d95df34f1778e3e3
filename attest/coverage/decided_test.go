package coverage_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
)

// tagged is a log whose releases all are from Git tags.
type tagged struct{ *translog.Follower }

func (tagged) DecidedFromTag(_, _ string) bool { return true }

func TestAPackageOfATagIsCoveredOnlyAsWhatItsNameSays(t *testing.T) {
	t.Parallel()
	const (
		long        = "hello_1.2.0-rc1_linux_amd64.deb"
		withV       = "hello_v1.2.0-rc1_amd64.deb"
		versionless = "hello_linux_amd64.deb"
		server      = "hello-server_1.2.0~rc1-1_amd64.deb"
		foreign     = "openssh_1.2.0~rc1_amd64.deb"
		source      = "hello (1.2.0-rc1)"
	)
	r := newRepository(t, attest.IndexAll)
	var files []attest.Artifact
	for _, name := range []string{server, long, versionless, withV, foreign} {
		files = append(files, evidencetest.File(t, name, name))
	}
	r.OpenVersion(t, evidencetest.Suite, "hello", "1.2.0-rc1", 1).Decide(t, r.World, files...)
	r.follow(t)
	for p, covered := range map[evidencetest.Package]int{
		{File: long, Name: "hello", Version: "1.2.0~rc1"}:                      1,
		{File: withV, Name: "hello", Version: "1.2.0~rc1-1"}:                   1,
		{File: server, Name: "hello-server", Version: "1.2.0~rc1-1"}:           1,
		{File: long, Name: "hello", Version: "1.2.0"}:                          0,
		{File: long, Name: "hello", Version: "9", Source: source}:              0,
		{File: long, Name: "hello", Version: "1.2.0~rc1", Source: "openssh"}:   0,
		{File: long, Name: "hello", Version: "1.2.0~rc1", Architecture: "all"}: 0,
		{File: long, Name: "hello-server", Version: "1.2.0~rc1"}:               0,
		{File: withV, Name: "hello", Version: "v1.2.0-rc1", Source: source}:    0,
		{File: versionless, Name: "hello", Version: "linux", Source: source}:   0,
		{File: versionless, Name: "hello", Version: "linux"}:                   0,
		{File: foreign, Name: "openssh", Version: "1.2.0~rc1"}:                 0,
	} {
		p.Content = p.File
		_, l := buildListing(t, p)
		q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, At: r.now}
		if got := coverage.Judge(tagged{r.follower}, q, l, nil); got.Counts.Covered != covered {
			t.Errorf("%+v: got %+v", p, got)
		}
		if covered == 1 && coverage.Judge(r.follower, q, l, nil).Refused == 0 {
			t.Errorf("%+v is covered also without a tag", p)
		}
	}
}

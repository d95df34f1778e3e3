package submit

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/publisher"
)

func TestThePublisherOfATagIsWarnedOfNamesThatGitHubChanges(t *testing.T) {
	t.Parallel()
	said := func(backend, name string) (text string) {
		progress := publisher.Progress(func(e publisher.Event) { text += e.Text })
		WarnOfRenamedAssets(progress, attest.Recipe{Backend: backend}, attest.Artifacts{{Name: name}})
		return text
	}
	for name, asset := range map[string]string{"a_1~rc1_all.deb": "a_1.rc1_all.deb", "a@1@amd64@b:1": "b.1", "a(1).zip": "a.1.zip", "a..b": "a.b", "a.": "a"} {
		if got := said(attest.GitBackend, name); !strings.Contains(got, " to "+asset+",") {
			t.Errorf("%s: got %q, want a warning with %s", name, got, asset)
		}
		if got := said("debian", name); got != "" {
			t.Errorf("%s of a distribution: got %q", name, got)
		}
	}
	for _, name := range []string{"a_1-rc1+git@b.zip", "a@1~rc1@amd64@SHA256SUMS", "a-1~rc1-1.src.rpm"} {
		if got := said(attest.GitBackend, name); got != "" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

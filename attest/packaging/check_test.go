package packaging_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

func TestAGitTagNeedNotNameTheReleaseOfAnRPM(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		backend, requested, built string
		lawful                    bool
	}{
		{attest.GitBackend, "1.2", "1.2-1", true},
		{attest.GitBackend, "1.2", "1.2-3.el9", true},
		{attest.GitBackend, "1.2-3", "1.2-3", true},
		{attest.GitBackend, "1.2-rc1", "1.2~rc1-1", true},
		{attest.GitBackend, "1.2-rc1", "1.2-1", false},
		{attest.GitBackend, "1.2-3", "1.2-4", false},
		{attest.GitBackend, "1.2", "1.2.1-1", false},
		{attest.GitBackend, "1.2", "1.2-9-1", false},
		{"command", "1.2", "1.2-1", false},
	} {
		for kind, end := range map[string]string{packaging.RPM: ".noarch.rpm", packaging.SourceRPM: ".src.rpm"} {
			d := packaging.Description{Kind: kind, Name: "hello", Version: c.built, Architecture: "noarch", Source: "hello", SourceVersion: c.built}
			err := d.Check("hello-"+c.built+end, attest.Request{Source: "hello", Version: c.requested, Recipe: attest.Recipe{Backend: c.backend}})
			if (err == nil) != c.lawful {
				t.Errorf("%s, %+v: got %v", kind, c, err)
			}
		}
	}
}

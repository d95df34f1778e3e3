package backend_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestABuildFromGitHasOneUserOrItsVoteSaysWhich(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{project.FileName: `outputs: [seen]
command: echo $(id -u) $PWD $(stat -c %u . "$REPROSIGN_INPUTS") $(($(stat -c %Y "$REPROSIGN_INPUTS") - SOURCE_DATE_EPOCH)) >seen`})
	s := newFixture(t)
	if limit, _ := os.ReadFile("/proc/sys/user/max_user_namespaces"); string(limit) == "0\n" && s.box.Level() == attest.IsolationBwrap {
		wantCause(t, s.run(g.backend(), g.job()), attest.CauseConfiguration, "allow user namespaces")
		return
	}
	stated := s.built(g.backend(), g.job()).Environment
	seen := string(testkit.Must(os.ReadFile(filepath.Join(s.keep, "seen"))))
	if !strings.HasPrefix(seen, stated["uid"]+" ") || !strings.Contains(seen, strings.TrimLeft(stated["directory"], ".")+"/source") {
		t.Errorf("the build saw %q, and the vote states %v", seen, stated)
	}
	if want := "1000 /build/source 1000 1000 0\n"; s.box.Level() != attest.IsolationUID && seen != want {
		t.Errorf("got %q, want %q", seen, want)
	}
}

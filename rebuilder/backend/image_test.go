package backend_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/image/imagetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/roots"
)

func newStore(t *testing.T) *roots.Store {
	t.Helper()
	sandboxtest.RequireEnvironments(t)
	store, err := roots.Open(t.Context(), roots.Config{Dir: sandboxtest.Dir(t), Sandbox: sandboxtest.Shared(t)})
	testkit.Check(t, err)
	t.Cleanup(func() { testkit.Check(t, store.Close()) })
	return store
}

// buildInImage builds a tag whose build file has an image and a command that writes hello.txt.
func buildInImage(t *testing.T, store *roots.Store, image, command string) (report backend.Report, output string) {
	t.Helper()
	g := hello(t, map[string]string{project.FileName: "image: " + image + "\noutputs: [hello.txt]\ncommand: |\n  " + command})
	slot, err := sandboxtest.Shared(t).Acquire(t.Context())
	testkit.Check(t, err)
	defer slot.Close()
	var log strings.Builder
	keep := t.TempDir()
	report = backend.Run(t.Context(), g.backend(), g.job(), slot, backend.Options{Log: &log, Keep: keep, NoVote: true, Roots: store})
	t.Log(log.String())
	written, _ := os.ReadFile(filepath.Join(keep, "hello.txt"))
	return report, string(written)
}

func TestATagIsBuiltWithTheProgramsOfItsImageAndTheVoteNamesIt(t *testing.T) {
	t.Parallel()
	tool := imagetest.Layer(t, imagetest.File("opt/tools/greet", "#!/bin/sh\necho $GREETING $REPROSIGN_VERSION; touch $HOME/a"))
	image := imagetest.NewRegistry(t).Add([]string{"PATH=/opt/tools:/bin", "GREETING=hello", "REPROSIGN_VERSION=0"}, imagetest.Busybox(t), tool)
	report, output := buildInImage(t, newStore(t), image, "greet >hello.txt")
	if report.Outcome != attest.Built || output != "hello 1.2\n" {
		t.Errorf("%s: %v; wrote %q", report.Outcome, report.Err, output)
	}
	if env := report.Environment; env["image"] != image || !strings.HasSuffix(image, "@"+env["manifest"]) || env["packages"] != "" {
		t.Errorf("the environment is %v", env)
	}
}

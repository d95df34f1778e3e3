package backend_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/image/imagetest"
	"github.com/reprosign/reprosign/internal/project"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func newStore(t *testing.T) *roots.Store {
	t.Helper()
	dir := publicDir(t)
	store, err := roots.Open(t.Context(), roots.Config{Dir: dir, Sandbox: sharedSandbox})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(store.Close(), sandbox.RemoveRoot(context.WithoutCancel(t.Context()), filepath.Join(dir, "roots"))); err != nil {
			t.Error(err)
		}
	})
	return store
}

// buildInImage builds a tag whose build file has an image and a command that writes hello.txt.
func buildInImage(t *testing.T, store *roots.Store, image, command string) (report backend.Report, output string) {
	t.Helper()
	g := hello(t, map[string]string{project.FileName: "image: " + image + "\noutputs: [hello.txt]\ncommand: |\n  " + command})
	slot, err := sharedSandbox.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer slot.Close()
	var log strings.Builder
	keep := t.TempDir()
	report = backend.Run(t.Context(), g.backend(), g.job(), slot, backend.Options{Log: &log, Keep: keep, Roots: store})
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

func TestFaultsOfAnImageAreFinalAndThoseOfItsRegistryAreRetried(t *testing.T) {
	t.Parallel()
	r, store := imagetest.NewRegistry(t), newStore(t)
	for cause, image := range map[string]string{
		"has no /bin/sh":         r.Add(nil),
		`it is for "linux/mips"`: r.Reference(r.Put(imagetest.ManifestType, r.Manifest("mips", nil))),
		`"../a" has ".."`:        r.Add(nil, imagetest.Layer(t, imagetest.File("../a", ""))),
		"make, which the image":  r.Add(nil, imagetest.Busybox(t)),
	} {
		report, _ := buildInImage(t, store, image, "make")
		wantRefusal(t, report, cause)
	}
	report, _ := buildInImage(t, store, r.Host+"/builder@sha256:"+strings.Repeat("1", 64), "make")
	wantOutcome(t, report, attest.FetchFailed, "HTTP status 404")
	wantCause(t, report, attest.CauseDownload, "the registry has no such image")
}

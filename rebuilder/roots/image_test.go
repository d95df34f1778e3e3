package roots_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/image/imagetest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// buildInImage runs a script in an image, and reports an error unless it prints want.
func buildInImage(t *testing.T, box *sandbox.Sandbox, s *roots.Store, reference, script, want string) {
	t.Helper()
	root, err := s.Image(t.Context(), reference, io.Discard)
	if err != nil {
		t.Error(err)
		return
	}
	defer root.Release()
	slot, err := box.Acquire(t.Context())
	if err != nil {
		t.Error(err)
		return
	}
	defer slot.Close()
	var log bytes.Buffer
	result, err := slot.Run(t.Context(), sandbox.Spec{Root: root.Dir, Image: root.Image, Command: []string{"/bin/sh", "-c", script}, Log: &log})
	if err != nil || !result.OK() || log.String() != want {
		t.Errorf("%+v, %v\n%s\nexpected\n%s", result, err, &log, want)
	}
}

func TestAnImageIsUnpackedOnceAndKeptUntilOthersDisplaceIt(t *testing.T) {
	t.Parallel()
	registry, box := imagetest.NewRegistry(t), newSandbox(t)
	first := registry.Add([]string{"PATH=/opt:/bin"}, imagetest.Busybox(t), imagetest.Layer(t, imagetest.File("opt/tool", "#!/bin/sh\necho tool")))
	config := roots.Config{Dir: sandboxtest.Dir(t), Sandbox: box, Roots: 1}
	s := openStore(t, config)
	wantDownloads := func(when string, want int64) {
		t.Helper()
		if got := registry.Downloads.Swap(0); got != want {
			t.Errorf("%s: %d downloads, expected %d", when, got, want)
		}
	}
	var builds sync.WaitGroup
	for _, reference := range []string{first, strings.Replace(first, "@", ":1.0@", 1)} {
		builds.Go(func() { buildInImage(t, box, s, reference, "tool", "tool\n") })
	}
	builds.Wait()
	wantDownloads("two builds at once", 3)

	testkit.Check(t, s.Close())
	s = openStore(t, config)
	buildInImage(t, box, s, first, "tool", "tool\n")
	wantDownloads("after a restart", 0)

	buildInImage(t, box, s, registry.Add(nil, imagetest.Busybox(t)), "echo /o*", "/o*\n")
	buildInImage(t, box, s, first, "tool", "tool\n")
	wantDownloads("after another image", 2+3)
}

func TestAnImageThatCannotBeUsedLeavesNothingAndSaysWhoseFaultItIs(t *testing.T) {
	t.Parallel()
	registry, box := imagetest.NewRegistry(t), newSandbox(t)
	var credentials error
	config := roots.Config{Dir: sandboxtest.Dir(t), Sandbox: box, RegistryCredentials: func() ([]byte, error) { return []byte(`{"auths":{}}`), credentials }}
	s := openStore(t, config)
	busybox := imagetest.Busybox(t)
	for reference, want := range map[string]error{
		registry.Host + "/tools/builder:latest":                                    attest.ErrMalformed,
		registry.Host + "/tools/builder@sha256:" + strings.Repeat("1", 64):         roots.ErrFetch,
		registry.Add(nil, busybox, imagetest.Layer(t, imagetest.File("../a", ""))): roots.ErrInstall,
		registry.Add(nil, busybox, imagetest.Layer(t, imagetest.Link("etc", "/"))): roots.ErrInstall,
	} {
		if _, err := s.Image(t.Context(), reference, io.Discard); !errors.Is(err, want) {
			t.Errorf("got %v, expected %v", err, want)
		}
	}
	good := registry.Add(nil, busybox)
	credentials = os.ErrNotExist
	_, err := s.Image(t.Context(), good, io.Discard)
	if machine, ok := errors.AsType[*roots.MachineError](err); !ok || machine.Cause != attest.CauseConfiguration {
		t.Errorf("without the file of credentials: %v", err)
	}
	if left, err := os.ReadDir(filepath.Join(config.Dir, "roots")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	credentials = nil
	buildInImage(t, box, s, good, "echo good", "good\n")
}

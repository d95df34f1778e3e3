//go:build e2e

package backend_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// bomb is a pacman package of one megabyte that unpacks to 32 GiB.
func bomb(t *testing.T) []byte {
	t.Helper()
	const block, blocks = 128 << 10, 256 << 10
	const info = "pkgname = thing\npkgver = 1.0-1\narch = any\n"
	var head bytes.Buffer
	w := tar.NewWriter(&head)
	if err := errors.Join(
		w.WriteHeader(&tar.Header{Name: ".PKGINFO", Mode: 0o644, Size: int64(len(info))}),
		func() error { _, err := w.Write([]byte(info)); return err }(),
		w.WriteHeader(&tar.Header{Name: "zeros", Mode: 0o644, Size: block * (blocks - 1)}),
	); err != nil {
		t.Fatal(err)
	}
	// A frame of zstd (RFC 8878): one block as it is, and the others one byte that is repeated.
	const asItIs, repeated, last = 0, 1 << 1, 1
	out := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 7 << 3}
	add := func(kind, size int, content ...byte) {
		h := kind | size<<3
		out = append(append(out, byte(h), byte(h>>8), byte(h>>16)), content...)
	}
	add(asItIs, head.Len(), head.Bytes()...)
	for range blocks - 1 {
		add(repeated, block, 0)
	}
	add(repeated|last, block, 0)
	return out
}

func TestE2EReadingPackagesEndsWithTheTimeOfTheBuild(t *testing.T) {
	t.Parallel()
	s := newShell(t, `cp "$1" "$REPROSIGN_OUT/thing-1.0-1-any.pkg.tar.zst"`)
	dir := filepath.Dir(strings.TrimPrefix(s.job.Recipe.Sources[0].URLs[0], "file://"))
	s.job.Recipe.Sources = []attest.Source{sourceFile(t, dir, "bomb", bomb(t))}
	slot, err := s.box.Acquire(t.Context())
	testkit.Check(t, err)
	ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errors.New("the deadline is near"))
	defer cancel()
	report := backend.Run(ctx, s.backend, s.job, slot, backend.Options{Log: &s.log, Keep: t.TempDir()})
	wantOutcome(t, report, attest.InfraError, "aborted: the deadline is near")
	if err := slot.Close(); err != nil {
		t.Error(err)
	}
}

package compression_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/reprosign/reprosign/attest/repoindex/internal/compression"
)

// methods are commands that compress. All but the last two may write several streams into a file.
var methods = []string{"gzip", "bzip2", "xz -0", "zstd", "pzstd", "lz4", "lz4 -B4 -BX --no-frame-crc", "lzip -0", "lzop", "compress -f"}

func pack(tb testing.TB, command string, data []byte) []byte {
	tb.Helper()
	words := strings.Fields(command + " -c")
	cmd := exec.CommandContext(tb.Context(), words[0], words[1:]...)
	cmd.Stdin = bytes.NewReader(data)
	packed, err := cmd.Output()
	if err != nil {
		tb.Fatalf("%s: %v; run make setup", command, err)
	}
	return packed
}

func unpack(packed []byte) ([]byte, error) {
	r, err := compression.ByContent(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, 4<<20))
}

// sample has text, noise and zeros. So it has stored blocks, and makes compress clear its table.
func sample() []byte {
	var data []byte
	random := rand.NewChaCha8([32]byte{})
	for range 2 {
		for i := range 20_000 {
			data = fmt.Appendf(data, "usr/lib/%d\n", i)
		}
		noise := make([]byte, 300<<10)
		_, _ = random.Read(noise)
		data = slices.Concat(data, noise, make([]byte, 10_000))
	}
	return data
}

func TestWhatProgramsCompressIsRead(t *testing.T) {
	t.Parallel()
	for _, want := range [][]byte{sample(), []byte("a"), nil} {
		for _, command := range append([]string{"xz --format=lzma -0", "lzop -9", "compress -f -b 10", "compress -f -b 12"}, methods...) {
			if got, err := unpack(pack(t, command, want)); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: got %d of %d bytes, %v", command, len(got), len(want), err)
			}
		}
	}
}

func TestTheStrongestSettingsAreRead(t *testing.T) {
	t.Parallel()
	// What zstd --ultra -22 writes to a pipe: a window of 128 MiB, and here one stored block.
	for _, packed := range [][]byte{pack(t, "xz --lzma2=preset=0,dict=64MiB", []byte("a")), {0x28, 0xb5, 0x2f, 0xfd, 0, 17 << 3, 1<<3 | 1, 0, 0, 'a'}} {
		if got, err := unpack(packed); err != nil || string(got) != "a" {
			t.Errorf("%x: got %q, %v", packed, got, err)
		}
	}
}

func TestSeveralStreamsAreOneFile(t *testing.T) {
	t.Parallel()
	for _, command := range methods[:len(methods)-2] {
		if got, err := unpack(slices.Concat(pack(t, command, []byte("one")), pack(t, command, []byte("two")))); err != nil || string(got) != "onetwo" {
			t.Errorf("%s: got %q, %v", command, got, err)
		}
	}
}

func TestDamagedFilesAreErrors(t *testing.T) {
	t.Parallel()
	plain := sample()[:5000]
	for _, command := range methods[:len(methods)-1] { // compress has no end and no checksum
		packed := pack(t, command, plain)
		changed := bytes.Clone(packed)
		changed[len(packed)/2] ^= 1
		for name, data := range map[string][]byte{
			"cut short": packed[:len(packed)-1], "cut in half": packed[:len(packed)/2], "changed": changed,
			"text after it": append(bytes.Clone(packed), "some more text"...), "text after zeros": append(bytes.Clone(packed), "\x00\x00\x00\x00text"...),
			"packed twice": pack(t, "gzip", packed),
		} {
			if _, err := unpack(data); err == nil {
				t.Errorf("%s: %s was accepted", command, name)
			}
		}
	}
}

func TestWhatLibarchiveCouldReadDifferentlyIsRefused(t *testing.T) {
	t.Parallel()
	linked := pack(t, "lz4 -B4 -BD", sample())
	for want, packed := range map[string][]byte{
		"lz4: not a frame of independent blocks": linked,
		"independent blocks":                     slices.Concat(pack(t, "lz4", []byte("first")), linked),
		"compress: unknown code":                 {0x1f, 0x9d, 0x90, 'a', 0, 2}, // the second code clears the table
		"compress: written with unusual options": {0x1f, 0x9d, 0x10, 'a', 0},
		"lzop: written with unusual options":     pack(t, "lzop --filter=1", sample()),
	} {
		if _, err := unpack(packed); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestWhatLibarchiveDoesNotTakeForCompressedIsLeftAsItIs(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"BZh9-1-1/desc", "LZIP-1-1/desc", "\x1f\x8b\x08\x20 reserved flag", "\x50\x2a\x4d\x18\x04\x00\x00\x00 no zstd frame", "\x5d\x00\x30\x00\x00 odd dictionary"} {
		if got, err := unpack([]byte(text)); err != nil || string(got) != text {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func FuzzContentDoesNotDependOnHowItArrives(f *testing.F) {
	for _, command := range []string{"gzip", "lz4", "lzip -0", "lzop", "compress -f"} {
		f.Add(pack(f, command, sample()[:2000]))
	}
	f.Fuzz(func(t *testing.T, packed []byte) {
		want, err := unpack(packed)
		if err != nil {
			return
		}
		r, err := compression.ByContent(iotest.OneByteReader(bytes.NewReader(packed)))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(io.LimitReader(r, 4<<20)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %d of %d bytes, %v", len(got), len(want), err)
		}
	})
}

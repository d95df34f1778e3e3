package repoindex_test

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"

	"github.com/reprosign/reprosign/attest/repoindex"
)

const (
	head = "Origin: Test\nSuite: stable\nDate: Fri, 02 Jan 2026 03:04:05 UTC\nArchitectures: amd64\nComponents: main\n"
	main = "main/binary-amd64/Packages"
)

// repository maps file names to their content.
type repository map[string][]byte

// release returns a Release file that lists all files of r with their SHA-256 digests.
func (r repository) release() string {
	var text strings.Builder
	text.WriteString(head + "SHA256:\n")
	for _, name := range slices.Sorted(maps.Keys(r)) {
		fmt.Fprintf(&text, " %x %8d %s\n", sha256.Sum256(r[name]), len(r[name]), name)
	}
	return text.String()
}

// release512 is like release, but also lists the SHA-512 digests.
func (r repository) release512() string {
	var text strings.Builder
	text.WriteString(r.release() + "SHA512:\n")
	for name, data := range r {
		fmt.Fprintf(&text, " %x %d %s\n", sha512.Sum512(data), len(data), name)
	}
	return text.String()
}

func (r repository) open(f repoindex.File) (io.ReadCloser, error) {
	data, found := r[f.Name]
	if !found {
		return nil, fmt.Errorf("%w: %s", repoindex.ErrMissing, f.Name)
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

// read returns all entries of a repository.
func (r repository) read(release string, mayMiss func(string) bool) ([]repoindex.Entry, error) {
	parsed, err := repoindex.ParseRelease([]byte(release))
	if err != nil {
		return nil, err
	}
	var entries []repoindex.Entry
	err = parsed.Read(r.open, mayMiss, func(e repoindex.Entry) error {
		entries = append(entries, e)
		return nil
	})
	return entries, err
}

// entry returns a paragraph of a Packages file for the package name.
func entry(name string, digest byte) string {
	return fmt.Sprintf("Package: %[1]s\nVersion: 1\nArchitecture: amd64\nFilename: pool/%[1]s_1.deb\nSize: 5\nSHA256: %064[2]x\n\n", name, digest)
}

// failer is the part of [testing.TB] that a property test's rapid.T also implements.
type failer interface {
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// packers maps a file extension to its compressor: the Debian package that provides the
// program, followed by the command line.
var packers = map[string][]string{
	".bz2": {"bzip2", "bzip2"}, ".lz4": {"lz4", "lz4", "-q"}, ".lzma": {"xz-utils", "xz", "--format=lzma", "-0"}, ".xz": {"xz-utils", "xz", "-0"},
	".zst": {"zstd", "zstd", "-q"}, ".lz": {"lzip", "lzip", "-0"}, ".lzo": {"lzop", "lzop", "-q"}, ".Z": {"ncompress", "compress", "-f"},
}

// pack compresses data in the format of the file extension ending. An empty ending returns
// data unchanged.
func pack(tb failer, ending string, data []byte) []byte {
	tb.Helper()
	var out bytes.Buffer
	switch ending {
	case "":
		return data
	case ".gz":
		w := gzip.NewWriter(&out)
		_, err := w.Write(data)
		if err := errors.Join(err, w.Close()); err != nil {
			tb.Fatal(err)
		}
	default:
		packer := packers[ending]
		cmd := exec.Command(packer[1], slices.Concat(packer[2:], []string{"-c"})...)
		cmd.Stdin, cmd.Stdout = bytes.NewReader(data), &out
		if err := cmd.Run(); err != nil {
			tb.Fatalf("%s: %v; it is in the Debian package %s", packer[1], err, packer[0])
		}
	}
	return out.Bytes()
}

// edited returns text with the first occurrence of old replaced with by. It fails the test
// if old does not occur.
func edited(tb failer, text, old, by string) string {
	tb.Helper()
	if !strings.Contains(text, old) {
		tb.Fatalf("no %q to change", old)
	}
	return strings.Replace(text, old, by, 1)
}

// readList returns the entries of an uncompressed list.
func readList(text string) ([]repoindex.Entry, error) {
	files := repository{main: []byte(text)}
	return files.read(files.release(), nil)
}

func write(tb testing.TB, file string, data []byte) {
	tb.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, data, 0o644)); err != nil {
		tb.Fatal(err)
	}
}

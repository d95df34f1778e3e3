package repoindex_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
)

// run starts a program of a Debian package and returns what it prints.
func run(tb testing.TB, pkg, dir, name string, args ...string) string {
	tb.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		tb.Fatalf("%s is missing: install the Debian package %s", name, pkg)
	}
	cmd := exec.CommandContext(tb.Context(), path, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		tb.Fatalf("%s %v: %v\n%s", name, args, err, stderr.String())
	}
	return string(out)
}

// debianMirror returns where this machine gets its Debian release.
func debianMirror(tb testing.TB) (site, suite string) {
	tb.Helper()
	targets := strings.Fields(run(tb, "apt", "", "apt-get", "indextargets", "--format", "$(SITE) $(RELEASE)", "Created-By: Packages", "Component: main", "Origin: Debian", "Label: Debian"))
	if len(targets) < 2 {
		tb.Fatal("apt on this machine has no lists of Debian: run apt-get update")
	}
	return targets[0], targets[1] // others are updates to it
}

// debian fetches the index of this machine's own Debian release through apt,
// with its mirror and keys but lists of its own. It has the named components
// and, beside Debian's usual lists, the installer's lists, packed as ending.
func debian(tb testing.TB, ending, components string) (*repoindex.Release, func(repoindex.File) (io.ReadCloser, error)) {
	tb.Helper()
	dir := tb.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "lists/partial"), 0o755); err != nil {
		tb.Fatal(err)
	}
	site, suite := debianMirror(tb)
	for name, content := range map[string]string{
		"sources.list": fmt.Sprintf("deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s %s %s\n", site, suite, components),
		"apt.conf": fmt.Sprintf(`#clear APT::Update;
#clear Acquire::IndexTargets::deb;
Acquire::IndexTargets::deb::Packages { MetaKey "$(COMPONENT)/binary-$(ARCHITECTURE)/Packages"; ShortDescription "Packages"; Description "Packages"; KeepCompressedAs %[2]q; };
Acquire::IndexTargets::deb::Installer { MetaKey "$(COMPONENT)/debian-installer/binary-$(ARCHITECTURE)/Packages"; ShortDescription "Installer"; Description "Installer"; KeepCompressedAs %[2]q; };
Acquire::CompressionTypes::Order { %[2]q; };
Acquire::GzipIndexes "true";
Acquire::Languages "none";
APT::Sandbox::User "root";
APT::Update::Error-Mode "any";
Dir::State::lists "%[1]s/lists";
Dir::State::status "/dev/null";
Dir::Cache "%[1]s";
Dir::Etc::sourcelist "%[1]s/sources.list";
Dir::Etc::sourceparts "-";
`, dir, ending),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			tb.Fatal(err)
		}
	}
	run(tb, "apt", dir, "apt-get", "--config-file", "apt.conf", "update")

	signed, err := filepath.Glob(filepath.Join(dir, "lists/*_InRelease"))
	if err != nil || len(signed) != 1 {
		tb.Fatalf("apt fetched %q, %v", signed, err)
	}
	text := run(tb, "gpgv", dir, "gpgv", "--keyring", "/usr/share/keyrings/debian-archive-keyring.gpg", "--output", "-", signed[0])
	release, err := repoindex.ParseRelease([]byte(text))
	if err != nil {
		tb.Fatal(err)
	}
	prefix := strings.TrimSuffix(signed[0], "InRelease")
	return release, func(f repoindex.File) (io.ReadCloser, error) {
		file, err := os.Open(prefix + strings.ReplaceAll(f.Name, "/", "_"))
		if os.IsNotExist(err) {
			return nil, repoindex.ErrMissing
		}
		return file, err
	}
}

// BenchmarkDebianMain reads the lists of Debian's main component for one
// architecture, as a signer would. Run it with GOMAXPROCS=1.
func BenchmarkDebianMain(b *testing.B) {
	release, open := debian(b, "gz", "main")
	anything := func(string) bool { return true }
	b.ReportAllocs()
	before := cpu(b)
	for b.Loop() {
		entries := 0
		err := release.Read(open, anything, func(repoindex.Entry) error {
			entries++
			return nil
		})
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(entries), "entries")
	}
	b.ReportMetric(float64((cpu(b)-before).Milliseconds())/float64(b.N), "cpu-ms/op")
}

// cpu returns the processor time of this process. On a shared machine it is the
// steadier figure.
func cpu(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

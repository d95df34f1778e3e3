//go:build bench

package load_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// debianPackages returns the list of packages of this machine's Debian release, as apt
// has it.
func debianPackages(t *testing.T) string {
	t.Helper()
	targets, err := exec.CommandContext(t.Context(), "apt-get", "indextargets", "--format", "$(FILENAME)",
		"Created-By: Packages", "Component: main", "Origin: Debian", "Label: Debian").Output()
	name, _, _ := strings.Cut(string(targets), "\n") // others are updates to it
	if err != nil || name == "" {
		t.Fatalf("apt on this machine has no lists of Debian: run apt-get update (%v)", err)
	}
	list, err := exec.CommandContext(t.Context(), "/usr/lib/apt/apt-helper", "cat-file", name).Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(list)
}

// writeRepository writes a Release file over one list of packages, packed with gzip.
func writeRepository(t *testing.T, dir, list string, date time.Time) string {
	t.Helper()
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(list)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	place := "main/binary-amd64/Packages"
	release := fmt.Sprintf("Suite: stable\nDate: %s\nArchitectures: amd64\nComponents: main\nSHA256:\n %s %d %s\n %s %d %[4]s.gz\n",
		date.UTC().Format("Mon, 02 Jan 2006 15:04:05 UTC"), attest.SHA256([]byte(list)), len(list), place, attest.SHA256(packed.Bytes()), packed.Len())
	if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(place)), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{place + ".gz": packed.Bytes(), "Release": []byte(release)} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "Release")
}

// peakUntil returns the peak memory of a short process in MiB, as it was last seen. When
// the process ends, the system reports the peak of the test, from which the process was forked.
func peakUntil(pid int, ended <-chan struct{}) (peak float64) {
	ticker := time.NewTicker(25 * time.Millisecond) // at 5 ms, looking takes 4% of a core
	defer ticker.Stop()
	for {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it may be over
		_, most, _ := strings.Cut(string(status), "VmHWM:")
		var kib float64
		if n, _ := fmt.Sscan(most, &kib); n == 1 {
			peak = kib / 1024
		}
		select {
		case <-ended:
			return peak
		case <-ticker.C:
		}
	}
}

// runPublisher runs reprosign as the publisher, and returns its time, its peak memory in MiB and its output.
func (h *benchInstallation) runPublisher(t *testing.T, program string, args ...string) (took time.Duration, memory float64, said string) {
	t.Helper()
	key := filepath.Join(t.TempDir(), "key")
	testkit.Check(t, config.WriteKey(key, evidencetest.Ed25519("publisher publisher")))
	url, err := os.ReadFile(filepath.Join(h.dir, "nats.ready"))
	testkit.Check(t, err)
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Args = append(cmd.Args, "--name", "publisher", "--key", key,
		"--trust", filepath.Join(h.dir, "policy.json"), "--nats-url", string(url), "--nats-seed", filepath.Join(h.dir, "publisher-publisher.seed"))
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	before := h.cpu(t)
	began := time.Now()
	testkit.Check(t, cmd.Start())
	ended := make(chan struct{})
	var peak sync.WaitGroup
	peak.Go(func() { memory = peakUntil(cmd.Process.Pid, ended) })
	err = cmd.Wait()
	took = time.Since(began)
	close(ended)
	peak.Wait()
	if err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	after := h.cpu(t)
	used := func(role string) time.Duration { return after[role] - before[role] }
	t.Logf("%v; CPU: command %v, signer %v, coordinator %v, PostgreSQL %v", took,
		cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), used("signer"), used("coordinator"), used("postgresql"))
	return took, memory, out.String()
}

// From the start of `reprosign index sign` to its end, when evidence and InRelease are written. Each
// index differs from the one before it in one package, which has just been signed.
func TestBenchSigningAnIndex(t *testing.T) {
	program := filepath.Join(t.TempDir(), "reprosign")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, testkit.Path("cmd/reprosign")).CombinedOutput(); err != nil {
		t.Fatalf("building reprosign: %v\n%s", err, out)
	}
	debian := strings.Split(strings.TrimSpace(debianPackages(t)), "\n\n")
	t.Run("small", func(t *testing.T) { benchIndex(t, program, debian[:30], true) })
	t.Run("undecided", func(t *testing.T) { benchIndex(t, program, debian, false) })
	t.Run("decided", func(t *testing.T) { benchIndex(t, program, debian, true) })
}

func benchIndex(t *testing.T, program string, paragraphs []string, decided bool) {
	const runs, rebuilders = 10, 2 // more votes would only prolong the preparation
	h := newBenchInstallationOf(t, policy.IndexApt, rebuilders, 0, "BENCH_SIGN=1")
	unchanged := strings.Join(paragraphs[1:], "\n\n") + "\n"
	covered := 1
	if decided {
		unchanged = h.decideAll(t, paragraphs[1:])
		covered = len(paragraphs)
	}
	root := t.TempDir()
	date := time.Now().Add(-time.Hour)
	var all []time.Duration
	command := 0.0 // peak memory
	for run := range runs {
		version := fmt.Sprint("1.", run)
		changed := fmt.Sprintf("Package: changing\nVersion: %s\nArchitecture: amd64\nFilename: pool/changing_%[1]s_amd64.deb", version)
		list := h.decidePackages(t, "changing", version, []string{changed}) + unchanged
		h.awaitSigned(t)
		release := writeRepository(t, filepath.Join(root, "dists/stable"), list, date.Add(time.Duration(run)*time.Minute))
		took, memory, said := h.runPublisher(t, program, "index", "sign", release)
		if want := fmt.Sprintf(": %d of %d packages covered,", covered, len(paragraphs)); !strings.Contains(said, want) {
			t.Errorf("want %q in\n%.3000s", want, said)
		}
		if run == 0 {
			t.Logf("the first index, with all evidence: %v, %.0f MiB", took, memory)
			h.profile(t)
			continue
		}
		all = append(all, took)
		command = max(command, memory)
	}
	files, err := filepath.Glob(filepath.Join(root, "reprosign/stable/??/*.json"))
	if want := covered - 1 + 2*runs; err != nil || len(files) != want { // each run adds a package and an index
		t.Errorf("%d files of evidence, %v; want %d", len(files), err, want)
	}
	slices.Sort(all)
	t.Logf("%d packages, %d decided: median %v, most %v; peak memory in MiB: command %.0f, signer %.0f, coordinator %.0f",
		len(paragraphs), covered, all[len(all)/2], all[len(all)-1], command,
		peakRSS(t, h.processes["signer"].Process.Pid), peakRSS(t, h.processes["coordinator"].Process.Pid))
}

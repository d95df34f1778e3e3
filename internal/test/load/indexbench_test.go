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

// peakUntil returns the peak memory of a short process in MiB, as it was last seen. What
// the system says of it at its end is that of the test, from which it was forked.
func peakUntil(pid int, ended <-chan struct{}) (peak float64) {
	ticker := time.NewTicker(5 * time.Millisecond)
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

// From the start of `reprosign index sign` to its end, when InRelease is written. Each
// index differs from the one before it in one package.
func TestBenchSigningAnIndex(t *testing.T) {
	const runs = 7
	program, key := filepath.Join(t.TempDir(), "reprosign"), filepath.Join(t.TempDir(), "key")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, testkit.Path("cmd/reprosign")).CombinedOutput(); err != nil {
		t.Fatalf("building reprosign: %v\n%s", err, out)
	}
	if err := config.WriteKey(key, evidencetest.Ed25519("publisher publisher")); err != nil {
		t.Fatal(err)
	}
	debian := debianPackages(t)
	paragraphs := strings.SplitAfterN(debian, "\n\n", 31)
	for name, list := range map[string]string{"Debian's own list": debian, "30 packages": strings.Join(paragraphs[:30], "")} {
		h := newBenchHouse(t, 0, "BENCH_SIGN=1")
		url, err := os.ReadFile(filepath.Join(h.dir, "nats.ready"))
		if err != nil {
			t.Fatal(err)
		}
		dir, date := t.TempDir(), time.Now().Add(-time.Hour)
		var all []time.Duration
		command := 0.0 // peak memory
		for run := range runs {
			changed := strings.Replace(list, "\nVersion: ", fmt.Sprintf("\nVersion: %d:", run+10), 1)
			changed = strings.Replace(changed, "\nSHA256: ", fmt.Sprintf("\nSHA256: %08x", run), 1)
			at := strings.Index(changed, fmt.Sprintf("\nSHA256: %08x", run)) + len("\nSHA256: ") + 64
			changed = changed[:at] + changed[at+8:] // the digest stays as long as it is
			release := writeRepository(t, dir, changed, date.Add(time.Duration(run)*time.Minute))
			cmd := exec.CommandContext(t.Context(), program, "index", "sign", release, "--name", "publisher", "--key", key,
				"--trust", filepath.Join(h.dir, "policy.json"), "--nats-url", string(url), "--nats-seed", filepath.Join(h.dir, "publisher-publisher.seed"))
			var said bytes.Buffer
			cmd.Stdout, cmd.Stderr = &said, &said
			began := time.Now()
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			ended := make(chan struct{})
			var peak sync.WaitGroup
			peak.Go(func() { command = max(command, peakUntil(cmd.Process.Pid, ended)) })
			err := cmd.Wait()
			took := time.Since(began)
			close(ended)
			peak.Wait()
			if err != nil {
				t.Fatalf("%v\n%s", err, said.String())
			}
			if run > 0 { // the first one is read without a list before it
				all = append(all, took)
			}
		}
		slices.Sort(all)
		t.Logf("%s, %d packages: median %v, most %v; peak memory in MiB: command %.0f, signer %.0f, coordinator %.0f",
			name, strings.Count(list, "\nPackage: ")+1, all[len(all)/2], all[len(all)-1], command,
			peakRSS(t, h.processes["signer"].Process.Pid), peakRSS(t, h.processes["coordinator"].Process.Pid))
	}
}

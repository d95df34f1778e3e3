package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// writeSaved writes files into dir that users might make but reprosign would not: an
// armored signature, a keyring with two certificates, and a policy with mistakes, both as
// YAML and signed.
func (w *fixture) writeSaved(t testing.TB, dir string) {
	t.Helper()
	write(t, filepath.Join(dir, "hello-0000_2.10-3_amd64.deb.asc"), openpgp.Armor(w.first.Signatures[0]), nil)
	write(t, filepath.Join(dir, "keyring.asc"), slices.Concat(evidencetest.Certify(t, "other").Armor(), w.Certificate.Armor()), nil)
	useless := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Rebuilders[0].Architectures = []string{"amd64,arm64"}
		p.Suites[0].Backends, p.Suites[0].Kinds = []string{"debain"}, []string{"debs"}
	}})
	yaml, err := useless.Policy.YAML()
	write(t, filepath.Join(dir, "unusable.yaml"), yaml, err)
	signed, err := useless.Envelope.Encode()
	write(t, filepath.Join(dir, "unusable.json"), signed, err)
}

// resaveLikeWindows is the script command "saved FROM TO". It copies a file as a Windows
// editor might save it: with CRLF line endings, indented JSON, a header in an armored
// signature and, except in .asc files, a byte order mark.
func resaveLikeWindows(ts *testscript.TestScript, _ bool, args []string) {
	text := []byte(ts.ReadFile(args[0]))
	if filepath.Ext(args[0]) == ".json" {
		var pretty bytes.Buffer
		ts.Check(json.Indent(&pretty, text, "", "  "))
		text = pretty.Bytes()
	}
	text = bytes.Replace(text, []byte("SIGNATURE-----\n"), []byte("SIGNATURE-----\nVersion: GnuPG v2\n"), 1)
	text = bytes.ReplaceAll(append(text, '\n'), []byte("\n"), []byte("\r\n"))
	if filepath.Ext(args[0]) != ".asc" {
		text = append([]byte("\ufeff"), text...)
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), text, 0o600))
}

// repeat is the script command "repeat FILE BEGIN PART N". It writes BEGIN followed by N
// copies of PART to FILE.
func repeat(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[3])
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(args[1]+strings.Repeat(args[2], n)), 0o600))
}

// wantSmallMemory is the script command "small status N ARGS…": it is like status, and fails if the
// program needs 512 MiB of memory or more.
func wantSmallMemory(ts *testscript.TestScript, _ bool, args []string) {
	const most = 512 << 10 // in KiB, as the kernel counts
	wantStatus(ts, false, args[1:])
	cmd := exec.Command("reprosign-memory", args[2:]...)
	cmd.Dir, cmd.Env = ts.MkAbs("."), []string{"HOME=" + ts.MkAbs("."), "PATH=" + ts.Getenv("PATH")}
	out, err := cmd.Output()
	ts.Check(err)
	used, err := strconv.Atoi(strings.TrimSpace(string(out)))
	ts.Check(err)
	if used >= most {
		ts.Fatalf("it needed %d KiB of memory", used)
	}
}

// printMemory runs the command and prints its peak memory use in KiB. The kernel's resource
// usage of an exited process would not do, because it includes the memory of the parent
// process.
func printMemory() {
	run(context.Background(), os.Args[1:], os.Stdin, io.Discard, io.Discard, os.Environ())
	status, err := os.ReadFile("/proc/self/status")
	most := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(status)
	if err != nil || most == nil {
		fmt.Fprintf(os.Stderr, "no VmHWM in %s: %v\n", status, err)
		os.Exit(1)
	}
	fmt.Printf("%s\n", most[1])
}

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestNoCommandRequestsASignatureForAVersionThatDpkgRefuses(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	const control = "Package: app\nVersion: v1.5.5\nArchitecture: all\n"
	deb, release := filepath.Join(p.dir, "app.deb"), filepath.Join(p.dir, "Release")
	write(t, deb, debOf(t, control), nil)
	list := fmt.Appendf(nil, "%sFilename: app.deb\nSize: 1\nSHA256: %v\n", control, attest.SHA256(nil))
	write(t, filepath.Join(p.dir, "Packages"), list, nil)
	write(t, release, fmt.Appendf(nil, "Suite: stable\nDate: Fri, 02 Jan 2026 03:04:05 UTC\nSHA256:\n %v %d Packages\n", attest.SHA256(list), len(list)), nil)
	for _, command := range [][]string{{"publish", t.TempDir(), deb}, {"index", "check", release}, {"index", "sign", release}} {
		if out := p.run(t, failure.Refused, command...); !strings.Contains(out, `in the field Version; write "1.5.5"`) {
			t.Errorf("%q does not name the right spelling:\n%s", command, out)
		}
	}
	if n := p.signing.made(); n != 0 {
		t.Errorf("%d indexes were signed, want 0", n)
	}
}

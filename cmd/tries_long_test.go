//go:build long

package cmd_test

import (
	"bufio"
	"bytes"
	"errors"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

func TestLongAPublishedPackageIsTriedInOtherWaysAfterAConflict(t *testing.T) {
	t.Parallel()
	program := buildCommand(t, t.TempDir())
	t.Run("by import, three times at most", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		first := u.imports(t, 1)[0]
		u.allBuild(t, first, u.other, coordinator.Conflict)
		second := u.imports(t, 1)[0]
		u.allFail(t, second, attest.BuildFailed)
		u.awaitState(t, second, coordinator.Conflict)
		third := u.imports(t, 1)[0]
		if request := u.requestOf(t, third).Request.Payload; bytes.Contains(request, []byte("nocheck")) {
			t.Errorf("the tests do not run: %s", request)
		}
		u.allBuild(t, third, u.other, coordinator.Conflict)
		u.imports(t, 0)
	})
	t.Run("also of a later attempt", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		first := u.imports(t, 1)[0]
		u.allFail(t, first, attest.InfraError)
		second := u.await(t, first, "followed by another attempt", func(s *status) bool { return s.Newest != first }).Newest
		u.allBuild(t, second, u.other, coordinator.Conflict)
		u.allBuild(t, u.imports(t, 1)[0], u.published, coordinator.Signed)
	})
	t.Run("also after a fault of the mirror", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		u.allBuild(t, u.imports(t, 1)[0], u.other, coordinator.Conflict)
		if err := os.Rename(u.pool, u.pool+".away"); err != nil {
			t.Fatal(err)
		}
		u.imports(t, 0)
		if err := os.Rename(u.pool+".away", u.pool); err != nil {
			t.Fatal(err)
		}
		u.imports(t, 1)
	})
	t.Run("unless rebuilders differ from one another", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		release := u.imports(t, 1)[0]
		u.awaitState(t, release, coordinator.Building)
		for _, key := range u.Rebuilders {
			u.publish(t, key.Name(), u.statement(t, release, key, build(t, "1.0", key.Name(), u.other.artifacts[0].Name)))
		}
		u.awaitState(t, release, coordinator.Conflict)
		u.imports(t, 0)
	})
	t.Run("by submit, if it waits", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		cmd := u.command(t, "submit", "pkg:deb/debian/hello", "--wait", "--timeout", patience.String())
		cmd.Stdout = t.Output()
		said, err := cmd.StderrPipe()
		if err := errors.Join(err, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		var releases []attest.Digest
		for lines := bufio.NewScanner(said); lines.Scan(); {
			t.Log(lines.Text())
			release, err := attest.ParseDigest(regexp.MustCompile(`[0-9a-f]{64}`).FindString(lines.Text()))
			if err != nil || slices.Contains(releases, release) {
				continue
			}
			if releases = append(releases, release); len(releases) == 1 {
				u.allBuild(t, release, u.other, coordinator.Conflict)
			} else {
				u.allBuild(t, release, u.published, coordinator.Signed)
			}
		}
		if err := cmd.Wait(); err != nil || len(releases) != 2 {
			t.Errorf("after %d releases: %v", len(releases), err)
		}
	})
}

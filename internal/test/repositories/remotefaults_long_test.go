//go:build long

package repositories_test

import (
	"os"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongAHostThatHangsEndsTheCommandAtItsTimeout(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, job("1.[01]"))
	hook := v.in("host.git/hooks/pre-receive")
	testkit.Check(t, os.WriteFile(hook, []byte("#!/bin/sh\nexec sleep 600\n"), 0o755))
	v.shell(failure.Timeout, job("1.2")+" --timeout 15s", "within 15s", "run this command again")
	const rollback = `reprosign rollback hello --remote "$REMOTE" --key alice.pem --key bob.pem`
	v.shell(failure.Timeout, rollback+" --timeout 15s", "within 15s")

	testkit.Check(t, os.Remove(hook))
	v.shell(failure.OK, rollback)
	v.wantServed("1.0")
}

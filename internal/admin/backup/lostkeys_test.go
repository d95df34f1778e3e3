package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARestoreWarnsOfARebuilderKeyThatWasReplacedSinceTheBackup(t *testing.T) {
	t.Parallel()
	f := newSignedFixture(t, "rebuilder")
	in := testkit.Must(setup.ReadExisting(setup.Place{Dir: f.Dir}))
	chain := testkit.Must(chainOf([]*attest.Envelope{f.sealed}))
	var warnings string
	o := RestoreOptions{Warn: func(format string, args ...any) { warnings += fmt.Sprintf(format, args...) }}
	o.warnOfRetiredRebuilder(in, chain)
	if warnings != "" {
		t.Fatalf("while the policy names the key, the restore warns: %s", warnings)
	}

	next := f.policy
	next.Serial++
	next.Previous = chain.Newest().Digest
	next.Rebuilders = slices.Clone(next.Rebuilders)
	next.Rebuilders[0].Key = testkit.Must(attest.NewVerifierKey(f.key.Name(), evidencetest.Ed25519("next rebuilder").Public()))
	testkit.Check(t, chain.Add(f.world.Seal(t, next)))
	o.warnOfRetiredRebuilder(in, chain)
	if !strings.Contains(warnings, "a key that policy 2 no longer names") {
		t.Errorf("after the key was replaced, the restore warns: %q", warnings)
	}
}

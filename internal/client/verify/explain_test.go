package verify_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
)

func TestOldEvidenceThatIsRefusedGetsAdviceForItsCause(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]string{
		evidence.ErrOtherInstallation: "use the trust file of the installation that published the file",
		evidence.ErrStolen:            "no proof changes that",
		evidence.ErrEnded:             "tell the admins",
	} {
		found := false
		for _, aged := range evidencetest.Ageds(t) {
			if found || aged.Bundle == nil || !errors.Is(aged.Refused, cause) {
				continue
			}
			found = true
			r := verify.Files([]string{"file"}, writeBundle(t, aged.Bundle), aged.Trust, verify.Options{})[0]
			if advice := strings.Join(failure.Advice(r.Err()), "\n"); failure.StatusOf(r.Err()) != failure.Unverified || !strings.Contains(advice, want) {
				t.Errorf("%s: %v; advice %q, want %q", aged.Name, r.Err(), advice, want)
			}
		}
		if !found {
			t.Errorf("no example of %v", cause)
		}
	}
}

package usage_test

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/usage"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// The scripts mistakes.txtar of cmd/reprosign have the mistakes that need neither a real
// coordinator nor a second user.
func TestAMistakeGetsANextStepAndKeepsItsStatus(t *testing.T) {
	t.Parallel()
	c := usage.Command{
		Path: "reprosign submit", Flags: map[string]string{"arch": "x86_64"}, Key: "admin.pem",
		Downloaded: &policy.Policy{Serial: 1, Rebuilders: []policy.Rebuilder{{Architectures: []string{"arm64", "amd64"}}}},
	}
	for want, cause := range map[string]error{
		"pass --arch as policy 1 spells it: amd64, arm64": &bus.Error{Message: "any words", Code: bus.CodeTooFewOperators},
		"admin.pem is not this publisher's key":           &bus.Error{Message: "any words", Code: bus.CodeWrongKey},
		"namei -l private/nats.seed":                      &fs.PathError{Op: "open", Path: "private/nats.seed", Err: fs.ErrPermission},
	} {
		err := c.Explain(failure.New(failure.Denied, cause))
		if advice := strings.Join(failure.Advice(err), "\n"); !strings.Contains(advice, want) {
			t.Errorf("%v: the advice is %q, want %q", cause, advice, want)
		}
		if status := failure.StatusOf(err); status != failure.Denied {
			t.Errorf("%v: the status is %d", cause, status)
		}
	}
}

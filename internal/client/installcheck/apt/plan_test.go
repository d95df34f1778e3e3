package apt

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

func TestOnlyAPlanThatTheUserMeansAsARemovalIsOne(t *testing.T) {
	t.Parallel()
	hello := []string{"hello"}
	own := []string{installcheck.OwnPackage}
	for _, c := range []struct {
		plan plan
		want bool
	}{
		{plan{removals: hello, command: []string{"apt", "autoremove"}}, true},
		{plan{removals: hello}, true},
		{plan{removals: own, command: []string{"apt", "remove", installcheck.OwnPackage}}, true},
		{plan{removals: own, command: []string{"apt", "autoremove"}}, false},
		{plan{removals: hello, command: []string{"apt", "full-upgrade"}}, false},
		{plan{removals: hello, installs: []install{{path: "/other.deb"}}}, false},
		{plan{removals: hello, parseErr: errors.New("a line may hide a file")}, false},
	} {
		if got := c.plan.IsRemoval(); got != c.want {
			t.Errorf("%+v: IsRemoval = %t", c.plan, got)
		}
	}
}

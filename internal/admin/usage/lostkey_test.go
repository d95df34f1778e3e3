package usage_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/admin/usage"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestALostKeyGetsTheWaysOutThatItsOwnerHas(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	missing := func(file string) error {
		_, err := config.LoadPrivateKey(filepath.Join(dir, file))
		return err
	}
	for name, test := range map[string]struct {
		err       error
		threshold int // of two admins
		want      string
	}{
		"an admin with a backup":     {missing("private/admin/admin-1.pem"), 2, "-C " + dir + " --strip-components=1 settings/private/admin/admin-1.pem`"},
		"an admin who can be spared": {missing("private/admin/admin-1.pem"), 1, "to another admin (admin-2)"},
		"an admin who is needed":     {missing("private/admin/admin-1.pem"), 2, "too few admins are left"},
		"an admin with a new key":    {policyedit.ErrNotAdmin, 1, "a backup has it"},
		"a publisher with a backup":  {missing("private/publisher/nats.seed"), 1, "settings/private/publisher/nats.seed`"},
		"a publisher without":        {missing("private/publisher/publisher.pem"), 1, "--replace-key " + dir + "-new/publisher-request.txt"},
		"any other role":             {missing("approver.pem"), 1, "docs/operate/lost-key.md"},
	} {
		p := evidencetest.New(t, evidencetest.Options{}).Policy
		p.Admins.Threshold = test.threshold
		c := usage.Command{Downloaded: &p, Owner: setup.KeyOwner{Role: "publisher", Name: "ci", Dir: dir}}
		if advice := strings.Join(failure.Advice(c.Explain(test.err)), "\n"); !strings.Contains(advice, test.want) {
			t.Errorf("%s: the advice lacks %q:\n%s", name, test.want, advice)
		}
	}
}

func TestOnlyTheKeyThatACommandSignsWithIsTakenForAnAdminKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	key, seed := filepath.Join(dir, "ann.pem"), filepath.Join(dir, "mistyped.seed")
	p := evidencetest.New(t, evidencetest.Options{}).Policy
	for _, c := range []usage.Command{
		{Path: "reprosign policy edit", Key: "[other.pem," + key + "]", Downloaded: &p},
		{Path: "reprosign withdraw", Flags: map[string]string{"as": "admin"}, Key: key, Downloaded: &p},
	} {
		for file, want := range map[string]bool{key: true, seed: false} {
			_, _, err := config.ReadKeyFile(file)
			if advice := strings.Join(failure.Advice(c.Explain(err)), "\n"); strings.Contains(advice, "admin key") != want {
				t.Errorf("%s without %s: %s", c.Path, file, advice)
			}
		}
	}
}

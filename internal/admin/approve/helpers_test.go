package approve_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/approve"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) {
	for name, value := range map[string]string{
		"GIT_CONFIG_GLOBAL": os.DevNull, "GIT_CONFIG_NOSYSTEM": "1", "GIT_COMMITTER_NAME": "Tagger", "GIT_COMMITTER_EMAIL": "tagger@example.org",
	} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// fixture is a directory with an image to approve and the approvers' keys 1.pem to 3.pem,
// of which two must sign. The key 4.pem is not in the policy.
type fixture struct {
	*evidencetest.World

	t     *testing.T
	dir   string
	shown string // the text of the last confirmation prompt
}

func newFixture(t *testing.T, o evidencetest.Options) *fixture {
	t.Helper()
	o.Approvals = true
	d := &fixture{World: evidencetest.New(t, o), t: t, dir: t.TempDir()}
	for _, n := range []string{"1", "2", "3", "4"} {
		testkit.Check(t, config.WriteKey(d.path(n+".pem"), evidencetest.Ed25519("approver approver-"+n)))
	}
	d.write(evidencetest.ImageName, string(d.NewApprovedFile().Content))
	return d
}

func (d *fixture) path(name string) string { return filepath.Join(d.dir, name) }

func (d *fixture) write(name, content string) string {
	d.t.Helper()
	testkit.Check(d.t, os.WriteFile(d.path(name), []byte(content), 0o600))
	return d.path(name)
}

// read returns the content of a file, or "" if it cannot be read.
func (d *fixture) read(name string) string {
	data, _ := os.ReadFile(d.path(name))
	return string(data)
}

func (d *fixture) writeApproval(name string, e *attest.Envelope) string {
	d.t.Helper()
	data, err := e.Encode()
	testkit.Check(d.t, err)
	return d.write(name, string(data))
}

// approver returns the person with the key N.pem, who knows the newest policy.
func (d *fixture) approver(n string) approve.Approver {
	return approve.Approver{
		Keys: []string{d.path(n + ".pem")}, Dir: d.dir, Policy: d.Version, Newest: true,
		Confirm: func(_ context.Context, lines []string) error {
			d.shown = strings.Join(lines, "\n")
			return nil
		},
	}
}

// begin starts an approval as the first approver, and writes it to a.json. If q is about a
// tag, dir is the Git repository.
func (d *fixture) begin(dir string, q approve.Request) (*approve.Result, error) {
	p := d.approver("1")
	p.Dir, p.Out, p.Force = dir, d.path("a.json"), true
	q.Suite, q.Reason, q.ValidFor = evidencetest.Suite, "a reason", time.Hour
	return p.Begin(d.t.Context(), q)
}

func (d *fixture) beginImage() *approve.Result {
	d.t.Helper()
	r, err := d.begin("", approve.Request{File: d.path(evidencetest.ImageName)})
	testkit.Check(d.t, err)
	return r
}

func expectError(t *testing.T, err error, status int, text string) {
	t.Helper()
	if failure.StatusOf(err) != status || !strings.Contains(err.Error(), text) {
		t.Errorf("error %v with status %d, expected %q with %d", err, failure.StatusOf(err), text, status)
	}
}

func expectText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("expected %q in:\n%s", part, text)
		}
	}
}

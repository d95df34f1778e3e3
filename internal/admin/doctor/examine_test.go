package doctor

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// examine examines a directory with these files, and returns what a person would read.
func examine(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "DIR", dir)), mode(name)); err != nil {
			t.Fatal(err)
		}
	}
	findings, err := Examine(t.Context(), Options{Dir: dir, Run: "reprosign run"})
	if err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	for _, f := range Brief(findings) {
		fmt.Fprintf(&said, "%s: %s\n", f.Level, f.Summary())
	}
	return said.String()
}

// mode returns the mode of a file that [examine] writes.
func mode(name string) os.FileMode {
	if strings.HasPrefix(name, "private/") {
		return 0o600
	}
	return 0o644
}

func want(t *testing.T, said string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(said, text) {
			t.Errorf("%q is missing in:\n%s", text, said)
		}
	}
}

func answering(t *testing.T, status int, body string) (address string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().(*net.TCPAddr).String()
}

func TestEachProcessIsReportedWhateverIsWrongWithTheOthers(t *testing.T) {
	t.Parallel()
	said := examine(t, map[string]string{
		"coordinator.toml": fmt.Sprintf("listen = %q\npolicy = 'DIR/gone.json'", answering(t, 200, `{"started":true}`)),
		"signer.toml":      fmt.Sprintf("listen = %q", answering(t, 200, `{"failing":["hsm: locked"]}`)),
		"dashboard.toml":   fmt.Sprintf("metrics = %q", answering(t, 404, "")),
		"rebuilder-1.toml": "listen = ",
		"rebuilder-2.toml": "",
		"signer-old.toml":  "not in use",
	})
	want(t, said,
		"ok: process coordinator runs", "stopped: process signer is not ready (hsm: locked)", "problem: process dashboard cannot be examined",
		"problem: the configuration of rebuilder-1 cannot be read", "note: process rebuilder-2 is not examined", "problem: the pinned policy cannot be read")
	if strings.Contains(said, "signer-old") || !strings.HasSuffix(said, "(hsm: locked)\n") {
		t.Errorf("the worst finding is not the last, or a spare file counts:\n%s", said)
	}
}

func TestATagRuleThatAPublisherCanBypassIsAWarning(t *testing.T) {
	t.Parallel()
	for source, warned := range map[string]bool{"hello": true, "*": false} {
		w := evidencetest.New(t, evidencetest.FromGit(evidencetest.TagRule(source, "ann")))
		said := examine(t, map[string]string{
			"rebuilder.toml": "policy = 'DIR/policy.json'",
			"policy.json":    string(testkit.Must(w.Version.Envelope.Encode())),
		})
		if strings.Contains(said, "warning: suite stable also releases sources without tag keys") != warned {
			t.Errorf("with a rule for %s:\n%s", source, said)
		}
	}
}

func TestTheCoordinatorsCopyOfThePolicyIsNotJudgedWhileItReportsANewerOne(t *testing.T) {
	t.Parallel()
	saved := evidencetest.New(t, evidencetest.Options{}).Version
	for ahead, judged := range []bool{true, false} {
		inForce := saved.Policy
		inForce.Serial += uint64(ahead)
		findings := testkit.Must(json.Marshal(health.OfPolicy(&inForce, inForce.Issued.Time())))
		address := answering(t, 200, fmt.Sprintf(`{"started":true,"findings":%s}`, findings))
		said := examine(t, map[string]string{
			"coordinator.toml":           fmt.Sprintf("listen = %q\nstate = 'DIR/state'", address),
			"state/" + health.PolicyFile: string(testkit.Must(saved.Envelope.Encode())),
		})
		if strings.Contains(said, "the log has no witnesses") != judged {
			t.Errorf("the copy has policy %d, and policy %d is in force:\n%s", saved.Serial, inForce.Serial, said)
		}
	}
}

func TestAScheduledRebuilderIsNotExpectedToRun(t *testing.T) {
	t.Parallel()
	said := examine(t, map[string]string{"rebuilder.toml": fmt.Sprintf("listen = %q\n[once]\nevery = '1h'", answering(t, 404, ""))})
	want(t, said, "ok: process rebuilder runs on a schedule, every 1h")
}

func TestWhatAnswersAtTheAddressOfAProcessThatWasNotStartedIsNotAsked(t *testing.T) {
	t.Parallel()
	want(t, examine(t, map[string]string{
		"witness.toml":   fmt.Sprintf("metrics = %q", answering(t, 200, `{"started":true}`)),
		"processes.toml": "[[process]]\nname = 'witness'\nprogram = 'reprosign'\nargs = ['witness', '--config', 'DIR/witness.toml']",
	}), "problem: no process of the installation runs")
}

func TestABackupThatIsOlderThanAWeekIsAWarning(t *testing.T) {
	t.Parallel()
	made := func(ago time.Duration) string {
		return fmt.Sprintf(`{"time":%q,"file":"b.age"}`, time.Now().Add(-ago).Format(time.RFC3339))
	}
	for record, text := range map[string]string{
		"":                          "note: no backup was made since",
		"{":                         "warning: the time of the last backup is not known",
		made(oldBackup - time.Hour): "ok: the last backup was made on",
		made(oldBackup + time.Hour): "warning: the last backup was made on",
	} {
		files := map[string]string{"coordinator.toml": "state = 'DIR/state/coordinator'"}
		if record != "" {
			files["state/backup/last.json"] = record
		}
		want(t, examine(t, files), text)
	}
}

func TestThereMustBeSomethingToExamine(t *testing.T) {
	t.Parallel()
	for _, o := range []Options{{}, {Dir: t.TempDir()}, {Dir: filepath.Join(t.TempDir(), "none")}} {
		if _, err := Examine(t.Context(), o); failure.StatusOf(err) != failure.Usage {
			t.Errorf("%q: %v", o.Dir, err)
		}
	}
}

func TestOfSeveralCertificatesThatAreWellTheOneThatEndsFirstIsShown(t *testing.T) {
	t.Parallel()
	well := func(text string) health.Finding {
		return health.Finding{Level: health.OK, Topic: health.Certificate, Text: text}
	}
	late, early := well("late"), well("early")
	late.Ends, early.Ends = 2, 1
	if got := Brief([]health.Finding{well("endless"), late, early}); len(got) != 1 || got[0].Text != "early (and 2 more ok)" {
		t.Errorf("got %+v", got)
	}
}

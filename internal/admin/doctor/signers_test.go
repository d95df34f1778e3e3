package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

func TestASignerThatDoesNotRunHereStopsSigningOnlyIfNoOtherWorks(t *testing.T) {
	t.Parallel()
	for coordinatorSays, text := range map[string]string{
		`{"level":"problem","topic":"signer"}`:            "stopped: process signer does not answer",
		`{"level":"ok","topic":"signer","name":"second"}`: "problem: process signer does not answer",
		`{"level":"ok","topic":"signer"}`:                 "note: the signer of this machine has just stopped",
	} {
		said := examine(t, map[string]string{
			"coordinator.toml":             fmt.Sprintf("listen = %q", answering(t, 200, `{"started":true,"findings":[`+coordinatorSays+`]}`)),
			"signer.toml":                  fmt.Sprintf("listen = %q", postgrestest.Address(t)),
			"private/signer/statement.pem": "",
		})
		if !strings.Contains(said, text) || strings.Contains(said, "stopped:") != strings.HasPrefix(text, "stopped:") {
			t.Errorf("want %q, got:\n%s", text, said)
		}
	}
}

func TestASignerCountsAsMovedOnceItHasHandedOverItsKeys(t *testing.T) {
	t.Parallel()
	said := examine(t, map[string]string{
		"coordinator.toml":           fmt.Sprintf("listen = %q", answering(t, 200, `{"started":true,"findings":[{"level":"ok","topic":"signer"}]}`)),
		"signer.toml":                fmt.Sprintf("listen = %q", postgrestest.Address(t)),
		"private/signer/handed-over": "",
	})
	want(t, said, "note: this machine has the configuration of a signer that was moved")
}

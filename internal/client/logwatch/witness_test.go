package logwatch

import (
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestAWitnessIsToldTheOriginsOfLogsWhereKeysHaveOtherNames(t *testing.T) {
	t.Parallel()
	key := evidencetest.Ed25519Key(t, "log", "log.example.org").VerifierKey
	for setting, want := range map[string]string{
		key.String():                              "log.example.org",
		"example.com/log42 " + key.String():       "example.com/log42",
		"Log 42 of example.com " + key.String():   "Log 42 of example.com",
		"example.com/log42":                       "",
		key.String() + " example.com/log42":       "",
		"example.com/log42 " + key.String() + " ": "",
	} {
		logs, err := parseLogs([]string{setting})
		if want == "" {
			if err == nil {
				t.Errorf("%q: taken as %v", setting, logs)
			}
			continue
		}
		if err != nil || logs[0].Origin != want || logs[0].Key.String() != key.String() {
			t.Errorf("%q: %v, %v; want origin %q", setting, logs, err, want)
		}
	}
}

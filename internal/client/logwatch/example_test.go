package logwatch

import (
	"testing"

	"github.com/reprosign/reprosign/internal/base/config/configtest"
)

func TestTheAnnotatedWitnessExampleHasEverySetting(t *testing.T) {
	s := configtest.Example(t, "../../../deploy/config/witness.toml", DefaultWitness())
	if _, err := parseLogs(s.Logs); err != nil {
		t.Error(err)
	}
}

func TestTheAnnotatedMonitorExampleHasEverySetting(t *testing.T) {
	defaults := DefaultMonitor()
	s := configtest.Example(t, "../../../deploy/config/monitor.toml", defaults)
	if s.Patience != defaults.Patience || s.Every != defaults.Every {
		t.Errorf("the example differs from the defaults: %+v", s)
	}
}

package policy

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// Monitor is a process that watches the log, and may report alarms to the coordinators. It
// signs no statement and no verdict depends on it, so it has only a key for logging in to
// the NATS server. A monitor that only reads the log need not be in the policy.
type Monitor struct {
	Name string `json:"name"`
	NATS string `json:"nats"`
}

// checkMonitors checks the monitors. It calls checkUnique to refuse a key that another party holds.
func (p Policy) checkMonitors(checkUnique func(key attest.Digest, holder string) error) error {
	if p.Monitors == nil {
		return nil
	}
	if err := checkCount("monitors", len(p.Monitors), 1, MaxParties); err != nil {
		return err
	}
	var names []string
	for _, m := range p.Monitors {
		who := fmt.Sprintf("monitor %q", clip(m.Name))
		key, err := parseNKey(m.NATS)
		if err != nil {
			return fmt.Errorf("%s: %w", who, err)
		}
		if err := checkUnique(key, "the NATS connection of "+who); err != nil {
			return err
		}
		names = append(names, m.Name)
	}
	return checkList("monitor", names, attest.CheckName)
}

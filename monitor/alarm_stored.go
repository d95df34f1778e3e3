package monitor

import "github.com/reprosign/reprosign/attest"

// StoredAlarms reads the alarms about log from the monitor's state directory dir, oldest
// first. standing are the alarms whose condition held at the last pass, and happened are
// the alarms about events. It may be called while the monitor is running.
func StoredAlarms(dir string, log Source) (standing, happened []Alarm, err error) {
	// The origin is left empty, because an existing directory is found by the digest of the
	// source alone. The digest for load is left zero, because only a new state records it.
	store := stateDir{dir: stateDirPath(dir, "", attest.SHA256([]byte(log.String())))}
	s, err := store.load(attest.Digest{})
	if err != nil {
		return nil, nil, err
	}
	for _, a := range s.Alarms {
		if a.Stands {
			standing = append(standing, a.Alarm)
		} else if a.Happened {
			happened = append(happened, a.Alarm)
		}
	}
	return standing, happened, nil
}

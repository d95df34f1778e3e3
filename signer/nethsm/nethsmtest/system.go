package nethsmtest

import (
	"crypto/rand"
	"net/http"
	"time"
)

// countInterval is how often the device stores the counts of signatures. A backup has only what was stored.
const countInterval = time.Hour

// writeCounts marks all counts of signatures as stored, if another countInterval has
// passed.
func (s *Server) writeCounts() {
	passed := s.now().Sub(s.countsWritten).Truncate(countInterval)
	if passed <= 0 {
		return
	}
	s.countsWritten = s.countsWritten.Add(passed)
	for _, keys := range s.contents.Keys {
		for _, k := range keys {
			k.unwritten = 0
		}
	}
}

func (c *call) deviceID() string {
	if c.contents.DeviceID == "" {
		c.contents.DeviceID, c.changed = rand.Text()[:10], true
	}
	return c.contents.DeviceID
}

// getSystemInfo responds like the firmware when it runs without hardware.
func getSystemInfo(c *call) reply {
	return c.withETag(encoded(http.StatusOK, map[string]any{
		"softwareVersion": c.version,
		"softwareBuild":   "reprosign-softhsm",
		"firmwareVersion": "N/A",
		"hardwareVersion": "N/A",
		"deviceId":        c.deviceID(),
		"akPub":           struct{}{},
		"pcr":             struct{}{},
	}))
}

// clock returns the device's own time, which clients can set.
func (s *Server) clock() time.Time {
	return time.Unix(s.now().Unix()+s.contents.ClockAhead, 0)
}

func (c *call) setClock(at time.Time) {
	c.contents.ClockAhead, c.changed = at.Unix()-c.now().Unix(), true
}

func parseTime(text string) (time.Time, *reply) {
	at, err := time.Parse(time.RFC3339, text)
	if _, offset := at.Zone(); err != nil || offset != 0 {
		return at, new(message(http.StatusBadRequest, "Invalid system time: RFC 3339 with offset 0 expected"))
	}
	return at, nil
}

func putTime(c *call) reply {
	var request struct {
		Time string `json:"time"`
	}
	if refusal := c.decode(&request); refusal != nil {
		return *refusal
	}
	at, refusal := parseTime(request.Time)
	if refusal != nil {
		return *refusal
	}
	c.setClock(at)
	return empty(http.StatusNoContent)
}

type boot struct {
	Status string `json:"status"`
}

func getUnattendedBoot(c *call) reply {
	setting := boot{"off"}
	if c.contents.Unattended || c.file != "" && !c.contents.Attended { // a device from Load starts unlocked unless a client turned that off
		setting.Status = "on"
	}
	return c.withETag(encoded(http.StatusOK, setting))
}

func putUnattendedBoot(c *call) reply {
	var request boot
	if refusal := c.decode(&request); refusal != nil {
		return *refusal
	}
	if request.Status != "on" && request.Status != "off" {
		return message(http.StatusBadRequest, "Invalid data for JSON schema: Invalid status data, expected 'on' or 'off'..")
	}
	c.contents.Unattended, c.contents.Attended, c.changed = request.Status == "on", request.Status == "off", true
	return empty(http.StatusNoContent)
}

func putUnlockPassphrase(c *call) reply { return c.replacePassphrase("unlock", &c.contents.Unlock) }
func putBackupPassphrase(c *call) reply { return c.replacePassphrase("backup", &c.contents.Backup) }

// replacePassphrase replaces *stored, the unlock or backup passphrase. If it was never set,
// the current passphrase is "". A wrong current passphrase does not count as a failed
// login.
func (c *call) replacePassphrase(name string, stored *passphrase) reply {
	var request struct {
		New     string  `json:"newPassphrase"`
		Current *string `json:"currentPassphrase"`
	}
	if refusal := c.decode(&request); refusal != nil {
		return *refusal
	}
	if request.Current == nil {
		return message(http.StatusBadRequest, "Invalid data for JSON schema: currentPassphrase is missing")
	}
	if refusal := checkPassphrase("passphrase", request.New); refusal != nil {
		return *refusal
	}
	// first is true if the client sets the passphrase for the first time.
	if first := stored.Hash == nil && *request.Current == ""; !first && !stored.matches(*request.Current) {
		return message(http.StatusForbidden, "%s passphrase is incorrect.", name)
	}
	*stored, c.changed = newPassphrase(request.New), true
	return empty(http.StatusNoContent)
}

package monitor

import (
	"net/http"
	"time"
)

// Over returns an HTTP source that uses the transport t.
func Over(base string, t http.RoundTripper) Source {
	return &httpSource{bases: []string{base}, client: &http.Client{Transport: t}, pause: firstPause}
}

// Hasten makes an HTTP source retry almost immediately.
func Hasten(s Source) {
	if w, ok := s.(*httpSource); ok {
		w.pause = time.Microsecond
	}
}

// HastenWebhook makes the monitor retry its webhook almost immediately.
func (m *Monitor) HastenWebhook() { m.hook.pause = time.Microsecond }

// ParseCounts parses a signer's signature counts. It returns the counts by certificate, and
// the number of signatures that the signer never saw.
func ParseCounts(data []byte) (made map[string]int64, unseen int64, err error) {
	c, err := parseCounts(data)
	return c.made, c.unseen, err
}

// ParseState parses the monitor's state file.
var ParseState = parseState

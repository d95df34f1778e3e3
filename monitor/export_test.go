package monitor

import (
	"net/http"
	"time"
)

// Over returns a source over HTTP with a transport of the test's own.
func Over(base string, t http.RoundTripper) Source {
	return &httpSource{bases: []string{base}, client: &http.Client{Transport: t}, pause: firstPause}
}

// Hasten makes a source over HTTP try again at once.
func Hasten(s Source) {
	if w, ok := s.(*httpSource); ok {
		w.pause = time.Microsecond
	}
}

// HastenWebhook makes a monitor post again at once.
func (m *Monitor) HastenWebhook() { m.hook.pause = time.Microsecond }

// ParseCounts returns a signer's counts of signatures: by certificate, and those that it never saw.
func ParseCounts(data []byte) (made map[string]int64, unseen int64, err error) {
	c, err := parseCounts(data)
	return c.made, c.unseen, err
}

// ParseState reads a state as the memory does.
var ParseState = parseState

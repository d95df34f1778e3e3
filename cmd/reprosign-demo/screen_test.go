package main

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWithoutATerminalEveryEventIsAPlainLine(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	s := &screen{out: &out, start: time.Now()}
	s.live("building")
	s.good("alpha", "agrees")
	s.clearLive()
	if text := out.String(); strings.ContainsAny(text, "\x1b\r") || !strings.HasSuffix(text, "alpha        agrees\n") {
		t.Errorf("got %q", text)
	}
}

func TestEventsStandAboveTheLiveLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		s := &screen{out: &out, start: time.Now(), width: 20}
		s.live("waiting for gamma")
		s.line("event")
		s.clearLive()
		want := eraseLine + "     0s waiting fo…" + eraseLine + "event\n" + "     0s waiting fo…" + eraseLine
		if got := out.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestWithoutATerminalALongWaitSaysWhatItIsFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		s := &screen{out: &out, start: time.Now()}
		stop := s.startRefresh(t.Context())
		s.live("building")
		<-time.After(longestSilence * 5 / 2)
		stop()
		if got, want := out.String(), "  10.0s ...          building\n  20.0s ...          building\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

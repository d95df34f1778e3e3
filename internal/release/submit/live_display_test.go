package submit

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/client/query"
)

// screen is a terminal of 60 columns and 8 lines, with a display on it.
type screen struct {
	*Display

	written strings.Builder
}

func newScreen() *screen {
	s := &screen{}
	s.Display = &Display{out: &s.written, size: func() (int, int) { return 60, 8 }}
	return s
}

// want checks what is left after the control sequences have had their effect.
func (s *screen) want(t *testing.T, lines ...string) {
	t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	var got string
	for part := range strings.SplitSeq(strings.NewReplacer(wrapOff, "", wrapOn, "").Replace(s.written.String()), eraseLine) {
		got = got[:strings.LastIndex(got, "\n")+1] + part
		got = strings.TrimSuffix(got, "\n"+lineUp)
	}
	if want := strings.Join(lines, "\n"); got != want {
		t.Errorf("the screen shows\n%q, want\n%q", got, want)
	}
}

func building(id byte, votes ...query.Vote) *query.Release {
	return &query.Release{
		Release: attest.Digest{id}, Request: attest.Digest{id}, Source: "dash", Version: "1", Architecture: "amd64", Suite: "stable",
		State: "building", Votes: votes,
	}
}

func vote(name, view, now string) query.Vote {
	return query.Vote{Rebuilder: name, Operator: name, View: view, Now: now}
}

func TestEachOperatorIsShownWithWhatItDoesAndForHowLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScreen()
		s.Follow(building(1, vote("alpha", "pending", "building"), vote("beta", "pending", "queued"), vote("gamma", "pending", "")))
		<-time.After(time.Minute)
		r := building(1, vote("alpha", "reported", ""), vote("beta", "pending", "building"), vote("gamma", "pending", ""))
		r.Reason = "1 of 3 operators has answered, 2 must agree; waiting for beta and gamma"
		s.Follow(r)
		s.Above(func() { fmt.Fprintln(s.out, "this stays") })
		<-time.After(5 * time.Second)
		s.want(t, "this stays",
			"010000000000 dash 1 amd64 (stable): building for 1m5s",
			"  alpha  reported",
			"  beta   building for 5s",
			"  gamma  no answer for 1m5s",
			"  1 of 3 operators has answered, 2 must agree; waiting for",
			"  beta and gamma")

		again := building(2, vote("beta", "pending", "building"))
		again.Request = r.Request
		s.Follow(again)
		s.want(t, "this stays", "020000000000 dash 1 amd64 (stable): building for 0s", "  beta  building for 0s")
		s.Remove(again)
		s.want(t, "this stays", "")
	})
}

func TestNoTextLeavesTheScreenOrMovesTheCursor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScreen()
		s.Activity("a\nb\x1b[2J" + strings.Repeat("x", 100))
		want := []string{"a b [2J" + strings.Repeat("x", 51) + "…"}
		for id := range byte(9) {
			s.Follow(building(id))
			defer s.Remove(building(id))
			want = append(want, fmt.Sprintf("0%d0000000000 dash 1 amd64 (stable): building for 0s", id))
		}
		s.want(t, append(want[:6], "… 9 releases in all")...)
	})
}

package pin_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/pin"
)

// tries is what a device has left before any wrong PIN.
const tries = 3

func begin(t *testing.T, g *pin.Guard, secret string) *pin.Try {
	t.Helper()
	try, err := g.Begin(t.Context(), []byte(secret), tries)
	if err != nil {
		t.Fatal(err)
	}
	return try
}

func TestOnlyAPINThatMayBeWrongIsWithheld(t *testing.T) {
	type try struct {
		pin     string
		outcome pin.Outcome
	}
	for name, c := range map[string]struct {
		tries    []try
		withheld string
	}{
		"accepted":                     {[]try{{"1234", pin.Accepted}}, ""},
		"not checked":                  {[]try{{"1234", pin.Unchecked}}, ""},
		"refused":                      {[]try{{"1234", pin.Refused}}, "refused the PIN"},
		"changed in the device":        {[]try{{"1234", pin.Accepted}, {"1234", pin.Refused}}, "refused the PIN"},
		"no answer":                    {[]try{{"1234", pin.Unknown}}, "did not say"},
		"no answer to a known PIN":     {[]try{{"1234", pin.Accepted}, {"1234", pin.Unknown}}, ""},
		"no answer to another PIN":     {[]try{{"1234", pin.Accepted}, {"5678", pin.Unknown}}, "did not say"},
		"no answer twice to known PIN": {[]try{{"1234", pin.Accepted}, {"1234", pin.Unknown}, {"1234", pin.Unknown}}, "did not say"},
	} {
		for _, directory := range []string{"", filepath.Join(t.TempDir(), "state")} {
			g := pin.NewGuard(directory)
			var ended error
			for _, try := range c.tries {
				ended = begin(t, g, try.pin).End(try.outcome)
			}
			for _, err := range []error{ended, g.Check(t.Context(), nil)} {
				if c.withheld == "" && err != nil || c.withheld != "" && (!errors.Is(err, pin.ErrWithheld) || !strings.Contains(err.Error(), c.withheld)) {
					t.Errorf("%s, directory %q: got %v, expected %q", name, directory, err, c.withheld)
				}
			}
		}
	}
}

func TestTheMarkOutlastsARestartUntilAPersonRemovesIt(t *testing.T) {
	directory := t.TempDir()
	mark := filepath.Join(directory, pin.MarkFile)
	_ = begin(t, pin.NewGuard(directory), "1234").End(pin.Refused)
	restarted := pin.NewGuard(directory)
	if _, err := restarted.Begin(t.Context(), []byte("5678"), tries); !errors.Is(err, pin.ErrWithheld) || !strings.Contains(err.Error(), "remove "+mark) {
		t.Fatalf("got %v, expected an error that names the mark", err)
	}
	if err := os.Remove(mark); err != nil {
		t.Fatal(err)
	}
	if err := begin(t, restarted, "5678").End(pin.Accepted); err != nil {
		t.Error(err)
	}
}

func TestRemovingTheMarkDoesNotSendTheSameWrongPINAgain(t *testing.T) {
	directory := t.TempDir()
	g := pin.NewGuard(directory)
	_ = begin(t, g, "1234").End(pin.Refused)
	if err := os.Remove(filepath.Join(directory, pin.MarkFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := g.Begin(t.Context(), []byte("1234"), tries); !errors.Is(err, pin.ErrWithheld) {
		t.Fatalf("got %v, expected ErrWithheld", err)
	}
	if err := g.Check(t.Context(), []byte("1234")); !errors.Is(err, pin.ErrWithheld) {
		t.Fatalf("the check gave %v, expected ErrWithheld", err)
	}
	if err := begin(t, g, "5678").End(pin.Accepted); err != nil {
		t.Error(err)
	}
}

func TestAKnownPINWithoutAnAnswerIsWithheldIfTheDeviceHasCountedIt(t *testing.T) {
	directory := t.TempDir()
	g := pin.NewGuard(directory)
	if err := errors.Join(begin(t, g, "1234").End(pin.Accepted), begin(t, g, "1234").End(pin.Unknown)); err != nil {
		t.Fatal(err)
	}
	if _, err := g.Begin(t.Context(), []byte("1234"), tries-1); !errors.Is(err, pin.ErrWithheld) {
		t.Fatalf("got %v, expected ErrWithheld", err)
	}
	if err := pin.NewGuard(directory).Check(t.Context(), nil); !errors.Is(err, pin.ErrWithheld) {
		t.Errorf("after a restart: got %v, expected ErrWithheld", err)
	}
}

func TestACrashDuringATryLeavesTheMark(t *testing.T) {
	directory, afterCrash := t.TempDir(), t.TempDir()
	try := begin(t, pin.NewGuard(directory), "1234")
	if err := os.CopyFS(afterCrash, os.DirFS(directory)); err != nil {
		t.Fatal(err)
	}
	_ = try.End(pin.Accepted)
	if err := pin.NewGuard(afterCrash).Check(t.Context(), nil); !errors.Is(err, pin.ErrWithheld) {
		t.Errorf("got %v, expected ErrWithheld", err)
	}
}

func TestOfManyAtOnceOneTriesAWrongPINAndAllARightOne(t *testing.T) {
	const workers = 8
	for outcome, expected := range map[pin.Outcome]int32{pin.Refused: 1, pin.Accepted: workers} {
		directory := t.TempDir()
		// Two guards stand for two processes.
		guards := []*pin.Guard{pin.NewGuard(directory), pin.NewGuard(directory)}
		var sent atomic.Int32
		var group sync.WaitGroup
		for i := range workers {
			group.Go(func() {
				if try, err := guards[i%2].Begin(t.Context(), []byte("1234"), tries); err == nil {
					sent.Add(1)
					_ = try.End(outcome)
				}
			})
		}
		group.Wait()
		if got := sent.Load(); got != expected {
			t.Errorf("outcome %d: %d tries, expected %d", outcome, got, expected)
		}
	}
}

func TestWaitingForTheTurnEndsWithTheContext(t *testing.T) {
	directory := t.TempDir()
	g := pin.NewGuard(directory)
	try := begin(t, g, "1234")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, other := range []*pin.Guard{g, pin.NewGuard(directory)} {
		if _, err := other.Begin(ctx, []byte("1234"), tries); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, expected context.Canceled", err)
		}
	}
	_ = try.End(pin.Accepted)
}

func TestNoPINIsSentIfTheMarkCannotBeStored(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := pin.NewGuard(file).Begin(t.Context(), []byte("1234"), tries); err == nil {
		t.Error("a try was permitted")
	}
}

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

// ANSI escape sequences. Color only emphasizes what the text already says.
const (
	bold   = "\x1b[1m"
	faint  = "\x1b[2m"
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
	reset  = "\x1b[0m"

	eraseLine = "\r\x1b[K"
)

const (
	// whoWidth is the width of the column that names the acting party.
	whoWidth     = 12
	defaultWidth = 80
	// longestSilence is the time without output after which the current activity is
	// printed, if there is no terminal.
	longestSilence = 10 * time.Second
)

// screen prints the demo's progress, one line per event. On a terminal it also keeps a
// "live line" at the bottom, which shows the current activity. It is safe for concurrent
// use.
type screen struct {
	out   io.Writer
	start time.Time
	color bool
	width int // of the terminal; 0 if there is none

	mu       sync.Mutex
	activity string        // current activity; empty if there is none
	liveLine string        // text of the live line on the terminal
	printed  time.Duration // when the last line was written, since the start
}

func newScreen(out *os.File) *screen {
	s := &screen{out: out, start: time.Now()}
	if fd := int(out.Fd()); term.IsTerminal(fd) {
		s.width = defaultWidth
		if w, _, err := term.GetSize(fd); err == nil && w > 0 {
			s.width = w
		}
		s.color = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	}
	return s
}

func (s *screen) elapsed() time.Duration { return time.Since(s.start) }

func (s *screen) paint(color, text string) string {
	if !s.color {
		return text
	}
	return color + text + reset
}

// section prints the heading of a part of the demo.
func (s *screen) section(title string) { s.line("\n" + s.paint(bold, title)) }

// explain prints indented text that introduces the next steps.
func (s *screen) explain(format string, args ...any) {
	for line := range strings.Lines(fmt.Sprintf(format, args...)) {
		s.line(s.paint(faint, "  "+strings.TrimSuffix(line, "\n")))
	}
}

// event prints an event with the elapsed time and who, the party that acted.
func (s *screen) event(who, format string, args ...any) {
	s.line(s.eventPrefix(who) + fmt.Sprintf(format, args...))
}

// good prints an event in green, for a success.
func (s *screen) good(who, format string, args ...any) {
	s.line(s.eventPrefix(who) + s.paint(green, fmt.Sprintf(format, args...)))
}

// notable prints an event in yellow, for something that needs attention.
func (s *screen) notable(who, format string, args ...any) {
	s.line(s.eventPrefix(who) + s.paint(yellow, fmt.Sprintf(format, args...)))
}

func (s *screen) eventPrefix(who string) string {
	return fmt.Sprintf("%s %-*s ", s.paint(faint, fmt.Sprintf("%6.1fs", s.elapsed().Seconds())), whoWidth, who)
}

// line prints text above the live line.
func (s *screen) line(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.liveLine != "" {
		fmt.Fprint(s.out, eraseLine)
	}
	fmt.Fprintln(s.out, text)
	s.printed = s.elapsed()
	if s.liveLine != "" {
		fmt.Fprint(s.out, s.liveLine)
	}
}

// live sets the current activity, which the live line shows.
func (s *screen) live(format string, args ...any) {
	s.mu.Lock()
	s.activity = fmt.Sprintf(format, args...)
	s.mu.Unlock()
	s.refresh()
}

// startRefresh refreshes the screen every second, until stop is called.
func (s *screen) startRefresh(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for ticks := time.Tick(time.Second); ; {
			select {
			case <-ticks:
				s.refresh()
			case <-ctx.Done():
				return
			}
		}
	}()
	return func() {
		cancel()
		s.clearLive()
	}
}

// refresh redraws the live line. Without a terminal, it prints the current activity if
// nothing was printed for longestSilence.
func (s *screen) refresh() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.activity == "" {
		return
	}
	if s.width == 0 {
		if s.elapsed()-s.printed >= longestSilence {
			fmt.Fprintln(s.out, s.eventPrefix("...")+s.activity)
			s.printed = s.elapsed()
		}
		return
	}
	text := []rune(fmt.Sprintf("%6.0fs %s", s.elapsed().Seconds(), s.activity))
	if len(text) >= s.width {
		text = append(text[:max(0, s.width-2)], '…')
	}
	if string(text) != s.liveLine {
		s.liveLine = string(text)
		fmt.Fprint(s.out, eraseLine+s.liveLine)
	}
}

// clearLive removes the live line.
func (s *screen) clearLive() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.activity = ""
	if s.liveLine != "" {
		fmt.Fprint(s.out, eraseLine)
		s.liveLine = ""
	}
}

package submit

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/query"
)

// This file shows what a command is waiting for, in the last lines of a terminal. These
// lines are replaced as the work goes on, and nothing of them stays.

// Control sequences of ECMA-48 and the VT100.
const (
	eraseLine = "\r\x1b[K"
	lineUp    = "\x1b[A"
	wrapOff   = "\x1b[?7l"
	wrapOn    = "\x1b[?7h"
)

// The size to assume if a terminal does not report its own.
const defaultWidth, defaultHeight = 80, 24

// Display shows one line for the current activity, and below it the releases that were
// passed to [Display.Follow]. It is safe for concurrent use. A nil Display shows nothing.
type Display struct {
	out  io.Writer
	size func() (width, height int)

	mu       sync.Mutex
	activity string
	releases []*release
	drawn    int         // lines on the screen; the cursor is in the last one
	tick     *time.Timer // redraws after a second, while there are releases
}

// NewDisplay returns a display on w, or nil if that is not a terminal.
func NewDisplay(w io.Writer) *Display {
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return &Display{out: f, size: func() (int, int) {
		width, height, err := term.GetSize(int(f.Fd()))
		if err != nil || width < 2 || height < 2 {
			return defaultWidth, defaultHeight
		}
		return width, height
	}}
}

// Activity replaces the line about the activity. An empty text removes it.
func (d *Display) Activity(text string) {
	d.change(func() { d.activity = text })
}

// Follow shows the release r, replacing an earlier state or attempt of the same request.
func (d *Display) Follow(r *query.Release) {
	d.change(func() {
		i := slices.IndexFunc(d.releases, sameRequest(r))
		if i < 0 {
			i = len(d.releases)
			d.releases = append(d.releases, &release{})
		}
		d.releases[i].update(r)
	})
}

// Remove stops showing the release r.
func (d *Display) Remove(r *query.Release) {
	d.change(func() { d.releases = slices.DeleteFunc(d.releases, sameRequest(r)) })
}

func sameRequest(r *query.Release) func(*release) bool {
	return func(shown *release) bool { return shown.last.Request == r.Request }
}

// Above erases the display, calls write, and draws the display again below write's output.
// It clears the activity line. If d is nil, it only calls write.
func (d *Display) Above(write func()) {
	if d == nil {
		write()
		return
	}
	d.change(func() {
		d.activity = ""
		d.draw(nil)
		write()
	})
}

// change calls apply with d.mu held, and redraws the display.
func (d *Display) change(apply func()) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	apply()
	d.draw(d.lines())
	if d.tick == nil && len(d.releases) > 0 {
		d.tick = time.AfterFunc(time.Second, func() { d.change(func() { d.tick = nil }) })
	}
}

// lines returns the lines to draw. It cuts them to the size of the terminal, because a line
// that has scrolled off the screen could not be erased.
func (d *Display) lines() []string {
	width, height := d.size()
	var lines []string
	if d.activity != "" {
		lines = append(lines, d.activity)
	}
	for _, r := range d.releases {
		lines = append(lines, r.lines(width)...)
		if len(lines) >= height {
			// Replace the rest with a summary, and leave one row of the terminal free.
			lines = append(lines[:height-2], "… "+words.Count(len(d.releases), "release")+" in all")
			break
		}
	}
	for i, line := range lines {
		runes := []rune(words.Plain(line))
		if len(runes) >= width {
			runes = append(runes[:width-2], '…')
		}
		lines[i] = string(runes)
	}
	return lines
}

// draw replaces the lines on the screen, with one write so that they do not flicker.
func (d *Display) draw(lines []string) {
	var text string
	if d.drawn > 0 {
		text = eraseLine + strings.Repeat(lineUp+eraseLine, d.drawn-1)
	}
	if len(lines) > 0 { // Turn wrapping off, so that wide characters add no lines.
		text += wrapOff + strings.Join(lines, "\n") + wrapOn
	}
	fmt.Fprint(d.out, text)
	d.drawn = len(lines)
}

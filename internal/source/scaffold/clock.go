package scaffold

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"
	"time"
)

// clockReaders are programs that ignore SOURCE_DATE_EPOCH, and whose output ends up in
// translations and manuals. pattern matches their use.
var clockReaders = []struct {
	program string
	pattern *regexp.Regexp
}{
	{"date", regexp.MustCompile("(`|\\$\\(|\\(shell |esyscmd\\w*\\(\\[?|run_command\\(')\\s*(\\w+=\\S+ )*date\\b")},
	{"po4a", regexp.MustCompile(`\bpo4a\b`)},
	{"xgettext", regexp.MustCompile(`_GNU_GETTEXT|_PROG_INTLTOOL|\bxgettext\b`)},
}

// fixClock adds commands to the draft of a build file that run the clockReaders used in
// text under faketime, with the commit's time, so that their output is reproducible. The
// rest of the build is not wrapped, because make needs the real time.
func (d *draft) fixClock(text string) {
	var programs []string
	for _, r := range clockReaders {
		if r.pattern.MatchString(text) {
			programs = append(programs, r.program)
		}
	}
	if programs == nil {
		return
	}
	d.install("faketime")
	d.addCommands(`committed=$(date -d "@$SOURCE_DATE_EPOCH" '+%F %T')`,
		`faketime -f "$committed" true  # scripts would ignore its failure`,
		"for program in "+strings.Join(programs, " ")+"; do  # would write the time of the build",
		`  printf '#!/bin/sh\nexec faketime -f "%s" %s "$@"\n' "$committed" "$(command -v $program)" >"$HOME/$program"`,
		`  chmod +x "$HOME/$program"`,
		"done",
		"PATH=$HOME:$PATH")
}

// InspectDates returns a finding if a member of the tarball name contains one of the
// strings that [stampsOf] derives from finished, the time at which the build ended. It
// searches the first [MaxFile] bytes of each member. Two consecutive builds would agree on
// such a date, but rebuilders would not.
func InspectDates(built fs.FS, name string, committed, finished time.Time) []Finding {
	stamps := stampsOf(committed.UTC(), finished.UTC())
	var found []Finding
	var text bytes.Buffer
	// A file that is no tarball has no findings.
	_ = walkTarball(built, name, func(header *tar.Header, content io.Reader) error {
		text.Reset()
		_, err := text.ReadFrom(io.LimitReader(content, MaxFile))
		for _, stamp := range stamps {
			if bytes.Contains(text.Bytes(), []byte(stamp)) {
				found = []Finding{{
					Text:   fmt.Sprintf("%.200q in %s has the date of this build, %s, so later builds may differ", header.Name, name, stamp),
					Advice: "have the command take the date from $SOURCE_DATE_EPOCH, or run the program that writes it with faketime",
				}}
				return fs.SkipAll
			}
		}
		return err
	})
	return found
}

// stampsOf formats finished in common layouts: as a date if the commit is more than two
// days older, or else as a date with the minute if the commit is from an earlier minute.
// Otherwise it returns nothing, because the commit's time would match too.
func stampsOf(committed, finished time.Time) []string {
	var layouts []string
	switch age := finished.Sub(committed); {
	case age > 48*time.Hour: // another day in every time zone
		layouts = []string{time.DateOnly, "Jan _2 2006", "January 2, 2006", "2 January 2006"}
	case finished.Truncate(time.Minute).After(committed):
		layouts = []string{"2006-01-02 15:04", "2006-01-02T15:04"}
	}
	stamps := make([]string, len(layouts))
	for i, layout := range layouts {
		stamps[i] = finished.Format(layout)
	}
	return stamps
}

package repoindex

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// These are the parts of the patterns in timeForms. apt looks only at the first three
// letters of the weekday, and ignores a fraction of a second. apt accepts only the zone
// UTC, but in several spellings.
const (
	weekdayPart = `^(?i:sun|mon|tue|wed|thu|fri|sat)`
	dayPart     = `0*(?P<day>\d\d?)`
	monthPart   = `(?P<month>[A-Za-z]{3,9})\.?`
	clockPart   = `(?P<hour>\d\d?):(?P<minute>\d\d?):(?P<second>\d\d?)(?:[.,]\d+)?`
	zonePart    = `(?:UTC|GMT|Z|[+-]?0+)$`
)

// timeForms are the forms that apt reads, with single spaces between the words.
var timeForms = [...]struct {
	pattern *regexp.Regexp
	century int // added to the year
}{
	// RFC 1123: Sun, 06 Nov 1994 08:49:37 GMT
	{regexp.MustCompile(weekdayPart + `, ` + dayPart + ` ?` + monthPart + ` (?P<year>\d{4}) ` + clockPart + ` ` + zonePart), 0},
	// asctime: Sun Nov 6 08:49:37 1994
	{regexp.MustCompile(weekdayPart + ` ` + monthPart + ` ` + dayPart + ` ` + clockPart + ` (?P<year>\d{4})$`), 0},
	// RFC 850: Sunday, 06-Nov-94 08:49:37 GMT
	{regexp.MustCompile(weekdayPart + `\S+, ` + dayPart + `-` + monthPart + `-(?P<year>\d{1,4}) ` + clockPart + ` ` + zonePart), 1900},
}

// parseTime parses a time in a Release file as apt does. It rejects values for which apt
// would have to guess, such as an unknown month or February 30.
func parseTime(text string) (time.Time, error) {
	spaced := strings.Join(strings.FieldsFunc(text, isBlank), " ")
	for _, form := range timeForms {
		match := form.pattern.FindStringSubmatch(spaced)
		if match == nil {
			continue
		}
		part := func(name string) int {
			n, _ := strconv.Atoi(match[form.pattern.SubexpIndex(name)]) // at most four digits
			return n
		}
		year := form.century + part("year")
		month := monthOf(match[form.pattern.SubexpIndex("month")])
		day, hour, minute, second := part("day"), part("hour"), part("minute"), part("second")

		// time.Date turns the 30th of February into a day in March, so a time exists only if its parts
		// come back unchanged. The seconds are added afterwards, because a leap second changes the minute.
		t := time.Date(year, month, day, hour, minute, 0, 0, time.UTC)
		const leapSecond = 60
		dayExists := t.Month() == month && t.Day() == day
		clockExists := t.Hour() == hour && t.Minute() == minute && second <= leapSecond
		if year >= 1900 && dayExists && clockExists {
			return t.Add(time.Duration(second) * time.Second), nil
		}
	}
	return time.Time{}, fmt.Errorf("%.80q is not a time in UTC like %q", text, "Fri, 02 Jan 2026 03:04:05 UTC")
}

// monthOf returns the month whose English name begins with text, or 0.
func monthOf(text string) time.Month {
	for month := time.January; month <= time.December; month++ {
		if name := month.String(); strings.EqualFold(text, name[:min(len(name), len(text))]) {
			return month
		}
	}
	return 0
}

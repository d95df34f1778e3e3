package repoindex_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
)

// timesThatAptReads are spellings of a time, with the time in RFC 3339.
var timesThatAptReads = map[string]string{
	"Fri, 1 Jan 2021 03:04:05 UTC":    "2021-01-01T03:04:05Z", // aptly
	"Fri,  1 Jan 2021 03:04:05 +0000": "2021-01-01T03:04:05Z",
	"Fri, 01 Jan 2021 03:04:05 -0000": "2021-01-01T03:04:05Z",
	"Fri, 01 Jan 2021 03:04:05 GMT":   "2021-01-01T03:04:05Z",
	"fri,\t01 JANUARY 2021 3:4:5 Z":   "2021-01-01T03:04:05Z",
	"Mon, 01 Jan 2021 03:04:05.9 0":   "2021-01-01T03:04:05Z",
	"Thu, 31 Dec 2020 23:59:60 UTC":   "2021-01-01T00:00:00Z",
	"Wed, 01 Sept 2021 03:04:05 UTC":  "2021-09-01T03:04:05Z",
	"Fri Jan  1 03:04:05 2021":        "2021-01-01T03:04:05Z",
	"Sunday, 06-Nov-94 08:49:37 GMT":  "1994-11-06T08:49:37Z",
	"Friday, 01-Jan-121 03:04:05 +00": "2021-01-01T03:04:05Z",
}

func TestTimesAreReadInEveryFormThatAptReads(t *testing.T) {
	for text, want := range timesThatAptReads {
		r, err := repoindex.ParseRelease([]byte("Date: " + text + "\nValid-Until: " + text + "\n"))
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if r.Date.Format(time.RFC3339) != want || !r.ValidUntil.Equal(r.Date) {
			t.Errorf("%q: got %v and %v, want %s", text, r.Date, r.ValidUntil, want)
		}
	}
}

func TestAptAdds1900ToAYearOfTwoDigits(t *testing.T) {
	if r, err := repoindex.ParseRelease([]byte("Date: Friday, 01-Jan-27 03:04:05 UTC\n")); err != nil || r.Date.Year() != 1927 {
		t.Errorf("got %v, %v", r, err)
	}
}

// timesThatAptRefusesOrGuesses are refused.
var timesThatAptRefusesOrGuesses = []string{
	"Fri, 01 Jan 2021 03:04:05 +0100", "Fri, 01 Jan 2021 03:04:05 CET", "Fri, 01 Jan 2021 03:04:05 utc", "Fri, 01 Jan 2021 03:04:05",
	"Fri, 01 Jan 2021 03:04:05+0100 UTC", "Fri, 01 Jan 2021 03:04 UTC", "Fri Jan  1 03:04:05 UTC 2021", "2021-01-01T03:04:05Z",
	"Fri, 01 Mrz 2021 03:04:05 UTC", "Fri, 30 Feb 2021 03:04:05 UTC", "Fri, 00 Jan 2021 03:04:05 UTC", "Fri, 01 Jan 21 03:04:05 UTC",
	"Fri, 01 Jan 0001 00:00:00 UTC", "Fri, 01 Jan 2021 24:04:05 UTC", "Fri, 01 Jan 2021 03:60:05 UTC", "Fri, 01 Jan 2021 03:04:62 UTC",
}

package repoindex_test

import (
	"errors"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
)

// timesThatAptReads are spellings of a time, with the time in RFC 3339.
var timesThatAptReads = map[string]string{
	"Fri, 1 Jan 2027 03:04:05 UTC":    "2027-01-01T03:04:05Z", // aptly
	"Fri,  1 Jan 2027 03:04:05 +0000": "2027-01-01T03:04:05Z",
	"Fri, 01 Jan 2027 03:04:05 -0000": "2027-01-01T03:04:05Z",
	"Fri, 01 Jan 2027 03:04:05 GMT":   "2027-01-01T03:04:05Z",
	"fri,\t01 JANUARY 2027 3:4:5 Z":   "2027-01-01T03:04:05Z",
	"Mon, 01 Jan 2027 03:04:05.9 0":   "2027-01-01T03:04:05Z",
	"Thu, 31 Dec 2026 23:59:60 UTC":   "2027-01-01T00:00:00Z",
	"Wed, 01 Sept 2027 03:04:05 UTC":  "2027-09-01T03:04:05Z",
	"Fri Jan  1 03:04:05 2027":        "2027-01-01T03:04:05Z",
	"Sunday, 06-Nov-94 08:49:37 GMT":  "1994-11-06T08:49:37Z",
	"Friday, 01-Jan-27 03:04:05 UTC":  "1927-01-01T03:04:05Z",
	"Friday, 01-Jan-127 03:04:05 +00": "2027-01-01T03:04:05Z",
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

func TestTimesThatAptRefusesOrGuessesAreRefused(t *testing.T) {
	for _, text := range []string{
		"Fri, 01 Jan 2027 03:04:05 +0100", "Fri, 01 Jan 2027 03:04:05 CET", "Fri, 01 Jan 2027 03:04:05 utc", "Fri, 01 Jan 2027 03:04:05",
		"Fri, 01 Jan 2027 03:04:05+0100 UTC", "Fri, 01 Jan 2027 03:04 UTC", "Fri Jan  1 03:04:05 UTC 2027", "2027-01-01T03:04:05Z",
		"Fri, 01 Okt 2027 03:04:05 UTC", "Fri, 30 Feb 2027 03:04:05 UTC", "Fri, 00 Jan 2027 03:04:05 UTC", "Fri, 01 Jan 27 03:04:05 UTC",
		"Fri, 01 Jan 0001 00:00:00 UTC", "Fri, 01 Jan 2027 24:04:05 UTC", "Fri, 01 Jan 2027 03:60:05 UTC", "Fri, 01 Jan 2027 03:04:61 UTC",
	} {
		if _, err := repoindex.ParseRelease([]byte("Date: " + text + "\n")); !errors.Is(err, repoindex.ErrMalformed) {
			t.Errorf("%q: got %v, want ErrMalformed", text, err)
		}
	}
}

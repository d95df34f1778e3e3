package indexformat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

const now attest.Time = 1_800_000_000

func TestDatesPassUpToTheirLimits(t *testing.T) {
	const hour, year = 3600, 366 * 24 * 3600
	at := func(seconds attest.Time) time.Time { return (now + seconds).Time() }
	epoch, none := time.Unix(0, 0), time.Time{}
	for name, c := range map[string]struct {
		format      *Format
		date, until time.Time
		validity    policy.Seconds
		previous    attest.Time
		why         string // in the error; empty if the dates pass
		signerOnly  bool
	}{
		"no date":              {format: &apt, why: "no Date"},
		"date of zero seconds": {format: &apt, date: epoch, why: "no Date"},
		"just ahead":           {format: &apt, date: at(300)},
		"too far ahead":        {format: &apt, date: at(301), why: "clock"},
		"no end":               {format: &apt, date: at(0), until: none, validity: hour, why: "no Valid-Until"},
		"longest validity":     {format: &apt, date: at(0), until: at(hour), validity: hour},
		"too long":             {format: &apt, date: at(0), until: at(hour + 1), validity: hour, why: "the policy allows at most 1h"},
		"a year":               {format: &apt, date: at(0), until: at(year)},
		"more than a year":     {format: &apt, date: at(0), until: at(year + 1), why: "at most 366 days after the Date; remove the line Valid-Until"},
		"without that line":    {format: &apt, date: at(0), until: none},
		"after the previous":   {format: &apt, date: at(0), previous: now - 1},
		"same as the previous": {format: &apt, date: at(0), previous: now, why: ErrLaterDate.Error(), signerOnly: true},
		"about to expire":      {format: &apt, date: at(-1), until: at(1)},
		"expired":              {format: &apt, date: at(-1), until: at(0), why: "expired", signerOnly: true},
		"end of zero seconds":  {format: &apt, date: at(0), until: epoch, why: "expired", signerOnly: true},
		"undated":              {format: &pacman, previous: now},
		"undated with a date":  {format: &pacman, date: at(0), why: "has no dates"},
		"undated with an end":  {format: &pacman, until: at(1), why: "has no dates"},
	} {
		dates, rules := Dates{c.date, c.until}, &policy.Index{Validity: c.validity}
		err := c.format.CheckNewDates(dates, rules, now, c.previous)
		if (err == nil) != (c.why == "") || !strings.Contains(fmt.Sprint(err), c.why) {
			t.Errorf("%s: the signer gets %v, want %q", name, err, c.why)
		}
		if err := c.format.CheckDates(dates, rules, now); (err == nil) != (c.why == "" || c.signerOnly) {
			t.Errorf("%s: the verifier gets %v", name, err)
		}
	}
}

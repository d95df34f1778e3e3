package policy

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
)

// lenientTimes is a JSON option that decodes every [attest.Time] with [parseLenientTime].
var lenientTimes = json.WithUnmarshalers(json.UnmarshalFromFunc(func(d *jsontext.Decoder, t *attest.Time) error {
	token, err := d.ReadToken()
	if err != nil {
		return err
	}
	*t, err = parseLenientTime(token.String())
	return err
}))

// lenientTimePattern captures the date, the hours and minutes, the seconds, and the offset.
// It accepts a zone name only if the name means UTC, because other names, such as IST,
// stand for several offsets.
var lenientTimePattern = regexp.MustCompile(`(?i)^(\d{4}-\d\d?-\d\d?)` +
	`(?:(?:T|\s+)(\d\d?:\d\d)(?:(:\d\d)(?:[.,]\d+)?)?\s*(?:Z|UTC|GMT|([+-]\d\d(?::?\d\d)?)(?: UTC)?)?)?$`)

// parseLenientTime parses a time in one of the common handwritten forms. As in YAML, a time
// without an offset is in UTC, and a date alone means the start of that day. A fraction of
// a second is dropped.
func parseLenientTime(text string) (attest.Time, error) {
	if m := lenientTimePattern.FindStringSubmatch(strings.TrimSpace(text)); m != nil {
		// Bring an offset such as "", "+02" or "+02:00" into the form "+0200".
		offset := (strings.ReplaceAll(cmp.Or(m[4], "+00"), ":", "") + "00")[:len("+0000")]
		t, err := time.Parse("2006-1-2 15:04:05 -0700", m[1]+" "+cmp.Or(m[2], "00:00")+cmp.Or(m[3], ":00")+" "+offset)
		if err != nil {
			return 0, malformed("time %q does not exist", clip(text))
		}
		if t.Unix() < 0 || t.UTC().Year() > 9999 {
			return 0, malformed("time %q is outside the years 1970 to 9999", clip(text))
		}
		return attest.At(t), nil
	}
	return 0, malformed("time %q is not written like 2027-01-31, 2027-01-31T12:00:00Z or 2027-01-31 14:00 +02:00", clip(text))
}

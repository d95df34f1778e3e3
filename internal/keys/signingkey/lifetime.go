package signingkey

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
	// maxLifetime limits --lifetime, so that a time.Duration cannot overflow. OpenPGP's
	// 32-bit timestamps end in the year 2106.
	maxLifetime = 50 * year
)

// ParseLifetime parses a number of days ("90d") or of 365-day years ("2y"). It returns 0
// for "none".
func ParseLifetime(text string) (time.Duration, error) {
	if text == "none" {
		return 0, nil
	}
	for suffix, unit := range map[string]time.Duration{"d": day, "y": year} {
		number, ok := strings.CutSuffix(text, suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(number, 10, 16)
		if err == nil && n > 0 && time.Duration(n) <= maxLifetime/unit {
			return time.Duration(n) * unit, nil
		}
	}
	return 0, fmt.Errorf("lifetime %q is invalid, expected days or years up to %dy, such as 90d or 2y, or none", text, maxLifetime/year)
}

package hook

import (
	"context"
	"io"
	"os"
	"regexp"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// maxAhead is how far in the future the time of the served index may be and still count.
// The signer accepts no Date that is further ahead, so such a time comes from a wrong
// clock.
const maxAhead = 5 * time.Minute

// nextSecond returns the time for a new index: the next whole second after both the current
// time and the time of the index at servedPath, which clients get now. It ignores a time
// that is [maxAhead] or more in the future.
//
// Each index needs its own second, because the signer requires a later Date or different
// bytes, and HTTP compares times in whole seconds. A hook requests no signature before the
// index's time (see [Hook.sleepUntil]), so the current time is also past that of earlier
// requests that left no file here.
func nextSecond(servedPath string) time.Time {
	now := time.Now()
	latest := now
	consider := func(at time.Time) {
		if at.After(latest) && at.Before(now.Add(maxAhead)) {
			latest = at
		}
	}
	if info, err := os.Stat(servedPath); err == nil {
		consider(info.ModTime())
	}
	if release, err := readRelease(servedPath); err == nil {
		consider(release.Date)
	}
	return latest.UTC().Truncate(time.Second).Add(time.Second)
}

// sleepUntil waits until date, the time of a new index. It warns if that takes more than
// two seconds.
func (h *Hook) sleepUntil(ctx context.Context, date time.Time) error {
	if time.Until(date) > 2*time.Second {
		h.Warn("waiting until %s, because the served index is dated in the future", date.Format(time.RFC3339))
	}
	if retry.Sleep(ctx, time.Until(date)) != nil {
		return context.Cause(ctx)
	}
	return nil
}

func readRelease(path string) (*repoindex.Release, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, repoindex.MaxRelease+1))
	if err != nil {
		return nil, err
	}
	return repoindex.ParseRelease(text)
}

var (
	dateLine       = regexp.MustCompile(`(?im)^Date:.*\n`)
	validUntilLine = regexp.MustCompile(`(?im)^Valid-Until:.*\n`)
)

// redate sets the Date of the Release file at path to date, and adjusts Valid-Until. The
// validity period is the shorter of the file's own and the policy's, where they exist. The
// policy's period is applied here because aptly has no setting for it.
func (h *Hook) redate(ctx context.Context, path string, date time.Time) error {
	// Find returns the policy's validity period, or zero if the index need not expire.
	validity, err := h.Signer.Find(ctx, path)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	release, err := repoindex.ParseRelease(text)
	if err != nil {
		return err
	}
	if own := release.ValidUntil.Sub(release.Date); !release.ValidUntil.IsZero() && (validity == 0 || own < validity) {
		validity = own
	}
	lines := "Date: " + date.Format(time.RFC1123) + "\n"
	if validity > 0 {
		lines += "Valid-Until: " + date.Add(validity).Format(time.RFC1123) + "\n"
	}
	text = dateLine.ReplaceAllLiteral(validUntilLine.ReplaceAll(text, nil), []byte(lines))
	return webfile.File(path, text).Write()
}

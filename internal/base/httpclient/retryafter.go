package httpclient

import (
	"net/http"
	"strconv"
	"time"
)

// RetryAfter returns the pause that a refusal asks for in its header Retry-After, in seconds or as
// a date. It is 0 if there is none, and has no upper bound.
func RetryAfter(resp *http.Response) time.Duration {
	if resp.StatusCode < http.StatusBadRequest {
		return 0
	}
	header := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if date, err := http.ParseTime(header); err == nil {
		return max(time.Until(date), 0)
	}
	return 0
}

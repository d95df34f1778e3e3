package httpclient

import (
	"net/http"
	"strconv"
	"time"
)

// RetryAfter returns the pause that an error response requests in its Retry-After header,
// which may hold seconds or a date. It returns 0 if there is no valid header or the status
// is below 400. The pause can be years long, so callers must limit it.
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

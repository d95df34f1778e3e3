package fetch

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// probeTimeout limits the check of one URL. It is short, because a user is waiting.
const probeTimeout = 5 * time.Second

// Prober checks that files can be downloaded, without downloading them. The zero value is ready
// for use. It is safe for concurrent use.
type Prober struct {
	Client Client

	// silent holds the hosts that have timed out, as keys. They are not probed again,
	// because probing a thousand files would otherwise take hours.
	silent sync.Map
}

// Probe returns nil as soon as one of urls serves a file whose Content-Length is size or
// unknown. Only http and https URLs can succeed. Unlike [Client.Get], Probe does not retry
// after a temporary fault. If ctx ends, Probe returns its cause. Otherwise the error wraps
// the error of each URL.
func (p *Prober) Probe(ctx context.Context, urls []string, size int64) error {
	if len(urls) == 0 {
		return errNoURL
	}
	errs := make([]error, len(urls))
	for i, from := range urls {
		err := p.probe(ctx, from, size)
		if err == nil || ctx.Err() != nil {
			// The cause is nil if the probe has succeeded and ctx has not ended.
			return context.Cause(ctx)
		}
		errs[i] = fmt.Errorf("%s: %w", Redacted(from), err)
	}
	return &downloadError{errs}
}

func (p *Prober) probe(ctx context.Context, from string, size int64) error {
	u, err := url.Parse(from)
	if err != nil || !isWeb(u) {
		return errors.New("not an http or https URL")
	}
	if _, silent := p.silent.Load(u.Host); silent {
		return errNoAnswer
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// Some servers reject HEAD or handle it incorrectly, so confirm a failure with GET.
	if err = p.checkSize(ctx, http.MethodHead, u, size); err != nil {
		err = p.checkSize(ctx, http.MethodGet, u, size)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		p.silent.Store(u.Host, nil)
		return errNoAnswer
	}
	return err
}

var errNoAnswer = fmt.Errorf("no answer within %v: %w", probeTimeout, context.DeadlineExceeded)

// checkSize requests u, and returns [ErrMismatch] if the response has a Content-Length
// other than size. It does not read the body.
func (p *Prober) checkSize(ctx context.Context, method string, u *url.URL, size int64) error {
	response, err := p.Client.openWeb(ctx, method, u)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if got := response.ContentLength; got >= 0 && got != size {
		return fmt.Errorf("%w: size is %d bytes, expected %d", ErrMismatch, got, size)
	}
	return nil
}

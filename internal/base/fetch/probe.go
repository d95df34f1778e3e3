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

// probeTimeout bounds the check of one URL. A person waits for it.
const probeTimeout = 5 * time.Second

// Prober checks that files can be downloaded, without downloading them. The zero value is ready
// for use. It is safe for concurrent use.
type Prober struct {
	Client Client

	// silent has the hosts that did not answer in time. They are not asked again, or a
	// thousand files would take hours.
	silent sync.Map
}

// Probe returns nil as soon as one http or https URL answers with a file that has this size, or whose size is
// not known in advance. It retries nothing. It returns the same kinds of error as [Client.Get].
func (p *Prober) Probe(ctx context.Context, urls []string, size int64) error {
	if len(urls) == 0 {
		return errNoURL
	}
	errs := make([]error, len(urls))
	for i, from := range urls {
		err := p.probe(ctx, from, size)
		if err == nil || ctx.Err() != nil {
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
	// Some servers refuse HEAD, or answer it wrongly. So only its success is believed.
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

// checkSize reads only the header of the response.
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

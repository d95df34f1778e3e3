package dashboard

import (
	"context"
	"net/http"
	"sync"
	"time"
)

const (
	// keepFor bounds how long a page is kept, because time alone changes some.
	keepFor = 10 * time.Second
	// maxKept bounds the pages that are kept: about 100 kB each.
	maxKept = 256
)

// kept holds the pages that were made since the last change, so that many browsers that
// ask for a page at the same time cost one reading of the database.
type kept struct {
	mu    sync.Mutex
	pages map[string]*filled // by URL; nil while nobody tells of changes
}

// filled is what a page shows, and the page once it is made.
type filled struct {
	since time.Time
	ready chan struct{} // closed when value and err are there
	value any
	err   error

	making sync.Mutex
	page   *file
}

// forget has all pages made anew.
func (k *kept) forget() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pages = map[string]*filled{}
}

// stop keeps nothing from here on.
func (k *kept) stop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pages = nil
}

// fill answers like another fill. Those who ask for the same page meanwhile wait for
// one answer. Files are not kept.
func (k *kept) fill(fill fill) fill {
	return func(r *http.Request) (any, error) {
		if kindOf(r.URL.Path) != kindPage {
			return fill(r)
		}
		f, mine := k.find(r)
		if f == nil {
			return fill(r)
		}
		if mine {
			k.make(f, r, fill)
		}
		select {
		case <-f.ready:
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
		switch f.value.(type) {
		case file, link:
			return f.value, f.err
		}
		return f, f.err
	}
}

// urlOf names an answer by all that it depends on.
func urlOf(r *http.Request) string {
	url := r.URL.Path + "?" + r.URL.RawQuery
	if acceptsGzip(r.Header.Get("Accept-Encoding")) {
		return "gzip " + url
	}
	return url
}

// find returns the page of a URL, nil if none are kept, and whether the caller has to make it.
func (k *kept) find(r *http.Request) (f *filled, mine bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.pages == nil {
		return nil, false
	}
	url := urlOf(r)
	if f = k.pages[url]; f != nil && time.Since(f.since) < keepFor {
		return f, false
	}
	if len(k.pages) >= maxKept {
		clear(k.pages)
	}
	f = &filled{since: time.Now(), ready: make(chan struct{}), err: errFault} // the error of a panic
	k.pages[url] = f
	return f, true
}

// make fills a page for all who wait for it, also when the one who asked first has gone.
func (k *kept) make(f *filled, r *http.Request, fill fill) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), requestTime)
	defer cancel()
	defer func() {
		close(f.ready)
		switch f.value.(type) {
		case file, link, nil:
			k.drop(f, urlOf(r))
		}
	}()
	f.value, f.err = fill(r.WithContext(ctx))
}

func (k *kept) drop(f *filled, url string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.pages[url] == f {
		delete(k.pages, url)
	}
}

// show returns the page, which render makes once.
func (f *filled) show(render func(value any) (file, error)) (file, error) {
	f.making.Lock()
	defer f.making.Unlock()
	if f.page != nil {
		return *f.page, nil
	}
	page, err := render(f.value)
	if err == nil {
		f.page = &page
	}
	return page, err
}

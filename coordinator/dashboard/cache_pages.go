package dashboard

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

const (
	// pageTTL bounds how long a page is kept, because time alone changes some.
	pageTTL = 10 * time.Second
	// maxCachedPages bounds the pages that are kept: about 100 kB each.
	maxCachedPages = 256
)

// pageCache holds the pages that were made since the last change, so that many browsers that
// ask for a page at the same time cost one reading of the database.
type pageCache struct {
	mu    sync.Mutex
	pages map[string]*cachedPage // by URL; nil while nobody tells of changes
}

// cachedPage is what a page shows, and the page once it is made.
type cachedPage struct {
	since time.Time
	ready chan struct{} // closed when value and err are there
	value any
	err   error

	making sync.Mutex
	page   *response.File
}

// invalidate has all pages made anew.
func (c *pageCache) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages = map[string]*cachedPage{}
}

// stop keeps nothing from here on.
func (c *pageCache) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages = nil
}

// fill answers like another fill. Those who ask for the same page meanwhile wait for
// one answer. Files are not kept.
func (c *pageCache) fill(fill fillFunc) fillFunc {
	return func(r *http.Request) (any, error) {
		if kindOf(r.URL.Path) != kindPage {
			return fill(r)
		}
		f, mine := c.find(r)
		if f == nil {
			return fill(r)
		}
		if mine {
			c.make(f, r, fill)
		}
		select {
		case <-f.ready:
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
		switch f.value.(type) {
		case response.File, link:
			return f.value, f.err
		}
		return f, f.err
	}
}

// cacheKey names an answer by all that it depends on.
func cacheKey(r *http.Request) string {
	url := r.URL.Path + "?" + r.URL.RawQuery
	if response.AcceptsGzip(r.Header.Get("Accept-Encoding")) {
		return "gzip " + url
	}
	return url
}

// find returns the page of a URL, nil if none are kept, and whether the caller has to make it.
func (c *pageCache) find(r *http.Request) (f *cachedPage, mine bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pages == nil {
		return nil, false
	}
	url := cacheKey(r)
	f = c.pages[url]
	if f != nil && time.Since(f.since) < pageTTL {
		return f, false
	}
	if len(c.pages) >= maxCachedPages {
		clear(c.pages)
	}
	f = &cachedPage{since: time.Now(), ready: make(chan struct{}), err: errFault} // the error of a panic
	c.pages[url] = f
	return f, true
}

// make fills a page for all who wait for it, even when the one who asked first has gone.
func (c *pageCache) make(f *cachedPage, r *http.Request, fill fillFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), requestTime)
	defer cancel()
	defer func() {
		close(f.ready)
		switch f.value.(type) {
		case response.File, link, nil:
			c.drop(f, cacheKey(r))
		}
	}()
	f.value, f.err = fill(r.WithContext(ctx))
}

func (c *pageCache) drop(f *cachedPage, url string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pages[url] == f {
		delete(c.pages, url)
	}
}

// show returns the page, which render makes once.
func (p *cachedPage) show(render func(value any) (response.File, error)) (response.File, error) {
	p.making.Lock()
	defer p.making.Unlock()
	if p.page != nil {
		return *p.page, nil
	}
	page, err := render(p.value)
	if err == nil {
		p.page = &page
	}
	return page, err
}

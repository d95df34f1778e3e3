package dashboard

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

const (
	// pageTTL limits how long a page is cached, because some pages change with time alone.
	pageTTL = 10 * time.Second
	// maxCachedPages limits the size of the cache. A page takes about 100 kB.
	maxCachedPages = 256
)

// pageCache caches HTML pages until the next change of the data, but at most for pageTTL.
// Concurrent requests for the same page share one read of the database. The cache is
// disabled until the first call of invalidate, and after stop, because it relies on
// [Board.Run] to report changes.
type pageCache struct {
	mu    sync.Mutex
	pages map[string]*cachedPage // by cacheKey; nil while the cache is disabled
}

// cachedPage holds the data of a page and, after the first request, the rendered page.
type cachedPage struct {
	since time.Time
	ready chan struct{} // closed when value and err are set
	value any
	err   error

	renderMu sync.Mutex
	page     *response.File
}

// invalidate empties the cache, and enables it.
func (c *pageCache) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages = map[string]*cachedPage{}
}

// stop empties the cache, and disables it.
func (c *pageCache) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages = nil
}

// fill wraps fill with the cache. For an HTML page, the returned function yields a
// *cachedPage while the cache is enabled, and concurrent requests share one call of fill.
// Files and redirects (the type link) are returned as they are, and are not cached.
func (c *pageCache) fill(fill fillFunc) fillFunc {
	return func(r *http.Request) (any, error) {
		if kindOf(r.URL.Path) != kindPage {
			return fill(r)
		}
		entry, isNew := c.findOrAdd(r)
		if entry == nil {
			return fill(r)
		}
		if isNew {
			c.load(entry, r, fill)
		}
		select {
		case <-entry.ready:
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
		switch entry.value.(type) {
		case response.File, link:
			return entry.value, entry.err
		}
		// Return the entry itself, so that its requests also share one rendering.
		return entry, entry.err
	}
}

// cacheKey returns the key of r in the cache: its path and query, and whether the client
// accepts gzip.
func cacheKey(r *http.Request) string {
	url := r.URL.Path + "?" + r.URL.RawQuery
	if response.AcceptsGzip(r.Header.Get("Accept-Encoding")) {
		return "gzip " + url
	}
	return url
}

// findOrAdd returns the cache entry for r, or nil if the cache is disabled. If isNew is
// true, the caller must fill the entry with load.
func (c *pageCache) findOrAdd(r *http.Request) (entry *cachedPage, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pages == nil {
		return nil, false
	}
	key := cacheKey(r)
	entry = c.pages[key]
	if entry != nil && time.Since(entry.since) < pageTTL {
		return entry, false
	}
	if len(c.pages) >= maxCachedPages {
		clear(c.pages)
	}
	entry = &cachedPage{since: time.Now(), ready: make(chan struct{}), err: errInternal} // errInternal remains if fill panics
	c.pages[key] = entry
	return entry, true
}

// load fills entry for all requests that wait for it, so it continues even if r is
// canceled. It removes entry from the cache if the result is a file, a redirect or nil.
//
// An error stays cached if fill returned it together with the data of a page.
func (c *pageCache) load(entry *cachedPage, r *http.Request, fill fillFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), requestTime)
	defer cancel()
	defer func() {
		close(entry.ready)
		switch entry.value.(type) {
		case response.File, link, nil:
			c.drop(entry, cacheKey(r))
		}
	}()
	entry.value, entry.err = fill(r.WithContext(ctx))
}

// drop removes entry from the cache, unless another entry has replaced it.
func (c *pageCache) drop(entry *cachedPage, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pages[key] == entry {
		delete(c.pages, key)
	}
}

// show returns the rendered page. It calls render until that has succeeded once, and then
// reuses the result.
func (p *cachedPage) show(render func(value any) (response.File, error)) (response.File, error) {
	p.renderMu.Lock()
	defer p.renderMu.Unlock()
	if p.page != nil {
		return *p.page, nil
	}
	page, err := render(p.value)
	if err == nil {
		p.page = &page
	}
	return page, err
}

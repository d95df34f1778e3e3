package dashboard

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// valueCache caches a value that is expensive to read and that many pages show, with
// stale-while-revalidate. A value older than fresh is still returned, but is refreshed in
// the background. If it is older than usable, callers wait for the refresh.
type valueCache[T any] struct {
	fresh, usable time.Duration

	// refreshes lets concurrent callers share one read. Its key is the generation.
	refreshes singleflight.Group

	mu         sync.Mutex
	value      *T
	readAt     time.Time
	generation int // incremented by invalidate
}

// invalidate discards the value. The result of a read that is already running is not
// cached.
func (c *valueCache[T]) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.value, c.generation = nil, c.generation+1
}

// get returns the cached value, and calls read if that is missing or old. Concurrent
// callers share one call of read and its error, unless invalidate is called between them.
func (c *valueCache[T]) get(ctx context.Context, read func(context.Context) (*T, error)) (*T, error) {
	value, age, generation := c.snapshot()
	if value != nil && age < c.fresh {
		return value, nil
	}
	refreshed := c.refreshes.DoChan(strconv.Itoa(generation), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTime)
		defer cancel()
		return c.refresh(ctx, generation, read)
	})
	if value != nil && age < c.usable {
		return value, nil // if the refresh keeps failing, callers get its error once the value is older than usable
	}
	select {
	case result := <-refreshed:
		value, _ := result.Val.(*T)
		return value, result.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// refresh calls read, and caches the result unless the cache was invalidated since
// generation.
func (c *valueCache[T]) refresh(ctx context.Context, generation int, read func(context.Context) (*T, error)) (value *T, err error) {
	defer func() {
		if p := recover(); p != nil { // this goroutine has no other recovery, so a panic would end the program
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	if value, err = read(ctx); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if generation == c.generation {
		c.value, c.readAt = value, time.Now()
	}
	return value, nil
}

func (c *valueCache[T]) snapshot() (value *T, age time.Duration, generation int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value, time.Since(c.readAt), c.generation
}

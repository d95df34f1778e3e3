package dashboard

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// valueCache is a value that many pages show and that costs some work. When it is older than
// fresh, it is made again while pages show the old one. They wait for it only when it is
// older than usable, because nobody asked for so long.
type valueCache[T any] struct {
	fresh, usable time.Duration

	making singleflight.Group

	mu         sync.Mutex
	value      *T
	made       time.Time
	generation int // how often it was forgotten
}

// invalidate has the value made anew. A reading that has begun is not used for later requests.
func (c *valueCache[T]) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.value, c.generation = nil, c.generation+1
}

// get returns the value, or makes it with read. All who wait for it share one reading, and
// its error.
func (c *valueCache[T]) get(ctx context.Context, read func(context.Context) (*T, error)) (*T, error) {
	value, age, round := c.snapshot()
	if value != nil && age < c.fresh {
		return value, nil
	}
	made := c.making.DoChan(strconv.Itoa(round), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTime)
		defer cancel()
		return c.make(ctx, round, read)
	})
	if value != nil && age < c.usable {
		return value, nil // who waits for the next one is told of an error that stays
	}
	select {
	case m := <-made:
		value, _ := m.Val.(*T)
		return value, m.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *valueCache[T]) make(ctx context.Context, round int, read func(context.Context) (*T, error)) (value *T, err error) {
	defer func() {
		if p := recover(); p != nil { // nobody else would, and the program would end
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	if value, err = read(ctx); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if round == c.generation {
		c.value, c.made = value, time.Now()
	}
	return value, nil
}

func (c *valueCache[T]) snapshot() (value *T, age time.Duration, round int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value, time.Since(c.made), c.generation
}

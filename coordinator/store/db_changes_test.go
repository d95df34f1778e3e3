package store_test

import (
	"context"
	"testing"

	"github.com/reprosign/reprosign/coordinator/store"
)

// Both ways work with the public face's role: by a notification, and where there
// are none by what the database says of its transactions.
func TestReadersHearOfChanges(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for name, way := range map[string]func(*store.Reader, context.Context, func()){"notified": store.Listen, "looked-up": store.Compare} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			told, ended := make(chan struct{}), make(chan struct{})
			go func() {
				defer close(ended)
				way(w.reader, ctx, func() {
					select {
					case told <- struct{}{}:
					case <-ctx.Done():
					}
				})
			}()
			<-told // it listens
			w.open("hello", name, rules{invited: operators("alpha"), threshold: 1})
			<-told
			cancel()
			<-ended
		})
	}
}

//go:build long

package repodir_test

import (
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
)

func TestLongClientsUpdateWhileAHundredIndexesArePublished(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	hello, world := deb(t, "hello", "1", "amd64"), deb(t, "world", "1", "all")
	change(t, dir, policy.IndexApt, s, []string{hello})
	client := newApt(t, s, serve(t, dir).URL)
	ended, updated := make(chan struct{}), make(chan error, 1)
	go func() {
		for {
			// The dates run ahead, by a second for each index.
			if out, err := client.run(t, "update", "-o", "Acquire::Max-FutureTime=3600"); err != nil {
				updated <- fmt.Errorf("%w:\n%s", err, out)
				return
			}
			select {
			case <-ended:
				updated <- nil
				return
			default:
			}
		}
	}()
	for range 50 {
		change(t, dir, policy.IndexApt, s, []string{world})
		change(t, dir, policy.IndexApt, s, nil, world)
	}
	close(ended)
	if err := <-updated; err != nil {
		t.Error(err)
	}
}

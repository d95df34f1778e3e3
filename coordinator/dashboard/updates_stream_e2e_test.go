//go:build e2e

package dashboard_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EStreamsAreBounded(t *testing.T) {
	t.Parallel()
	withClients(t, func(t *testing.T, _ *told, client *http.Client) {
		var open []*follower
		for range 4096 {
			open = append(open, follow(t, client, wired+"/events?topic=all", ""))
		}
		response, err := client.Get(wired + "/api/v1/events")
		testkit.Check(t, err)
		body, err := io.ReadAll(response.Body)
		testkit.Check(t, err)
		response.Body.Close()
		if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") == "" || !strings.Contains(string(body), "Too many clients") {
			t.Errorf("one too many: status %d, %s", response.StatusCode, body)
		}
		for _, f := range open {
			f.body.Close()
		}
		synctest.Wait()
		follow(t, client, wired+"/events?topic=all", "").body.Close()
	})
}

func TestE2EAThousandOpenPagesCostOneQueryForEachChange(t *testing.T) {
	t.Parallel()
	withClients(t, func(t *testing.T, r *told, client *http.Client) {
		const pages = 1000
		var open []*follower
		for range pages {
			open = append(open, follow(t, client, wired+"/events?topic=all", ""))
		}
		r.mu.Lock()
		before := r.asked
		r.mu.Unlock()
		for _, source := range []string{"first", "second"} {
			r.happen(source)
			r.changes <- struct{}{}
			var all sync.WaitGroup
			for _, f := range open {
				all.Go(func() {
					if u := f.next(); u.Source != source {
						t.Errorf("told of %q, want %q", u.Source, source)
					}
					response, err := client.Get(wired + "/releases")
					if err != nil {
						t.Error(err)
						return
					}
					defer response.Body.Close()
					if body, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(body), source) {
						t.Errorf("the page does not show %q: %v", source, err)
					}
				})
			}
			all.Wait()
		}
		if r.asked-before != 2 || r.listed != 2 {
			t.Errorf("%d questions for updates and %d for the page, want one for each change", r.asked-before, r.listed)
		}
		for _, f := range open {
			f.body.Close()
		}
	})
}

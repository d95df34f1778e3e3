//go:build long

package dashboard_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongStreamsAreBounded(t *testing.T) {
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

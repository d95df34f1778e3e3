package observe_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/reprosign/reprosign/internal/service/observe"
)

func TestAProcessIsReadyWhenItHasStartedAlthoughNothingCanBeSigned(t *testing.T) {
	answers := make(chan string, 3)
	answers <- `{"started":false}`
	answers <- `{"started":true,"failing":["nats: not connected"]}`
	answers <- `{"started":true,"findings":[{"level":"stopped","topic":"policy","text":"expired"}]}`
	close(answers)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, <-answers) }))
	defer server.Close()
	if err := observe.AwaitReady(t.Context(), server.Listener.Addr().String(), nil); err != nil || len(answers) > 0 {
		t.Errorf("ready with %d answers left: %v", len(answers), err)
	}
}

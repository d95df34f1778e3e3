//go:build e2e

package bus_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/natsserver"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
)

// lines passes each write on, which is a line of a log.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

// TestE2EACoordinatorWaitsForAClusterThatIsStarting starts three servers one after
// the other, each when the coordinator has said that it waits.
func TestE2EACoordinatorWaitsForAClusterThatIsStarting(t *testing.T) {
	const servers = 3
	h := newTestBus(t)
	routes := make([]string, servers)
	for i := range routes {
		routes[i] = postgrestest.Address(t)
	}
	start := func(i int) *natsserver.Server {
		conf := h.conf + fmt.Sprintf("server_name: n%d\ncluster {\n  name: reprosign\n  listen: %q\n  routes: [\"nats://%s\"]\n}\n",
			i, routes[i], strings.Join(routes, `", "nats://`))
		server, err := natsserver.Start(t.Context(), conf, natsserver.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(server.Shutdown)
		return server
	}
	h.URL = start(0).ClientURL()
	log := make(lines, 1000)
	config := h.ConnConfig(one)
	config.Logger = slog.New(slog.NewTextHandler(log, nil))
	c, err := bus.Connect(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	made := make(chan error, 1)
	go func() { made <- c.EnsureStreams(timeoutContext(t), bus.StreamOptions{Replicas: servers}) }()
	for i := 1; i < servers; i++ {
		t.Log(receive(t, log))
		start(i)
	}
	if err := receive(t, made); err != nil {
		t.Fatal(err)
	}
	if err := c.EnsureRebuilder(timeoutContext(t), alpha.Name); err != nil {
		t.Error(err)
	}
}

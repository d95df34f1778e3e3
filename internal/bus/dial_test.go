package bus

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/internal/admin/natsserver"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/proxy/proxytest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func through(via *url.URL) nats.Option {
	return nats.SetCustomDialer(proxyDialer{proxyFor: func(string) *url.URL { return via }, greets: true})
}

func TestTheBusIsReachedDirectlyOnlyIfTheProxyDoesNotLeadThere(t *testing.T) {
	t.Parallel()
	address := postgrestest.Address(t)
	server := testkit.Must(natsserver.Start(t.Context(), "jetstream {}", natsserver.Options{Dir: t.TempDir(), Listen: address}))
	defer server.Shutdown()
	mute := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		conn.Close()
	}))
	defer mute.Close()
	willing := proxytest.Start(t, address)
	for via, want := range map[*url.URL]string{
		willing:                                willing.Host,
		proxytest.Start(t, ":443"):             address,
		proxytest.URL(postgrestest.Address(t)): address,
		testkit.Must(url.Parse(mute.URL)):      address,
	} {
		nc, err := nats.Connect(server.ClientURL(), through(via))
		testkit.Check(t, err)
		if got := nc.ConnectedAddr(); got != want {
			t.Errorf("with the proxy %s: connected to %s, want %s", via.Host, got, want)
		}
		nc.Close()
	}
}

// The library replaces errors that say "connection refused".
func TestAProxyThatIsDownIsNamedAndWaitedFor(t *testing.T) {
	t.Parallel()
	_, err := nats.Connect(postgrestest.Address(t), through(proxytest.URL(postgrestest.Address(t))))
	if !isUnreachable(err) || !strings.Contains(err.Error(), "HTTPS_PROXY accepts no connections") {
		t.Errorf("got %v", err)
	}
}

func TestOnlyOtherMachinesWithTLSAreTriedAtPort443(t *testing.T) {
	t.Parallel()
	for addresses, want := range map[string]string{
		"tls://bus1.example.org:4222, tls://[2001:db8::1]": "wss://bus1.example.org:443,wss://[2001:db8::1]:443",
		"nats://bus1.example.org:4222":                     "",
		"wss://example.org/bus":                            "",
		"tls://127.0.0.1:4222":                             "",
	} {
		if got := OverHTTPS(addresses); got != want {
			t.Errorf("%s: got %q, want %q", addresses, got, want)
		}
	}
}

// closedAfterLogin is a connection that the server has closed as soon as it had the client's CONNECT.
type closedAfterLogin struct {
	net.Conn

	writes int
}

func (c *closedAfterLogin) Dial(network, address string) (_ net.Conn, err error) {
	c.Conn, err = new(net.Dialer).Dial(network, address)
	return c, err
}

func (c *closedAfterLogin) Write(p []byte) (int, error) {
	const login = 3 // the HTTP request, and header and content of a frame
	c.writes++
	if c.writes > login {
		return 0, &net.OpError{Op: "write", Err: syscall.EPIPE}
	}
	return c.Conn.Write(p)
}

func TestAServerThatRefusesBeforeTheClientHasFinishedIsStillReached(t *testing.T) {
	t.Parallel()
	web := postgrestest.Address(t)
	config := fmt.Sprintf("jetstream {}\nauthorization { token: other }\nwebsocket { listen: %q, no_tls: true }", web)
	server := testkit.Must(natsserver.Start(t.Context(), config, natsserver.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0"}))
	defer server.Shutdown()
	testkit.Check(t, probe("ws://"+web, nil, nats.SetCustomDialer(&closedAfterLogin{})))
}

package httpclient

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAHostThatIsBlockedAtPort80IsAskedAtPort443FromThenOn(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	client := New(Options{Upgrade: true, TLS: server.Client().Transport.(*http.Transport).TLSClientConfig})
	var dialed []string
	client.Transport.(*upgrader).next.DialContext = func(_ context.Context, network, address string) (net.Conn, error) {
		dialed = append(dialed, address)
		if address != "example.com:443" {
			return nil, &net.OpError{Op: "dial", Err: syscall.ENETUNREACH}
		}
		return net.Dial(network, server.Listener.Addr().String())
	}
	for range 2 {
		testkit.Must(client.Get("http://example.com/debian")).Body.Close()
	}
	_, err := client.Get("http://example.com:8000/debian")
	if want := []string{"example.com:80", "example.com:443", "example.com:443", "example.com:8000"}; err == nil || !slices.Equal(dialed, want) {
		t.Errorf("dialed %q, %v", dialed, err)
	}
}

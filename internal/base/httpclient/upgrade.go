package httpclient

import (
	"errors"
	"net"
	"net/http"
	"sync"
)

// upgrader asks with https for what it cannot get at port 80. Debian's mirrors are known by http
// URLs, and many machines can go out only through port 443 or HTTPS_PROXY.
type upgrader struct {
	next     *http.Transport
	upgraded sync.Map // the hosts for which that has worked; a firewall may let each attempt wait
}

// RoundTrip implements [http.RoundTripper]. If both HTTP and HTTPS fail, it returns the HTTP error.
func (u *upgrader) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "http" || r.URL.Port() != "" || r.Body != nil && r.Body != http.NoBody {
		return u.next.RoundTrip(r)
	}
	if _, known := u.upgraded.Load(r.URL.Host); known {
		return u.secure(r)
	}
	response, err := u.next.RoundTrip(r)
	if _, unreachable := errors.AsType[*net.OpError](err); unreachable {
		if response, again := u.secure(r); again == nil {
			return response, nil
		}
	}
	return response, err
}

func (u *upgrader) secure(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Scheme = "https"
	response, err := u.next.RoundTrip(r)
	if err != nil {
		u.upgraded.Delete(r.URL.Host)
		return nil, err
	}
	u.upgraded.Store(r.URL.Host, true)
	return response, nil
}

// CloseIdleConnections is called by [http.Client.CloseIdleConnections].
func (u *upgrader) CloseIdleConnections() { u.next.CloseIdleConnections() }

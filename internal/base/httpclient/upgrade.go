package httpclient

import (
	"errors"
	"net"
	"net/http"
	"sync"
)

// upgrader is a transport that repeats an http request with https after a network error.
// Debian's mirrors are known by http URLs, and many machines can go out only through port
// 443 or HTTPS_PROXY. Requests with a body or an explicit port are not repeated.
type upgrader struct {
	next *http.Transport
	// upgraded holds the hosts whose last https request has worked. Their requests skip
	// port 80, because a firewall may make each attempt there time out.
	upgraded sync.Map
}

// RoundTrip implements [http.RoundTripper]. If it tries both http and https and both fail,
// it returns the error of http.
func (u *upgrader) RoundTrip(r *http.Request) (*http.Response, error) {
	isPlainHTTP := r.URL.Scheme == "http" && r.URL.Port() == ""
	hasBody := r.Body != nil && r.Body != http.NoBody // the first attempt would consume it
	if !isPlainHTTP || hasBody {
		return u.next.RoundTrip(r)
	}
	if _, known := u.upgraded.Load(r.URL.Host); known {
		return u.sendWithHTTPS(r)
	}
	response, err := u.next.RoundTrip(r)
	if _, unreachable := errors.AsType[*net.OpError](err); unreachable {
		if response, httpsErr := u.sendWithHTTPS(r); httpsErr == nil {
			return response, nil
		}
	}
	return response, err
}

// sendWithHTTPS sends a request with https instead of http, and remembers whether that has worked.
func (u *upgrader) sendWithHTTPS(r *http.Request) (*http.Response, error) {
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

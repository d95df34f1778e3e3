// Package httpclient creates HTTP clients whose proxy, redirect and timeout behavior is
// explicit. The signer links it, so it imports only the standard library. To download a
// file, use package fetch.
package httpclient

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"
)

// Options configure a client. With the zero value, the client uses no proxy, follows no
// redirects, keeps no idle connections, and has no timeout besides the request's context.
type Options struct {
	Proxy     bool        // use the proxies that the environment names
	Redirects bool        // follow redirects, instead of returning them as the response
	Upgrade   bool        // retry an http URL with https if port 80 is unreachable
	RawBody   bool        // neither request compression nor decompress
	HTTP1     bool        // do not offer HTTP/2
	TLS       *tls.Config // nil trusts the system's authorities

	DialTimeout      time.Duration
	HandshakeTimeout time.Duration
	Timeout          time.Duration // limit for a whole request, including the body
	IdleTimeout      time.Duration // how long an unused connection is kept; zero keeps none

	MaxConns     int   // for each host; zero is no limit
	MaxIdleConns int   // for each host; zero is MaxConns, or else the default of net/http
	MaxHeader    int64 // bytes of a response's header; zero is the default of net/http
}

// New returns a client with its own connection pool.
func New(o Options) *http.Client {
	transport := &http.Transport{
		DialContext:            (&net.Dialer{Timeout: o.DialTimeout}).DialContext,
		TLSClientConfig:        o.TLS,
		TLSHandshakeTimeout:    o.HandshakeTimeout,
		ForceAttemptHTTP2:      !o.HTTP1,
		DisableCompression:     o.RawBody,
		DisableKeepAlives:      o.IdleTimeout == 0,
		IdleConnTimeout:        o.IdleTimeout,
		MaxConnsPerHost:        o.MaxConns,
		MaxIdleConnsPerHost:    cmp.Or(o.MaxIdleConns, o.MaxConns),
		MaxResponseHeaderBytes: o.MaxHeader,
	}
	if o.Proxy {
		transport.Proxy = http.ProxyFromEnvironment
	}
	client := &http.Client{Transport: transport, Timeout: o.Timeout}
	if o.Upgrade {
		client.Transport = &upgrader{next: transport}
	}
	if !o.Redirects {
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return client
}

// WithoutURL returns the cause of the [url.Error] in err, or err if there is none. This
// removes the URL that net/http adds to errors, whose path or query may be a secret.
func WithoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// IsLoopback reports whether the host of a URL is localhost or a loopback address.
func IsLoopback(u *url.URL) bool {
	if u.Hostname() == "localhost" {
		return true
	}
	address, err := netip.ParseAddr(u.Hostname())
	return err == nil && address.IsLoopback()
}

// Package proxy opens connections through the proxy that HTTPS_PROXY names, for protocols other
// than HTTP, and stores the proxy's variables for a service. No error contains a proxy's credentials.
package proxy

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"
)

// maxResponse limits the header of a proxy's response to CONNECT, in bytes.
const maxResponse = 64 << 10

// For returns the proxy that the environment names for TLS connections to address, a
// HOST:PORT. It returns nil if no proxy applies.
func For(address string) *url.URL {
	// ProxyFromEnvironment's error concerns only plain HTTP in CGI programs.
	via, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}})
	return via
}

// Error reports why a proxy has not connected to a target.
type Error struct {
	Proxy, Target string // HOST:PORT
	Status        int    // HTTP status of the proxy's response; 0 if there is none
	Err           error  // why there is no response
}

// Error implements error. It quotes no text from the response, which could echo the
// request's credentials.
func (e *Error) Error() string {
	switch {
	case errors.Is(e.Err, syscall.ECONNREFUSED):
		return fmt.Sprintf("the proxy %s of HTTPS_PROXY accepts no connections", e.Proxy)
	case e.Err != nil:
		return fmt.Sprintf("asking the proxy %s of HTTPS_PROXY for %s: %v", e.Proxy, e.Target, e.Err)
	case e.WantsLogin():
		return fmt.Sprintf("the proxy %s refuses: HTTPS_PROXY has no user and password that it accepts (HTTP status %d)", e.Proxy, e.Status)
	case e.TargetUnreachable():
		return fmt.Sprintf("the proxy %s cannot reach %s (HTTP status %d)", e.Proxy, e.Target, e.Status)
	default:
		return fmt.Sprintf("the proxy %s refuses to connect to %s (HTTP status %d)", e.Proxy, e.Target, e.Status)
	}
}

// Unwrap implements errors.Unwrap.
func (e *Error) Unwrap() error { return e.Err }

// WantsLogin reports whether the proxy responded with status 401 or 407, which means that
// the credentials are missing or wrong.
func (e *Error) WantsLogin() bool {
	return e.Status == http.StatusProxyAuthRequired || e.Status == http.StatusUnauthorized
}

// TargetUnreachable reports whether the proxy responded with a 5xx status, which means that
// it could not reach the target.
func (e *Error) TargetUnreachable() bool { return e.Status >= http.StatusInternalServerError }

// Tunnel is a connection through a proxy.
type Tunnel struct {
	net.Conn

	// received may hold the target's first bytes, which can arrive together with the
	// proxy's response.
	received *bufio.Reader
}

// Read implements [io.Reader].
func (t *Tunnel) Read(p []byte) (int, error) { return t.received.Read(p) }

// AwaitGreeting waits until the target has sent something. It closes the tunnel if that fails.
func (t *Tunnel) AwaitGreeting(ctx context.Context) error {
	return t.handshake(ctx, func() error {
		_, err := t.received.Peek(1)
		return err
	})
}

// handshake runs step, which reads or writes the tunnel. It closes the tunnel if step
// fails, or if ctx ends first, which interrupts step.
func (t *Tunnel) handshake(ctx context.Context, step func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = t.Close() })
	err := step()
	if !stop() {
		return errors.New("no answer in time")
	}
	if err != nil {
		_ = t.Close()
	}
	return err
}

// Dial connects to target, a HOST:PORT, through the proxy via. The proxy resolves the host
// name.
func Dial(ctx context.Context, via *url.URL, target string) (*Tunnel, error) {
	dial := new(net.Dialer).DialContext
	port := "80"
	switch {
	case via.Scheme != "http" && via.Scheme != "https", len(via.Path) > 1, via.RawQuery != "", via.Fragment != "":
		// A path, query or fragment suggests a password with an unescaped /, ? or #. The
		// parser has then mistaken the credentials for the host, so the error must not name
		// the host.
		return nil, ErrUnusable
	case via.Scheme == "https":
		dial = new(tls.Dialer).DialContext
		port = "443"
	}
	address := net.JoinHostPort(via.Hostname(), cmp.Or(via.Port(), port))
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return nil, &Error{Proxy: address, Target: target, Err: err}
	}
	t := &Tunnel{Conn: conn}
	var status int
	err = t.handshake(ctx, func() (err error) {
		err = connectRequest(via.User, target).Write(conn)
		if err == nil {
			status, t.received, err = readResponse(conn)
		}
		return err
	})
	if err != nil || status/100 != 2 {
		_ = conn.Close()
		return nil, &Error{Proxy: address, Target: target, Status: status, Err: err}
	}
	return t, nil
}

// ErrUnusable reports that the URL of a proxy is malformed, or of a kind that [Dial] cannot
// use.
var ErrUnusable = errors.New("HTTPS_PROXY is not http[s]://[USER:PASSWORD@]HOST[:PORT]; write special characters of a password as %XX")

func connectRequest(user *url.Userinfo, target string) *http.Request {
	r := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: target}, Host: target, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		r.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	return r
}

// readResponse reads the response to CONNECT. It returns the status, and a reader for
// everything after the header.
func readResponse(conn io.Reader) (status int, rest *bufio.Reader, err error) {
	head := bufio.NewReader(io.LimitReader(conn, maxResponse))
	answer, err := http.ReadResponse(head, nil) //nolint:bodyclose // what follows is the tunnel
	if err != nil {
		return 0, nil, errors.New("it sent no HTTP answer") // the parser's error quotes the input
	}
	// head may have read beyond the header. Return those bytes first, and then read from
	// conn without the limit.
	return answer.StatusCode, bufio.NewReader(io.MultiReader(io.LimitReader(head, int64(head.Buffered())), conn)), nil
}

package pacman

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// pacman's own limits.
const (
	connectTimeout = 10 * time.Second
	maxRedirects   = 10
)

// errRefused says that one file was refused. Amazon S3 answers so if it is missing.
var errRefused = errors.New("download failed")

// builtIn downloads as pacman does with libcurl.
func builtIn() downloader {
	client := httpclient.New(httpclient.Options{
		ProxyFor: proxyFor, DialTimeout: connectTimeout, HandshakeTimeout: connectTimeout,
		IdleTimeout: connectTimeout, MaxIdleConns: parallel, MaxHeader: smallFile,
	})
	client.CheckRedirect = redirect
	return func(ctx context.Context, address string, limit int64) ([]byte, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
		if err != nil {
			return nil, errors.New("invalid URL") // err would show its credentials
		}
		switch request.URL.Scheme {
		case "file":
			return readFile(request.URL.Path, limit)
		case "http", "https":
			return readWeb(client, request, limit)
		}
		return nil, errors.New("only http, https and file work without an XferCommand")
	}
}

func readWeb(client *http.Client, request *http.Request, limit int64) ([]byte, error) {
	// pacman sets this variable, and some mirrors serve nobody else.
	request.Header.Set("User-Agent", cmp.Or(os.Getenv("HTTP_USER_AGENT"), "pacman (reprosign-verify)"))
	useNetrc(request)
	response, err := client.Do(request)
	if err != nil {
		return nil, httpclient.WithoutURL(err)
	}
	defer response.Body.Close()
	switch status := response.StatusCode; {
	case status == http.StatusNotFound || status == http.StatusGone:
		return nil, installcheck.ErrMissing
	case status != http.StatusOK:
		return nil, fmt.Errorf("%w: HTTP status %d %s", errRefused, status, http.StatusText(status))
	case response.ContentLength > limit:
		return nil, installcheck.ErrTooLarge
	}
	return readAtMost(response.Body, limit)
}

// redirect sends credentials only to the server that they are for.
func redirect(next *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("more than %d redirects", maxRedirects)
	}
	next.Header.Del("Referer")
	next.Header.Del("Authorization")
	if first := via[0].URL; next.URL.Scheme == first.Scheme && next.URL.Host == first.Host {
		next.URL.User = first.User
	}
	useNetrc(next)
	return nil
}

// proxyFor reads the environment as libcurl does. Unlike net/http, that knows all_proxy, prefers
// lower case, ignores HTTP_PROXY, and makes no exception for localhost.
func proxyFor(request *http.Request) (*url.URL, error) {
	proxy := os.Getenv("http_proxy")
	if request.URL.Scheme == "https" {
		proxy = getenvAnyCase("https_proxy")
	}
	proxy = cmp.Or(proxy, getenvAnyCase("all_proxy"))
	if proxy == "" || isDirect(request.URL.Hostname(), getenvAnyCase("no_proxy")) {
		return nil, nil
	}
	if !strings.Contains(proxy, "://") {
		proxy = "http://" + proxy
	}
	u, err := url.Parse(proxy)
	if err != nil {
		return nil, errors.New("the proxy in the environment is no valid URL") // err would show its credentials
	}
	if u.Port() == "" && u.Scheme != "https" {
		u.Host = net.JoinHostPort(u.Hostname(), "1080")
	}
	return u, nil
}

func getenvAnyCase(name string) string {
	return cmp.Or(os.Getenv(name), os.Getenv(strings.ToUpper(name)))
}

func isDirect(host, noProxy string) bool {
	dotted := func(name string) string { return "." + strings.ToLower(strings.Trim(name, ".")) }
	matches := func(pattern string) bool {
		address, err := netip.ParseAddr(host)
		if err != nil {
			return strings.HasSuffix(dotted(host), dotted(pattern))
		}
		network, err := netip.ParsePrefix(pattern)
		return pattern == host || err == nil && network.Contains(address)
	}
	return noProxy == "*" || slices.ContainsFunc(strings.Fields(strings.ReplaceAll(noProxy, ",", " ")), matches)
}

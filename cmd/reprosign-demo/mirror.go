package main

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	// mirrorTimeout is how long a mirror may be silent. A rebuilder waits for minutes, but here a person is watching.
	mirrorTimeout = 10 * time.Second
	// downloadTimeout bounds all downloads for the source of one release.
	downloadTimeout = 3 * time.Minute
)

// deadlineClient returns a client whose requests fail if the server sends nothing for so long.
func deadlineClient(timeout time.Duration) *http.Client {
	dialer := net.Dialer{Timeout: timeout}
	return &http.Client{Transport: &http.Transport{
		Proxy:              http.ProxyFromEnvironment,
		DisableCompression: true, // files are compared with their digests
		DisableKeepAlives:  true, // the pause between two requests would count as silence
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return deadlineConn{conn, timeout}, nil
		},
	}}
}

type deadlineConn struct {
	net.Conn

	timeout time.Duration
}

func (c deadlineConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// mirrorsOf returns the web servers of a release among lines with a release and a URL. apt
// knows other kinds of mirrors too, which rebuilders cannot use.
func mirrorsOf(release, lines string) []string {
	var urls []string
	for line := range strings.Lines(lines) {
		url, ok := strings.CutPrefix(strings.TrimSpace(line), release+" ")
		if ok && strings.HasPrefix(url, "http") && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls
}

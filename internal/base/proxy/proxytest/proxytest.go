// Package proxytest runs a real proxy for tests.
package proxytest

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The credentials that the proxy requires.
const (
	User     = "gamma"
	Password = "open-sesame"
)

// Config returns the configuration of a tinyproxy that listens at address, and allows
// tunnels only to the ports of targets. Without targets, it allows all ports.
func Config(address string, targets ...string) string {
	host, port, _ := net.SplitHostPort(address)
	var text strings.Builder
	fmt.Fprintf(&text, "Listen %s\nPort %s\nBasicAuth %s %s\nLogLevel Connect\n", host, port, User, Password)
	for _, target := range targets {
		_, port, _ := net.SplitHostPort(target)
		fmt.Fprintln(&text, "ConnectPort", port)
	}
	return text.String()
}

// URL returns the URL of the proxy at address, with the credentials.
func URL(address string) *url.URL {
	return &url.URL{Scheme: "http", Host: address, User: url.UserPassword(User, Password)}
}

// Start runs tinyproxy on a loopback address until the test ends, and returns its URL. See
// [Config] for targets.
func Start(t testing.TB, targets ...string) *url.URL {
	t.Helper()
	address := postgrestest.Address(t)
	file := filepath.Join(t.TempDir(), "tinyproxy.conf")
	testkit.Check(t, os.WriteFile(file, []byte(Config(address, targets...)), 0o600))
	c := exec.CommandContext(t.Context(), "tinyproxy", "-d", "-c", file)
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := c.Start(); err != nil {
		t.Fatalf("%v; it is in the package tinyproxy-bin", err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // it is killed
	testkit.Await(t, "the start of tinyproxy", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return URL(address)
}

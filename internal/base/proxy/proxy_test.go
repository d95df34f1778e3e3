package proxy

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/proxy/proxytest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestATunnelLeadsToItsTarget(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	target := server.Listener.Addr().String()
	tunnel, err := Dial(t.Context(), proxytest.Start(t, target), target)
	testkit.Check(t, err)
	defer tunnel.Close()
	testkit.Must(io.WriteString(tunnel, "GET / HTTP/1.0\r\n\r\n"))
	if got, err := io.ReadAll(tunnel); !bytes.Contains(got, []byte("page not found")) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestARefusalNamesItsReasonAndNoCredentials(t *testing.T) {
	away := postgrestest.Address(t)
	good := proxytest.Start(t, away).String()
	for _, c := range []struct{ proxy, target, want string }{
		{good, postgrestest.Address(t), "refuses to connect to"},
		{good, away, "cannot reach " + away},
		{strings.Replace(good, "@", "x@", 1), away, "no user and password that it accepts"},
		{proxytest.URL(away).String(), away, "accepts no connections"},
		{strings.Replace(good, "http", "socks5", 1), away, "HTTPS_PROXY is not"},
		{"http://" + away + "/" + proxytest.Password + "@" + away, away, "HTTPS_PROXY is not"},
	} {
		_, err := Dial(t.Context(), testkit.Must(url.Parse(c.proxy)), c.target)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), proxytest.Password) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func FuzzWhatFollowsTheAnswerIsKept(f *testing.F) {
	f.Add("HTTP/1.0 200 Connection established", "INFO {}\r\n")
	f.Add("HTTP/1.1 200 OK\r\nContent-Length: 2", strings.Repeat("x", 2*maxResponse))
	f.Fuzz(func(t *testing.T, head, data string) {
		_, rest, err := readResponse(strings.NewReader(head + "\r\n\r\n" + data))
		if err == nil && !strings.HasSuffix(string(testkit.Must(io.ReadAll(rest))), data) {
			t.Error("bytes of the target are lost")
		}
	})
}

func TestStoredVariablesApplyUnlessTheProcessHasItsOwn(t *testing.T) {
	for _, name := range allNames {
		t.Setenv(name, "")
		testkit.Check(t, os.Unsetenv(name))
	}
	const odd = `http://gamma:$x"\%27@proxy.example.net`
	file := filepath.Join(t.TempDir(), "proxy.env")
	testkit.Check(t, Adopt(file))
	stored := Variables{"HTTPS_PROXY=" + strings.Replace(odd, "%27", "'", 1), "no_proxy=.example.org"}
	testkit.Check(t, os.WriteFile(file, stored.Encode(), 0o600))
	if got, err := exec.Command("sh", "-c", `. "$0"; printf %s "$HTTPS_PROXY"`, file).Output(); string(got) != odd {
		t.Errorf("a shell reads %s, %v", got, err)
	}
	testkit.Check(t, Adopt(file))
	if got := Current(); !slices.Equal(got, Variables{"HTTPS_PROXY=" + odd, stored[1]}) {
		t.Errorf("adopted %q", got)
	}
	t.Setenv("HTTPS_PROXY", "")
	if got, err := Stored(file); got != nil || err != nil {
		t.Errorf("a process that wants no proxy gets %q, %v", got, err)
	}
}

func FuzzAValueStaysOneVariable(f *testing.F) {
	f.Add("a'\nHTTP_PROXY='b")
	f.Fuzz(func(t *testing.T, value string) {
		if got := decode(Variables{"NO_PROXY=" + value}.Encode()); !slices.Equal(got, Variables{"NO_PROXY=" + quotable.Replace(value)}) {
			t.Errorf("got %q", got)
		}
	})
}

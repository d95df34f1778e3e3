package pacman

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const basicAuth = "Basic dXNlcjpzQGNyZXQ=" // user:s@cret

func guarded(header string, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(header) != basicAuth {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	}
}

func listen(t *testing.T, handler http.HandlerFunc) (host string) {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// isolate hides the proxies and credentials of whoever runs the test, and sets some NAME=value.
func isolate(t *testing.T, variables ...string) {
	t.Helper()
	for _, name := range []string{"http_proxy", "https_proxy", "all_proxy", "no_proxy", "netrc"} {
		t.Setenv(name, "")
		t.Setenv(strings.ToUpper(name), "")
	}
	t.Setenv("HOME", t.TempDir())
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

// fetch gets the files 0, 1, …, which begin with their paths, and returns the errors.
func fetch(t *testing.T, m *mirror, files int) error {
	t.Helper()
	var paths []string
	for i := range files {
		paths = append(paths, strconv.Itoa(i))
	}
	var errs []error
	m.Fetch(t.Context(), paths, 2*smallFile, func(path string, data []byte, err error) {
		errs = append(errs, err)
		if err == nil && strings.TrimSpace(string(data)) != "/"+path {
			t.Errorf("file %s is %.20q", path, data)
		}
	})
	if len(errs) != files {
		t.Errorf("%d results for %d files", len(errs), files)
	}
	return errors.Join(errs...)
}

func echoPath(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.Path) }

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func TestFilesComeInParallelFromTheFirstServerThatHasThem(t *testing.T) {
	isolate(t)
	var arrived atomic.Int32
	together := make(chan struct{})
	var servers []string
	for _, handler := range []http.HandlerFunc{
		hangUp, http.NotFound,
		func(w http.ResponseWriter, r *http.Request) {
			if arrived.Add(1) == parallel {
				close(together)
			}
			select {
			case <-together:
				echoPath(w, r)
			case <-r.Context().Done():
			}
		},
		func(http.ResponseWriter, *http.Request) { t.Error("the last server was asked") },
	} {
		servers = append(servers, "http://"+listen(t, handler))
	}
	testkit.Check(t, fetch(t, newMirror(servers, ""), 20))
	if err := fetch(t, newMirror(servers[:2], ""), 1); !errors.Is(err, installcheck.ErrMissing) {
		t.Errorf("with a server that is down, and one without the file: %v", err)
	}
}

func TestLargeFilesArriveAndEndlessOnesEnd(t *testing.T) {
	isolate(t)
	padding := strings.Repeat(" ", smallFile)
	large := listen(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.Path, padding) })
	endless := listen(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, padding, padding, padding)
		<-r.Context().Done()
	})
	for _, xferCommand := range []string{"", "curl -fO %u"} {
		testkit.Check(t, fetch(t, newMirror([]string{"http://" + large}, xferCommand), maxFaults+1))
		err := fetch(t, newMirror([]string{"http://" + endless}, xferCommand), maxFaults+1)
		if !errors.Is(err, installcheck.ErrTooLarge) || !strings.Contains(err.Error(), "not asked") {
			t.Errorf("XferCommand %q: %v", xferCommand, err)
		}
	}
}

func TestASilentServerIsNotAwaitedForEachFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMirror([]string{"file:///"}, "")
		m.download = func(ctx context.Context, _ string, _ int64) ([]byte, error) {
			<-ctx.Done()
			return nil, context.Cause(ctx)
		}
		began := time.Now()
		if err := fetch(t, m, 200); !errors.Is(err, errTimeout) || time.Since(began) > 2*fileTimeout {
			t.Errorf("after %v: %.200v", time.Since(began), err)
		}
	})
}

func TestErrorsShowNoSecret(t *testing.T) {
	isolate(t)
	for _, host := range []string{listen(t, hangUp), listen(t, http.NotFound), listen(t, guarded("Token", nil)), "127.0.0.1:port"} {
		for _, xferCommand := range []string{"", `sh -c 'echo $0 >&2; exit 1' %u secret`} {
			err := fetch(t, newMirror([]string{"http://secret:secret@" + host + "/secret"}, xferCommand), 1)
			if err == nil || strings.Contains(err.Error(), "secret") {
				t.Errorf("XferCommand %q: %v", xferCommand, err)
			}
		}
	}
}

func TestRedirectsTakeCredentialsOnlyToTheirServer(t *testing.T) {
	isolate(t)
	other := listen(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.URL.Path, r.Header.Get("Authorization"), r.Referer())
	})
	own := listen(t, guarded("Authorization", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next := map[string]string{"/0": r.Host + "/moved", "/moved": other + "/0"}
		http.Redirect(w, r, "http://"+next[r.URL.Path], http.StatusFound)
	})))
	testkit.Check(t, fetch(t, newMirror([]string{"http://user:s%40cret@" + own}, ""), 1))
}

func TestProxiesAreThoseOfLibcurl(t *testing.T) {
	for _, c := range []struct{ url, variables, want string }{
		{"http://a.example", "HTTP_PROXY=p:1 https_proxy=p:2", "<nil>"},
		{"https://a.example", "HTTPS_PROXY=p:1 https_proxy=p:2 all_proxy=p:3", "http://p:2"},
		{"https://localhost", "ALL_PROXY=socks5h://p", "socks5h://p:1080"},
		{"http://b.a.example", "http_proxy=p NO_PROXY=x,.A.example", "<nil>"},
		{"http://ba.example", "http_proxy=p no_proxy=a.example", "http://p:1080"},
		{"http://192.0.2.1", "http_proxy=p no_proxy=192.0.2.0/24", "<nil>"},
		{"http://a.example", "http_proxy=p no_proxy=*", "<nil>"},
	} {
		isolate(t, strings.Fields(c.variables)...)
		if got, err := proxyFor(httptest.NewRequest(http.MethodGet, c.url, nil)); err != nil || fmt.Sprint(got) != c.want {
			t.Errorf("%s with %s: %v, %v; want %s", c.url, c.variables, got, err, c.want)
		}
	}
}

const netrc = `# machine a.example login commented
macdef init
machine a.example login macro

machine A.example login one password "two \"words\""
machine a.example
	login two
	password default
default login anybody password #1
`

func TestNetrcGivesTheFirstEntryThatMatches(t *testing.T) {
	isolate(t)
	testkit.Check(t, os.WriteFile(filepath.Join(os.Getenv("HOME"), ".netrc"), []byte(netrc), 0o600))
	for host, want := range map[string]string{
		"a.example:8080": `one:two "words"`, "two@a.example": "two:default", "b.example": "anybody:#1", "one:own@a.example": ":",
	} {
		request := httptest.NewRequest(http.MethodGet, "http://"+host, nil)
		useNetrc(request)
		if user, password, _ := request.BasicAuth(); user+":"+password != want {
			t.Errorf("%s: %s:%s, want %s", host, user, password, want)
		}
	}
}

func TestXferCommandIsSplitAsByPacman(t *testing.T) {
	want := []string{"get", `a "b`, "", `c\d'e`, `f\"`, "%u"}
	if got := splitWords(` get  "a \"b" '' c\d\'e 'f\"' %u`); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

package pacman

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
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

// isolate hides the proxies and credentials of whoever runs the test.
func isolate(t *testing.T) {
	t.Helper()
	for _, name := range []string{"http_proxy", "https_proxy", "all_proxy", "no_proxy", "netrc"} {
		t.Setenv(name, "")
		t.Setenv(strings.ToUpper(name), "")
	}
	t.Setenv("HOME", t.TempDir())
}

func mirrorOf(servers []string, xferCommand string) *mirror {
	return newMirror(servers, (&config{xferCommand: xferCommand}).downloader())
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
	testkit.Check(t, fetch(t, mirrorOf(servers, ""), 20))
	if err := fetch(t, mirrorOf(servers[:2], ""), 1); !errors.Is(err, installcheck.ErrMissing) {
		t.Errorf("with a server that is down, and one without the file: %v", err)
	}
}

func TestAForbiddenFileCountsAsMissing(t *testing.T) {
	isolate(t)
	for status, wantMissing := range map[int]bool{http.StatusForbidden: true, http.StatusServiceUnavailable: false} {
		host := listen(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		if err := fetch(t, mirrorOf([]string{"http://" + host}, ""), 1); errors.Is(err, installcheck.ErrMissing) != wantMissing {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestAnEndedDownloadNamesItsServerAndProgram(t *testing.T) {
	isolate(t)
	for program, xferCommand := range map[string]string{"curl": "", "XferCommand": `sh -c 'curl $0; exit' %u`} {
		ctx, cancel := context.WithCancelCause(t.Context())
		host := listen(t, func(_ http.ResponseWriter, r *http.Request) {
			cancel(errTimeout)
			<-r.Context().Done()
		})
		var got error
		mirrorOf([]string{"http://" + host}, xferCommand).Fetch(ctx, []string{"file"}, smallFile, func(_ string, _ []byte, err error) { got = err })
		if want := fmt.Sprintf("%s: %s: %v", host, program, errTimeout); fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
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
		testkit.Check(t, fetch(t, mirrorOf([]string{"http://" + large}, xferCommand), maxFaults+1))
		err := fetch(t, mirrorOf([]string{"http://" + endless}, xferCommand), maxFaults+1)
		if !errors.Is(err, installcheck.ErrTooLarge) || !strings.Contains(err.Error(), "not tried") {
			t.Errorf("XferCommand %q: %v", xferCommand, err)
		}
	}
}

func TestASilentServerIsNotAwaitedForEachFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mirrorOf([]string{"file:///"}, "")
		m.download = func(ctx context.Context, transfers []*transfer, _ int64) {
			<-ctx.Done()
			for _, failed := range transfers {
				failed.err = context.Cause(ctx)
			}
		}
		began := time.Now()
		if err := fetch(t, m, 200); !errors.Is(err, errTimeout) || time.Since(began) > roundTimeout {
			t.Errorf("after %v: %.200v", time.Since(began), err)
		}
	})
}

func TestErrorsShowNoSecret(t *testing.T) {
	isolate(t)
	for _, host := range []string{listen(t, hangUp), listen(t, http.NotFound), listen(t, guarded("Token", nil)), "127.0.0.1:port"} {
		for _, xferCommand := range []string{"", `sh -c 'echo $0 >&2; exit 1' %u secret`} {
			err := fetch(t, mirrorOf([]string{"http://secret:secret@" + host + "/secret"}, xferCommand), 1)
			if err == nil || strings.Contains(err.Error(), "secret") {
				t.Errorf("XferCommand %q: %v", xferCommand, err)
			}
		}
	}
	t.Setenv("http_proxy", "http://user:secret@127.0.0.1:port")
	if err := fetch(t, mirrorOf([]string{"http://" + listen(t, echoPath)}, ""), 1); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("with a malformed proxy: %v", err)
	}
}

func TestXferCommandIsSplitAsByPacman(t *testing.T) {
	want := []string{"get", `a "b`, "", `c\d'e`, `f\"`, "%u"}
	if got := splitWords(` get  "a \"b" '' c\d\'e 'f\"' %u`); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

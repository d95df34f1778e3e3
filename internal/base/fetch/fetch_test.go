package fetch_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/fetch/fetchtest"
)

func fileOf(data []byte) buildenv.File {
	return buildenv.File{SHA256: attest.SHA256(data), Size: int64(len(data))}
}

func discard(_ string, body io.Reader) error {
	_, err := io.Copy(io.Discard, body)
	return err
}

// simulated runs a test in simulated time, with a client whose requests go to serve.
func simulated(t *testing.T, serve http.HandlerFunc, test func(*testing.T, fetch.Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, fetch.Client{HTTP: fetchtest.Serve(t, serve)}) })
}

// statusInPath answers a request for /503 with that status.
func statusInPath(w http.ResponseWriter, r *http.Request) {
	code, err := strconv.Atoi(r.URL.Path[1:])
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(code)
}

func TestOnlyTheExpectedFileIsSavedWhateverMirrorsDo(t *testing.T) {
	t.Parallel()
	const name = "pool/libstdc++_1%3a2~rc1?.deb"
	content := []byte("a package")
	fetchtest.Run(t, fstest.MapFS{name: {Data: content}}, name, func(t *testing.T, client *http.Client, mirrors []string) error {
		t.Helper()
		dir := t.TempDir()
		err := fetch.Client{HTTP: client, OpenFile: os.Open}.Save(t.Context(), fetch.URLs(mirrors, name), fileOf(content), filepath.Join(dir, "saved"))
		got, _ := os.ReadFile(filepath.Join(dir, "saved"))
		if left, _ := os.ReadDir(dir); err != nil && len(left) > 0 || err == nil && (len(left) != 1 || !bytes.Equal(got, content)) {
			t.Errorf("after %v the directory has %v, and the file %q", err, left, got)
		}
		return err
	})
}

func TestOnlyTemporaryFaultsAreRetried(t *testing.T) {
	t.Parallel()
	var asked []string
	simulated(t, func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.URL.Path)
		statusInPath(w, r)
	}, func(t *testing.T, c fetch.Client) {
		t.Helper()
		err := c.Get(t.Context(), []string{"http://a.test/404", "http://a.test/503", "http://a.test/403"}, 0, discard)
		if want := []string{"/404", "/503", "/403", "/503", "/503"}; err == nil || !slices.Equal(asked, want) {
			t.Errorf("got %v after requests for %q, want %q", err, asked, want)
		}
	})
}

func TestAFileIsMissingOnlyIfEveryMirrorSaysSo(t *testing.T) {
	t.Parallel()
	simulated(t, statusInPath, func(t *testing.T, c fetch.Client) {
		t.Helper()
		c.OpenFile = os.Open
		for second, all := range map[string]bool{"http://b.test/410": true, "file://" + t.TempDir() + "/missing": true, "http://b.test/503": false} {
			err := c.Get(t.Context(), []string{"http://a.test/404", second}, 0, discard)
			if !errors.Is(err, fetch.ErrNotFound) || fetch.All(err, fetch.ErrNotFound) != all {
				t.Errorf("%s: got %v, want missing everywhere: %t", second, err, all)
			}
		}
		if err := c.Get(t.Context(), nil, 0, discard); err == nil || fetch.All(err, fetch.ErrNotFound) {
			t.Errorf("without URLs: %v", err)
		}
	})
}

func TestErrorsShowNoCredentials(t *testing.T) {
	t.Parallel()
	simulated(t, statusInPath, func(t *testing.T, c fetch.Client) {
		t.Helper()
		for _, from := range []string{
			"http://secret:secret@a.test/403?token=secret", "http://secret@a.test/abort?token=secret",
			"http://user:secret@a.test:port/", "user:secret@a.test/file",
		} {
			if err := c.Get(t.Context(), []string{from}, 0, discard); err == nil || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: got %v", from, err)
			}
		}
	})
}

func TestFileURLsAreRefusedUnlessAllowed(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "a+b")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := (fetch.Client{}).Get(t.Context(), []string{"file://" + file}, 0, discard); err == nil {
		t.Error("the zero client reads local files")
	}
	if err := (fetch.Client{OpenFile: os.Open}).Get(t.Context(), []string{"file://" + file}, 0, discard); err != nil {
		t.Error(err)
	}
}

func TestAFileIsNotMissingWhileItsURLWithALiteralPlusMayWork(t *testing.T) {
	t.Parallel()
	for _, refusal := range []int{http.StatusBadRequest, http.StatusNotFound} {
		literal := 0
		simulated(t, func(w http.ResponseWriter, r *http.Request) {
			if r.RequestURI != "/g++" {
				w.WriteHeader(refusal)
				return
			}
			literal++
			if literal == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}, func(t *testing.T, c fetch.Client) {
			t.Helper()
			if err := c.Get(t.Context(), []string{"http://mirror.test/g++"}, 1, discard); err != nil {
				t.Errorf("status %d for %%2B: %v", refusal, err)
			}
		})
	}
}

func TestAHostThatAsksForAPauseGetsNoRequestUntilItEnds(t *testing.T) {
	t.Parallel()
	var events []string
	simulated(t, func(w http.ResponseWriter, r *http.Request) {
		events = append(events, r.URL.Path)
		if len(events) == 1 {
			w.Header().Set("Retry-After", "30")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}, func(t *testing.T, c fetch.Client) {
		t.Helper()
		c.Waiting = func(reason string) { events = append(events, reason) }
		err := c.Get(t.Context(), []string{"http://user:secret@mirror.test/a", "http://mirror.test/b"}, 1, discard)
		want := []string{"/a", "a download from mirror.test failed, retrying: HTTP status 429 Too Many Requests", "/a"}
		if err != nil || !slices.Equal(events, want) {
			t.Errorf("got %q, %v", events, err)
		}
	})
}

func TestAServerMayRequireALiteralPlus(t *testing.T) {
	t.Parallel()
	simulated(t, func(w http.ResponseWriter, r *http.Request) {
		if r.RequestURI != "/+archive/v1.tar.gz?a=b+c" {
			http.NotFound(w, r)
		}
	}, func(t *testing.T, c fetch.Client) {
		t.Helper()
		if err := c.Get(t.Context(), []string{"http://a.test/+archive/v1.tar.gz?a=b+c"}, 0, discard); err != nil {
			t.Error(err)
		}
	})
}

// endless sends a byte after each pause, for ever.
func endless(pause time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for {
			_, _ = w.Write([]byte("x"))
			_ = http.NewResponseController(w).Flush()
			select {
			case <-r.Context().Done():
				return
			case <-time.After(pause):
			}
		}
	}
}

func TestAnEndlessDownloadEndsAtTheLimitOrTheTimeout(t *testing.T) {
	t.Parallel()
	simulated(t, endless(time.Minute), func(t *testing.T, c fetch.Client) {
		t.Helper()
		var got []byte
		err := c.Get(t.Context(), []string{"http://a.test/"}, 5, func(_ string, body io.Reader) (err error) {
			got, err = io.ReadAll(body)
			return err
		})
		if !errors.Is(err, fetch.ErrMismatch) || len(got) != 5 {
			t.Errorf("got %q, %v", got, err)
		}
		began := time.Now()
		if err := c.Get(t.Context(), []string{"http://a.test/"}, 1<<20, discard); err == nil || time.Since(began) != fetch.Timeout {
			t.Errorf("got %v after %v of simulated time", err, time.Since(began))
		}
	})
}

func TestACanceledDownloadReturnsTheCause(t *testing.T) {
	t.Parallel()
	cause := errors.New("shutting down")
	for _, serve := range []http.HandlerFunc{endless(time.Second), statusInPath} { // in the body, and in a pause
		simulated(t, serve, func(t *testing.T, c fetch.Client) {
			t.Helper()
			ctx, cancel := context.WithTimeoutCause(t.Context(), time.Millisecond, cause)
			defer cancel()
			if err := c.Get(ctx, []string{"http://a.test/503"}, 1<<20, discard); !errors.Is(err, cause) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestProgressIsReportedForEachMiB(t *testing.T) {
	t.Parallel()
	content := make([]byte, 2<<20+1)
	simulated(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) }, func(t *testing.T, c fetch.Client) {
		t.Helper()
		var got []int64
		c.Progress = func(_ string, done, _ int64) { got = append(got, done>>20) }
		err := c.Save(t.Context(), []string{"http://a.test/"}, fileOf(content), filepath.Join(t.TempDir(), "saved"))
		if err != nil || !slices.Equal(got, []int64{1, 2}) {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

func TestVerifiedAcceptsOnlyTheExpectedBytes(t *testing.T) {
	t.Parallel()
	for text, ok := range map[string]bool{"right": true, "wrong": false, "righ": false, "right!": false, "": false} {
		_, err := io.ReadAll(fetch.Verified(strings.NewReader(text), fileOf([]byte("right"))))
		if ok && err != nil || !ok && !errors.Is(err, fetch.ErrMismatch) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestAnErrorNamesTheHostThatARedirectLedTo(t *testing.T) {
	t.Parallel()
	serve := func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Host == "first.test":
			http.Redirect(w, r, "http://user:secret@second.test"+r.URL.Path+"?secret", http.StatusFound) //nolint:gosec // G710: this server exists to redirect
		case r.URL.Path == "/stalls":
			<-r.Context().Done()
		default:
			statusInPath(w, r)
		}
	}
	simulated(t, serve, func(t *testing.T, client fetch.Client) {
		t.Helper()
		for _, fault := range []string{"404", "503", "disconnects", "stalls"} {
			got := fmt.Sprint(client.Get(t.Context(), []string{"http://first.test/" + fault}, 1, discard))
			if !strings.Contains(got, `redirected to "second.test"`) {
				t.Errorf("%q does not name the second host", got)
			}
			if strings.Contains(got, "secret") {
				t.Errorf("%q shows a secret", got)
			}
		}
	})
}

// Package fetchtest simulates the faults of mirrors that every user of package fetch must
// handle.
//
// Call [Run]. The mirrors are HTTP servers on in-memory connections. The tests use the fake
// clock of package synctest, so that pauses and timeouts take no time.
package fetchtest

import (
	"bytes"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// request is a request for the file under test.
type request struct {
	*http.Request
	http.ResponseWriter

	content []byte        // the correct content of the file
	local   string        // path of a copy on this machine
	number  int           // counts the requests to this mirror, from 1
	since   time.Duration // time since the first request to this mirror
}

func (r request) send(data []byte) { _, _ = r.ResponseWriter.Write(data) }

func (r request) set(header, value string) { r.ResponseWriter.Header().Set(header, value) }

// sendHalf announces the whole file and sends half of it.
func (r request) sendHalf() {
	r.set("Content-Length", strconv.Itoa(len(r.content)))
	r.send(r.content[:len(r.content)/2])
	_ = http.NewResponseController(r.ResponseWriter).Flush()
}

func healthy(r request) { r.send(r.content) }

func status(code int) func(request) { return func(r request) { r.WriteHeader(code) } }

func redirect(to func(request) string) func(request) {
	return func(r request) { http.Redirect(r.ResponseWriter, r.Request, to(r), http.StatusFound) }
}

// busy returns a handler that responds with 429 and a Retry-After header until busyFor has
// passed since the first request. After that it serves the file.
func busy(busyFor time.Duration, retryAfter func() string) func(request) {
	return func(r request) {
		if r.since < busyFor {
			r.set("Retry-After", retryAfter())
			r.WriteHeader(http.StatusTooManyRequests)
			return
		}
		healthy(r)
	}
}

// kind is the required reaction of a download to a fault, besides trying the next mirror.
type kind int

const (
	permanent kind = iota // fail
	temporary             // retry a few times
	harmless              // succeed
)

// faults lists the behaviors of a mirror that [Run] tests, each with the required reaction.
var faults = []struct {
	name  string
	kind  kind
	serve func(request)
}{
	{"none", harmless, healthy},
	{"403", permanent, status(http.StatusForbidden)},
	{"404", permanent, status(http.StatusNotFound)},
	{"410", permanent, status(http.StatusGone)},
	{"408", temporary, status(http.StatusRequestTimeout)},
	{"429", temporary, status(http.StatusTooManyRequests)},
	{"500", temporary, status(http.StatusInternalServerError)},
	{"503", temporary, status(http.StatusServiceUnavailable)},
	{"Retry-After in seconds", harmless, busy(40*time.Second, func() string { return "40" })},
	{"Retry-After as a date", harmless, busy(40*time.Second, func() string { return time.Now().Add(41 * time.Second).UTC().Format(http.TimeFormat) })},
	{"Retry-After of a year", harmless, busy(time.Minute, func() string { return "31536000" })},
	{"closed before the response", temporary, func(request) { panic(http.ErrAbortHandler) }},
	{"closed in the body", temporary, request.sendHalf},
	{"stall before the response", temporary, func(r request) { <-r.Context().Done() }},
	{"stall in the body", temporary, func(r request) { r.sendHalf(); <-r.Context().Done() }},
	{"other bytes", permanent, func(r request) { r.send(bytes.Repeat([]byte("x"), len(r.content))) }},
	{"too short", permanent, func(r request) { r.send(r.content[:len(r.content)/2]) }},
	{"too long", permanent, func(r request) { r.send(append(bytes.Repeat([]byte("x"), 1<<16), r.content...)) }},
	{"redirect", harmless, redirect(func(r request) string { return "http://" + healthyHost + r.RequestURI })},
	{"redirect in a circle", permanent, redirect(func(r request) string { return r.RequestURI })},
	{"redirect to a local file", permanent, redirect(func(r request) string { return "file://" + r.local })},
	{"packed file declared as an encoding", harmless, func(r request) {
		r.set("Content-Encoding", "gzip")
		healthy(r)
	}},
}

// Download downloads the file under test from mirrors, which are URLs of directories. It must
// use client, start with an empty cache, and leave no goroutine running.
type Download func(t *testing.T, client *http.Client, mirrors []string) error

// Run tests download against every fault. The mirrors serve the content of files, and the
// fault affects the requests for the file called name. All mirrors decode a plus in a URL
// as a space, as Amazon S3 does, so name should contain a plus.
func Run(t *testing.T, files fs.FS, name string, download Download) {
	t.Helper()
	content, err := fs.ReadFile(files, name)
	testkit.Check(t, err)
	local := filepath.Join(t.TempDir(), "copy")
	testkit.Check(t, os.WriteFile(local, content, 0o600))
	for _, fault := range faults {
		run := func(what string, succeeds bool, serve func(request), hosts ...string) {
			t.Run(fault.name+"/"+what, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := &mirrors{files: files, name: name, content: content, local: local, faulty: serve}
					var urls []string
					for _, host := range hosts {
						urls = append(urls, "http://"+host)
					}
					began := time.Now()
					if err := download(t, m.start(t), urls); (err == nil) != succeeds {
						t.Errorf("got error %v, want success: %t", err, succeeds)
					}
					if took := time.Since(began); took > 10*time.Minute {
						t.Errorf("the mirror held the download for %v of simulated time", took)
					}
					if m.requested() == 0 {
						t.Errorf("%s was not requested", name)
					}
				})
			})
		}
		run("only mirror", fault.kind == harmless, fault.serve, faultyHost)
		run("first of two mirrors", true, fault.serve, faultyHost, healthyHost)
		if fault.kind == temporary {
			run("twice", true, func(r request) {
				if r.number <= 2 {
					fault.serve(r)
					return
				}
				healthy(r)
			}, faultyHost)
		}
	}
}

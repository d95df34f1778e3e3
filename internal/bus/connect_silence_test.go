package bus

import (
	"errors"
	"io"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

type pipeDialer struct{ net.Conn }

func (d pipeDialer) Dial(_, _ string) (net.Conn, error) { return d.Conn, nil }

func TestALinkEndsWhenTheServerIsSilentButNotWhenItIsSlow(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		upload, drops int // the server takes nothing, and sends a drop every 3 seconds
		excused       time.Duration
	}{
		"silence":       {},
		"slow download": {drops: 20, excused: time.Minute},
		"slow upload":   {upload: 10 * slowUpload, excused: 10 * time.Second},
		"stuck upload":  {upload: MaxMessage, excused: maxUpload},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			l := testkit.Must((&linkDialer{next: pipeDialer{client}, longestUpload: maxUpload}).Dial("", ""))
			go func() { _, _ = l.Write(make([]byte, test.upload)) }()
			go func() {
				for range test.drops {
					<-time.After(3 * time.Second)
					_, _ = server.Write([]byte{0})
				}
			}()
			begun := time.Now()
			_, err := io.ReadAll(l)
			if silence := time.Since(begun) - test.excused; !errors.Is(err, errSilent) || silence < maxSilence || silence > maxSilence+pingPause {
				t.Errorf("%s: ended after %v: %v", name, time.Since(begun), err)
			}
		})
	}
}

func TestTheNextAttemptClosesALinkWhoseHandshakeHasFailed(t *testing.T) {
	t.Parallel()
	client, server := net.Pipe()
	dialer := &linkDialer{next: pipeDialer{client}}
	testkit.Must(dialer.Dial("", ""))

	// The server is gone by now, so the next attempt gives the library no link that it would close.
	dialer.next = &net.Dialer{}
	if _, err := dialer.Dial("unix", filepath.Join(t.TempDir(), "gone")); err == nil {
		t.Fatal("the attempt has succeeded without a server")
	}
	// A pipe refuses a deadline only when it is closed.
	if err := server.SetDeadline(time.Time{}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("the abandoned link is still open: %v", err)
	}
}

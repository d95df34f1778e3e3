package bus

import (
	"errors"
	"io"
	"net"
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

package anchor_test

import (
	"crypto/x509"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/anchor"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const loopback = "127.0.0.1" // origin of both logs: their host name

// listed is a log as a trusted root has it.
func listed(t *testing.T, url string, key attest.VerifierKey, start, end time.Time) map[string]any {
	t.Helper()
	spki, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	valid := map[string]any{"start": start}
	if !end.IsZero() {
		valid["end"] = end
	}
	return map[string]any{"baseUrl": url, "hashAlgorithm": "SHA2_256", "publicKey": map[string]any{"rawBytes": spki, "keyDetails": "PKIX_ED25519", "validFor": valid}}
}

func root(t *testing.T, logs ...map[string]any) []byte {
	t.Helper()
	data, err := json.Marshal(map[string]any{"mediaType": "application/vnd.dev.sigstore.trustedroot+json;version=0.1", "tlogs": logs, "timestampAuthorities": []any{}})
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// twoLogs are a log that has ended, and refuses whatever comes, and the next one. Both
// know the same decisions.
func twoLogs(t *testing.T) (ended, next *fakeRekor, endedURL, nextURL string) {
	t.Helper()
	ended, next = newRekorOf(t, "log", loopback), newRekorOf(t, "next log", loopback)
	next.known = ended.known
	ended.setTamper(func(_ *http.Request, w *httptest.ResponseRecorder) { w.Code = http.StatusForbidden })
	a, b := httptest.NewServer(ended), httptest.NewServer(next)
	t.Cleanup(a.Close)
	t.Cleanup(b.Close)
	return ended, next, a.URL, b.URL
}

func run(t *testing.T, c anchor.Config) (stop func()) {
	t.Helper()
	a, err := anchor.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return testkit.Background(t, a.Run)
}

func TestDecisionsGoOnInTheNextLogWhenTheTrustedRootNamesIt(t *testing.T) {
	ended, next, endedURL, nextURL := twoLogs(t)
	q := newQueue(ended.decision(1), ended.decision(2))
	var mu sync.Mutex
	now := time.Now()
	old := listed(t, endedURL, ended.log.Key.VerifierKey, now.Add(-time.Hour), time.Time{})
	file := root(t, old)
	defer run(t, anchor.Config{Store: q, Recall: q.recall, Logs: func() ([]anchor.Log, error) {
		mu.Lock()
		defer mu.Unlock()
		return anchor.ParseTrustedRoot(file)
	}})()
	q.await(t, "refused by the log that has ended", func() bool { return q.waiting[0].retryDelay > 0 && q.waiting[1].retryDelay > 0 })
	mu.Lock()
	file = root(t, old, listed(t, nextURL, next.log.Key.VerifierKey, now.Add(-time.Minute), time.Time{}))
	mu.Unlock()
	q.topics <- coordinator.TopicSign
	q.await(t, "anchored in the next log", func() bool { return len(q.stored) == 2 })
	if len(next.log.Leaves) != 2 {
		t.Errorf("the next log has %d entries", len(next.log.Leaves))
	}
}

func TestAfterACorrectedAddressNothingWaitsOn(t *testing.T) {
	ended, next, endedURL, nextURL := twoLogs(t)
	q := newQueue(ended.decision(1))
	q.waiting[0].Attempts = 20 // so it is set aside for hours
	stop := run(t, anchor.Config{Store: q, URL: endedURL, Key: ended.log.Key.VerifierKey})
	q.await(t, "refused", func() bool { return q.waiting[0].retryDelay > time.Hour })
	stop()
	defer run(t, anchor.Config{Store: q, Recall: q.recall, URL: nextURL, Key: next.log.Key.VerifierKey})()
	q.await(t, "anchored after the restart", func() bool { return len(q.stored) == 1 })
}

func TestOfATrustedRootTheNewestLogThatTakesEntriesIsUsed(t *testing.T) {
	r := newRekorOf(t, "log", loopback)
	key, now := r.log.Key.VerifierKey, time.Now()
	at := func(path string, start, end time.Duration) map[string]any {
		until := time.Time{}
		if end != 0 {
			until = now.Add(end)
		}
		return listed(t, "https://127.0.0.1/"+path, key, now.Add(start), until)
	}
	ecdsa := at("v1", -time.Minute, 0)
	ecdsa["publicKey"].(map[string]any)["keyDetails"] = "PKIX_ECDSA_P256_SHA_256"
	logs, err := anchor.ParseTrustedRoot(root(t, at("ended", -time.Hour, -time.Minute), at("old", -3*time.Hour, time.Hour),
		at("now", -2*time.Hour, 0), at("later", time.Hour, 0), ecdsa))
	if err != nil || len(logs) != 4 {
		t.Fatalf("%d logs, %v", len(logs), err)
	}
	if l, err := anchor.Current(logs, now); err != nil || !strings.HasSuffix(l.URL, "/now") || l.Key.Name() != loopback {
		t.Errorf("%+v, %v", l, err)
	}
	if l, err := anchor.Current(logs[:1], now); err == nil {
		t.Errorf("a log that has ended: %+v", l)
	}
	if _, err := anchor.ParseTrustedRoot([]byte("{")); err == nil {
		t.Error("half a file is taken")
	}
	if _, err := anchor.New(anchor.Config{Store: newQueue(), Logs: func() ([]anchor.Log, error) { return anchor.ParseTrustedRoot(nil) }}); err == nil {
		t.Error("started with an empty file")
	}
}

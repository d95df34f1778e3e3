package anchor_test

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/anchor"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func isAdd(q *http.Request) bool { return q.Method == http.MethodPost }

// verify checks an anchor as somebody who knows the other log's key does.
func (r *fakeRekor) verify(t *testing.T, a coordinator.Anchor) {
	t.Helper()
	var s evidence.Sigstore
	if err := attest.UnmarshalStrict(a.Bundle, 1<<20, &s); err != nil {
		t.Fatal(err)
	}
	d, proof, err := s.Open(func(string) (attest.VerifierKey, error) { return r.world.Signer.VerifierKey, nil }, r.log.Key.VerifierKey)
	if err != nil {
		t.Fatalf("anchor does not verify: %v", err)
	}
	if d.Release != a.Release || proof.Index != a.Index || a.Log != origin {
		t.Errorf("anchor %+v is about release %s at index %d", a, d.Release, proof.Index)
	}
}

func TestDecisionsGetAProofOfTheirOwnLeaf(t *testing.T) {
	r := newRekor(t)
	r.fill(300)
	first, second := r.decision(1), r.decision(2)
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(first, second)
		defer start(t, q, r)()
		synctest.Wait()
		if q.anchored() != 2 {
			t.Fatalf("%d decisions anchored, want 2: %+v", q.anchored(), q.waiting)
		}
		for _, a := range q.stored {
			r.verify(t, a)
		}
	})
}

func TestAnEntryWhoseAnswerWasLostIsFoundByItsTiles(t *testing.T) {
	r := newRekor(t)
	r.fill(300)
	d := r.decision(1)
	r.setTamper(func(q *http.Request, w *httptest.ResponseRecorder) {
		if isAdd(q) {
			w.Code = http.StatusBadGateway // after the entry was logged
			r.setTamper(nil)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(d)
		defer start(t, q, r)()
		<-time.After(time.Minute)
		synctest.Wait()
		if q.anchored() != 1 {
			t.Fatalf("not anchored: %+v", q.waiting[0])
		}
		r.verify(t, q.stored[d.Release])
		if len(r.log.Leaves) != 301 || r.addRequests != 2 {
			t.Errorf("%d entries after %d requests, want 301 after 2", len(r.log.Leaves), r.addRequests)
		}
	})
}

func TestAnOutageOnlyDelays(t *testing.T) {
	const away = 3 * time.Hour
	for name, fault := range map[string]func(*http.Request, *httptest.ResponseRecorder){
		"away":          func(_ *http.Request, w *httptest.ResponseRecorder) { w.Code = http.StatusServiceUnavailable },
		"overloaded":    func(_ *http.Request, w *httptest.ResponseRecorder) { w.Code = http.StatusTooManyRequests },
		"never answers": func(_ *http.Request, w *httptest.ResponseRecorder) { w.Code = statusHang },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRekor(t)
			var all []coordinator.Unanchored
			for i := range 4 {
				all = append(all, r.decision(i+1))
			}
			r.setTamper(fault)
			synctest.Test(t, func(t *testing.T) {
				q := newQueue(all...)
				defer start(t, q, r)()
				<-time.After(away)
				if q.anchored() != 0 {
					t.Error("anchored during the outage")
				}
				// Four at first, then one at a time, ever more seldom.
				if n := r.requests(); n < 10 || n > 60 {
					t.Errorf("%d requests in %v", n, away)
				}
				r.setTamper(nil)
				<-time.After(20 * time.Minute)
				synctest.Wait()
				if q.anchored() != len(all) {
					t.Errorf("%d of %d decisions anchored after the outage", q.anchored(), len(all))
				}
			})
		})
	}
}

func TestDecisionsThatBecomeLoggedAreAnchoredAtOnce(t *testing.T) {
	r := newRekor(t)
	d := r.decision(1)
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		defer start(t, q, r)()
		synctest.Wait()
		q.mu.Lock()
		q.waiting = append(q.waiting, &item{Unanchored: d})
		q.mu.Unlock()
		q.topics <- coordinator.TopicEvents
		synctest.Wait()
		if q.anchored() != 0 {
			t.Error("anchored without reason")
		}
		q.topics <- coordinator.TopicSign
		synctest.Wait()
		if q.anchored() != 1 {
			t.Error("not anchored")
		}
	})
}

// Whatever a server answers: nothing is stored that does not prove the leaf, the
// decision is set aside with the reason, and others go on.
func TestAnswersThatProveNothingAreNotStored(t *testing.T) {
	conflict := func(index string) func(*fakeRekor, *http.Request, *httptest.ResponseRecorder) {
		return func(_ *fakeRekor, q *http.Request, w *httptest.ResponseRecorder) {
			if isAdd(q) {
				w.Code = http.StatusConflict
				w.Header().Set("X-Log-Index", index)
			}
		}
	}
	body := func(change func(*fakeRekor, []byte) []byte) func(*fakeRekor, *http.Request, *httptest.ResponseRecorder) {
		return func(r *fakeRekor, q *http.Request, w *httptest.ResponseRecorder) {
			if isAdd(q) && w.Code == http.StatusCreated {
				replaceBody(w, func(b []byte) []byte { return change(r, b) })
			}
		}
	}
	for _, test := range []struct {
		name  string
		want  string // in the reason
		spoil func(*fakeRekor, *http.Request, *httptest.ResponseRecorder)
	}{
		{"garbage", "reading its entry", body(func(*fakeRekor, []byte) []byte { return []byte("garbage") })},
		{"nothing", "reading its entry", body(func(*fakeRekor, []byte) []byte { return nil })},
		{"null", "another entry", body(func(*fakeRekor, []byte) []byte { return []byte("null") })},
		{"member twice", "reading its entry", body(func(_ *fakeRekor, b []byte) []byte {
			return append([]byte(`{"logIndex":"0",`), b[1:]...)
		})},
		{"endless", "more than", body(func(*fakeRekor, []byte) []byte { return bytes.Repeat([]byte(" "), 1<<20) })},
		{"another entry", "another entry", body(func(r *fakeRekor, _ []byte) []byte {
			w := httptest.NewRecorder()
			r.writeEntry(w, 7)
			return w.Body.Bytes()
		})},
		{"another index", "not at index 3", body(func(_ *fakeRekor, b []byte) []byte {
			return bytes.Replace(b, []byte(`"logIndex":"300"`), []byte(`"logIndex":"3"`), 1)
		})},
		{"index below zero", "log index", body(func(_ *fakeRekor, b []byte) []byte {
			return bytes.Replace(b, []byte(`"logIndex":"300"`), []byte(`"logIndex":"-1"`), 1)
		})},
		{"no proof", "not at index", body(func(_ *fakeRekor, b []byte) []byte { return shorten(b, `"hashes":[`, `]`) })},
		{"half a hash", "hash of 3 bytes", body(func(_ *fakeRekor, b []byte) []byte {
			return bytes.Replace(b, []byte(`"hashes":[`), []byte(`"hashes":["AAAA",`), 1)
		})},
		{"no checkpoint", "checkpoint of 0 bytes", body(func(_ *fakeRekor, b []byte) []byte { return shorten(b, `"envelope":"`, `"`) })},
		{"foreign key", "signature does not verify", body(signedBy("thief", origin))},
		{"foreign origin", "no signature of log", body(signedBy("log", "other.example.org"))},
		{"refusal", "status 400", func(_ *fakeRekor, _ *http.Request, w *httptest.ResponseRecorder) { w.Code = http.StatusBadRequest }},
		{"elsewhere", "status 307", func(_ *fakeRekor, _ *http.Request, w *httptest.ResponseRecorder) {
			w.Code = http.StatusTemporaryRedirect
			w.Header().Set("Location", "https://elsewhere.example.org/")
		}},
		{"known without index", "it knows the entry", conflict("")},
		{"known at no index", "it knows the entry", conflict("-5")},
		{"known at another index", "not at index 5", conflict("5")},
		{"known, and its tiles are gone", "status 404", func(r *fakeRekor, q *http.Request, w *httptest.ResponseRecorder) {
			conflict("300")(r, q, w)
			if strings.Contains(q.URL.Path, "/tile/") {
				w.Code = http.StatusNotFound
			}
		}},
		{"known, and its tiles are others", "proving entry 300", func(r *fakeRekor, q *http.Request, w *httptest.ResponseRecorder) {
			conflict("300")(r, q, w)
			if strings.Contains(q.URL.Path, "/tile/") {
				replaceBody(w, func(b []byte) []byte { b[3] ^= 1; return b })
			}
		}},
		{"known, and its tiles are cut off", "proving entry 300", func(r *fakeRekor, q *http.Request, w *httptest.ResponseRecorder) {
			conflict("300")(r, q, w)
			if strings.Contains(q.URL.Path, "/tile/") {
				replaceBody(w, func(b []byte) []byte { return b[:31] })
			}
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRekor(t)
			r.fill(300)
			d, other := r.decision(1), r.decision(2)
			r.setTamper(func(q *http.Request, w *httptest.ResponseRecorder) { test.spoil(r, q, w) })
			synctest.Test(t, func(t *testing.T) {
				q := newQueue(d)
				defer start(t, q, r)()
				synctest.Wait()
				if q.anchored() != 0 {
					t.Fatalf("stored %+v", q.stored[d.Release])
				}
				if i := q.waiting[0]; !strings.Contains(i.reason, test.want) || i.retryDelay < time.Minute {
					t.Errorf("set aside for %v: %s; want %q", i.retryDelay, i.reason, test.want)
				}
				r.setTamper(nil)
				q.mu.Lock()
				q.waiting = append(q.waiting, &item{Unanchored: other})
				q.mu.Unlock()
				<-time.After(6 * time.Hour)
				synctest.Wait()
				if q.anchored() != 2 {
					t.Errorf("%d of 2 decisions anchored by an honest server", q.anchored())
				}
			})
		})
	}
}

// signedBy answers with a checkpoint by another key.
func signedBy(role, name string) func(*fakeRekor, []byte) []byte {
	return func(r *fakeRekor, _ []byte) []byte {
		honest := r.log.Key
		defer func() { r.log.Key = honest }()
		r.log.Key = evidencetest.Ed25519Key(r.t, role, name)
		w := httptest.NewRecorder()
		r.writeEntry(w, 300)
		return w.Body.Bytes()
	}
}

// shorten removes what stands between two marks.
func shorten(b []byte, from, to string) []byte {
	before, rest, _ := bytes.Cut(b, []byte(from))
	_, after, _ := bytes.Cut(rest, []byte(to))
	return append(append(bytes.Clone(before), from+to...), after...)
}

func TestConfigurationThatCannotWorkIsRefused(t *testing.T) {
	good := evidencetest.Ed25519Key(t, "log", origin).VerifierKey
	for _, test := range []struct {
		url, tiles string
		key        attest.VerifierKey
	}{
		{"", "", good},
		{"rekor.example.org", "", good},
		{"ftp://rekor.example.org", "", good},
		{"https://user:password@rekor.example.org", "", good},
		{"https://rekor.example.org?x", "", good},
		{"https://rekor.example.org", "tiles", good},
		{"https://rekor.example.org", "", attest.VerifierKey{}},
		{"https://rekor.example.org", "", evidencetest.P256Key(t, "log", origin).VerifierKey},
		{"https://rekor.example.org", "", evidencetest.Ed25519Key(t, "log", "Rekor/1").VerifierKey},
	} {
		if _, err := anchor.New(anchor.Config{Store: newQueue(), URL: test.url, Tiles: test.tiles, Key: test.key}); err == nil {
			t.Errorf("taken: %+v", test)
		}
	}
}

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

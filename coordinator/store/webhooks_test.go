package store_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/webhook"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// hook is a receiver of webhooks, which checks what it gets as receivers do.
type hook struct {
	t      *testing.T
	key    attest.SigningKey
	server *httptest.Server
	got    chan notice
	// answer reports whether a notice is taken; if not, it has answered. Nil takes all.
	answer func(http.ResponseWriter, *http.Request, notice) bool
}

// notice is what came, as docs/spec/webhook.md has it.
type notice struct {
	Schema       string        `json:"schema"`
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        string        `json:"state"`
	Reason       string        `json:"reason"`
	At           attest.Time   `json:"at"`
	Link         string        `json:"link"`

	Diagnosis bus.Diagnosis `json:"diagnosis"`

	Approval attest.Digest `json:"approval"`
	Kind     string        `json:"kind"`
	Name     string        `json:"name"`
	SHA256   attest.Digest `json:"sha256"`
	Result   string        `json:"result"`

	Rebuilder string `json:"rebuilder"`
	Operator  string `json:"operator"`

	id, text string
}

func newHook(t *testing.T, answer func(http.ResponseWriter, *http.Request, notice) bool) *hook {
	h := &hook{t: t, key: ed(t, "webhook"), got: make(chan notice, 1000), answer: answer}
	h.server = httptest.NewServer(h)
	t.Cleanup(h.server.Close)
	return h
}

func (h *hook) receiver(suites ...string) webhook.Receiver {
	return webhook.Receiver{URL: h.server.URL + "/hook?for=us", Key: h.key, Suites: suites}
}

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return // the sender has gone
	}
	if r.Method != http.MethodPost || r.URL.RequestURI() != "/hook?for=us" || r.Header.Get("Content-Type") != "application/json" {
		h.t.Errorf("%s %s of %q", r.Method, r.URL, r.Header.Get("Content-Type"))
	}
	h.verify(r.Header, data)
	n := notice{id: r.Header.Get("Webhook-Id"), text: string(data)}
	if err := json.Unmarshal(data, &n, json.RejectUnknownMembers(true)); err != nil {
		h.t.Errorf("%s: %v", data, err)
	}
	if h.answer == nil || h.answer(w, r, n) {
		h.got <- n
	}
}

// verify checks both signatures by the words of the specification alone.
func (h *hook) verify(header http.Header, data []byte) {
	id, at := header.Get("Webhook-Id"), header.Get("Webhook-Timestamp")
	endpoint := sha256.Sum256([]byte(h.receiver().URL))
	bound := sha256.Sum256(fmt.Appendf(nil, "%s.%s.%s.%s", hex.EncodeToString(endpoint[:8]), id, at, data))
	signatures := strings.Split(header.Get("Webhook-Signature"), " ")
	if len(signatures) != 2 {
		h.t.Fatalf("signatures %q", signatures)
	}
	for i, signed := range []struct {
		scheme  string
		content []byte
	}{{"v1a,", fmt.Appendf(nil, "%s.%s.%s", id, at, data)}, {"v2a,", bound[:]}} {
		encoded, ok := strings.CutPrefix(signatures[i], signed.scheme)
		signature, err := base64.StdEncoding.DecodeString(encoded)
		if !ok || err != nil || !ed25519.Verify(h.key.Public().(ed25519.PublicKey), signed.content, signature) {
			h.t.Errorf("signature %q does not verify", signatures[i])
		}
	}
	if seconds := time.Now().Unix(); at < fmt.Sprint(seconds-60) || at > fmt.Sprint(seconds) {
		h.t.Errorf("sent at %s, now it is %d", at, seconds)
	}
}

// states waits for so many notices and returns their states.
func (h *hook) states(n int) []string {
	var out []string
	for range n {
		out = append(out, (<-h.got).State)
	}
	return out
}

// tell runs a sender, as a coordinator does, until the test ends or the returned
// function is called. It returns when the database knows of the receivers.
func (w *fixture) tell(receivers ...webhook.Receiver) (stop func()) {
	w.t.Helper()
	s, err := webhook.New(webhook.Config{Store: openWriter(w.t, w.dsn), Receivers: receivers, Public: "https://reprosign.example.org"})
	testkit.Check(w.t, err)
	for _, r := range receivers {
		id := sha256.Sum256([]byte(r.URL))
		_, err := w.writer.KeepWebhook(w.t.Context(), hex.EncodeToString(id[:8]), r.Suites)
		testkit.Check(w.t, err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(w.t.Context()))
	var ended sync.WaitGroup
	ended.Go(func() { _ = s.Run(ctx) })
	stop = func() { cancel(); ended.Wait() }
	w.t.Cleanup(stop)
	return stop
}

// expire ends releases, as evaluations do.
func (w *fixture) expire(sources ...string) {
	w.t.Helper()
	owner := w.connect("")
	for _, source := range sources {
		r := w.open(source, "1.0", rules{invited: operators("alpha"), threshold: 1})
		_, err := owner.Exec(w.t.Context(), `UPDATE releases SET state = 'expired', ended_at = now(), due_at = NULL WHERE id = $1`, r.ID[:])
		testkit.Check(w.t, err)
	}
}

func TestWebhooksTellOfEachStateInOrderAndKeepTheEmbargo(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h, other := newHook(t, nil), newHook(t, nil)
	w.tell(h.receiver(suite), other.receiver("another"))
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "hello.deb")
	votes := []coordinator.Incoming{w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b)}
	w.ingest(votes...)
	w.decide(r.ID, fingerprint)
	agreed := <-h.got
	for _, secret := range []attest.Digest{b.set, b.artifacts[0].SHA256, votes[0].Statement, votes[1].Statement} {
		if strings.Contains(agreed.text, secret.String()) {
			t.Errorf("a digest of an undecided release is told: %s", agreed.text)
		}
	}
	if agreed.At.IsZero() || agreed.Reason == "" || agreed.Reason != w.view(r.ID).Reason {
		t.Errorf("reason %q at %v, want %q", agreed.Reason, agreed.At, w.view(r.ID).Reason)
	}
	w.publish()
	testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(w.jobs()[0])))
	logged, signed := <-h.got, <-h.got
	for i, n := range []notice{agreed, logged, signed} {
		want := notice{
			Schema: "reprosign.notice.v1", Release: r.ID, Suite: suite, Source: "hello", Version: "1.0", Architecture: "amd64",
			State: []string{"agreed", "logged", "signed"}[i], Link: "https://reprosign.example.org/releases/" + r.ID.String(),
			Reason: n.Reason, At: n.At, id: n.id, text: n.text,
		}
		if n != want {
			t.Errorf("notice %d: %+v, want %+v", i, n, want)
		}
	}
	if agreed.id == logged.id || logged.id == signed.id {
		t.Error("two notices have one id")
	}
	if len(other.got) > 0 {
		t.Errorf("told of another suite: %v", <-other.got)
	}
}

// While another attempt is to come, nobody may know who built the same.
func TestTheReasonThatIsToldIsThePublicOne(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h := newHook(t, nil)
	w.tell(h.receiver())
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2, deadline: -time.Hour, retries: 1})
	_, err := w.owner.Exec(t.Context(), `UPDATE releases SET due_at = now()`)
	testkit.Check(t, err)
	w.evaluate()
	if n := <-h.got; n.State != "expired" || !strings.Contains(n.Reason, "attempt 2 follows") || strings.Contains(n.text, "alpha") || n.Reason != w.view(r.ID).Reason {
		t.Errorf("told %s", n.text)
	}
}

func TestANoticeIsSentUntilItIsTaken(t *testing.T) {
	t.Parallel()
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") }))
	t.Cleanup(elsewhere.Close)
	for name, answer := range map[string]func(http.ResponseWriter, *http.Request){
		"fault": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
		"elsewhere": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL, http.StatusTemporaryRedirect)
		},
		"cut off": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			tried := make(chan notice, 1)
			h := newHook(t, func(w http.ResponseWriter, r *http.Request, n notice) bool {
				select {
				case tried <- n:
					answer(w, r)
					return false
				default:
					return true
				}
			})
			w.tell(h.receiver())
			w.expire("hello")
			if again, first := <-h.got, <-tried; again != first || first.State != "expired" {
				t.Errorf("sent %+v, then %+v", first, again)
			}
			w.await(`SELECT count(*) FROM webhook_notices`, 0)
		})
	}
}

// Also if the first notice of a release is not taken at once.
func TestTheStatesOfAReleaseAreToldInTheirOrder(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var refused sync.Map
	h := newHook(t, func(w http.ResponseWriter, _ *http.Request, n notice) bool {
		_, again := refused.LoadOrStore(n.Source, true)
		if !again {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return again
	})
	w.tell(h.receiver())()
	w.expire("a", "b", "c")
	_, err := w.owner.Exec(t.Context(), `UPDATE releases SET state = 'withdrawn'`)
	testkit.Check(t, err)
	w.tell(h.receiver())
	told := map[string][]string{}
	for range 6 {
		n := <-h.got
		told[n.Source] = append(told[n.Source], n.State)
	}
	for source, states := range told {
		if !slices.Equal(states, []string{"expired", "withdrawn"}) {
			t.Errorf("%s: told %q", source, states)
		}
	}
}

func TestAReceiverMayComeLater(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h := newHook(t, nil)
	receiver, address := h.receiver(), h.server.Listener.Addr().String()
	h.server.Close()
	w.tell(receiver)
	w.expire("hello")
	w.await(`SELECT count(*) FROM webhook_notices WHERE attempts > 0`, 1)
	listener, err := net.Listen("tcp", address)
	testkit.Check(t, err)
	h.server = httptest.NewUnstartedServer(h)
	h.server.Listener.Close()
	h.server.Listener = listener
	h.server.Start()
	t.Cleanup(h.server.Close)
	if n := <-h.got; n.Source != "hello" {
		t.Errorf("told %+v", n)
	}
}

// await waits until a query gives a number.
func (w *fixture) await(sql string, want int) {
	w.t.Helper()
	testkit.Await(w.t, sql, func() error {
		if got := w.count(sql); got != want {
			return fmt.Errorf("got %d, want %d", got, want)
		}
		return nil
	})
}

func TestNothingIsLostOverARestart(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	asked, restarted := make(chan struct{}, 1), make(chan struct{})
	h := newHook(t, func(_ http.ResponseWriter, r *http.Request, n notice) bool {
		if n.Source != "during" {
			return true
		}
		asked <- struct{}{}
		select {
		case <-r.Context().Done(): // the coordinator stopped before it had an answer
			return false
		case <-restarted:
			return true
		}
	})
	stop := w.tell(h.receiver())
	w.expire("before", "during")
	<-asked
	stop()
	w.expire("after")
	close(restarted)
	w.tell(h.receiver())
	// A notice comes again if the coordinator stopped before it had stored the answer.
	sources := map[string]string{}
	for len(sources) < 3 {
		n := <-h.got
		sources[n.id] = n.Source
	}
	if told := slices.Sorted(maps.Values(sources)); !slices.Equal(told, []string{"after", "before", "during"}) {
		t.Errorf("told of %q", told)
	}
}

func TestADeadReceiverDelaysNobodyElse(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	hanging := make(chan struct{})
	dead := newHook(t, func(http.ResponseWriter, *http.Request, notice) bool { <-hanging; return true })
	defer close(hanging)
	h := newHook(t, nil)
	w.tell(dead.receiver(), h.receiver())
	w.expire("a", "b", "c", "d")
	if got := h.states(4); len(dead.got) > 0 {
		t.Errorf("told %q only after the dead one", got)
	}
}

// What a receiver does not take of one release, it is told of others meanwhile.
func TestANoticeThatIsNeverTakenDelaysNoOtherRelease(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h := newHook(t, func(w http.ResponseWriter, _ *http.Request, n notice) bool {
		if n.Source == "bad" {
			w.WriteHeader(http.StatusBadRequest)
		}
		return n.Source != "bad"
	})
	w.tell(h.receiver())
	w.expire("bad")
	w.await(`SELECT count(*) FROM webhook_notices WHERE attempts > 1`, 1)
	w.expire("a", "b", "c")
	w.await(`SELECT count(*) FROM webhook_notices`, 1)
}

func TestWithoutReceiversNothingIsWritten(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.expire("a")
	if n := w.count(`SELECT count(*) FROM webhook_notices`); n != 0 {
		t.Errorf("%d notices for nobody", n)
	}
	_, err := w.writer.KeepWebhook(t.Context(), "gone", nil)
	testkit.Check(t, err)
	w.expire("b")
	for _, sql := range []string{`UPDATE webhook_notices SET at = at - interval '4 days'`, `UPDATE webhooks SET wanted_at = wanted_at - interval '4 days'`} {
		_, err := w.owner.Exec(t.Context(), sql)
		testkit.Check(t, err)
	}
	w.expire("c")
	if n := w.count(`SELECT count(*) FROM webhook_notices`); n != 1 {
		t.Errorf("%d notices, want none since nobody sends them", n)
	}
	if lost, err := w.writer.KeepWebhook(t.Context(), "another", nil); lost != 1 || err != nil {
		t.Errorf("%d notices given up, %v, want the old one", lost, err)
	}
}

func TestWebhooksArePrivate(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, table := range []string{"webhooks", "webhook_notices", "next_notices", "ready_notices"} {
		refusedWith(t, w.connect("reprosign_dashboard"), insufficientPrivilege, "SELECT * FROM reprosign."+table)
	}
	role := w.connect("reprosign_coordinator")
	refusedWith(t, role, insufficientPrivilege, "UPDATE webhook_notices SET state = 'signed'")
	refusedWith(t, role, insufficientPrivilege, "DELETE FROM webhooks")
}

func TestWebhooksThatCannotBeAreRefused(t *testing.T) {
	t.Parallel()
	key := ed(t, "webhook")
	for url, fits := range map[string]bool{
		"https://repo.example.org/hook?x=1": true, "http://127.0.0.1:8000": true, "http://[::1]/": true, "http://localhost/": true,
		"": false, "repo.example.org": false, "http://repo.example.org": false, "http://10.0.0.1": false, "ftp://127.0.0.1": false,
		"https://user:hunter2@repo.example.org": false, "https://": false, "http://127.0.0.1.example.org/": false,
	} {
		_, err := webhook.New(webhook.Config{Receivers: []webhook.Receiver{{URL: url, Key: key}}})
		if (err == nil) != fits || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", url, err)
		}
	}
	r := webhook.Receiver{URL: "https://repo.example.org", Key: key}
	other := r
	other.Key = p256(t, "webhook")
	for _, c := range []webhook.Config{{Receivers: []webhook.Receiver{r, r}}, {Receivers: []webhook.Receiver{other}}, {Public: "reprosign.example.org"}} {
		if _, err := webhook.New(c); err == nil {
			t.Errorf("%+v was taken", c)
		}
	}
}

package nethsm_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func TestOfTwoPassphrasesTheAcceptedOneIsUsedAndRefusedOnesAreSentOnceAMinute(t *testing.T) {
	const other = "another passphrase"
	for name, text := range map[string]string{"current": nethsm.Changing(operatorPassphrase, other), "next": nethsm.Changing(other, operatorPassphrase)} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := softHSM(t)
				c := config(t, "http://nethsm.invalid", "insecure-plain-http")
				c.Passphrase = func() (string, error) { return text, nil }
				device, err := nethsm.Open(c)
				testkit.Check(t, err)
				device.SetTransport(&memoryTransport{server: s})
				seconds := time.NewTicker(time.Second)
				defer seconds.Stop()
				// refusals asks the device each second.
				refusals := func(times int) (n int) {
					for range times {
						<-seconds.C
						if _, err := device.Signatures(t.Context(), "ed"); errors.Is(err, key.ErrUnauthorized) {
							n++
						} else if err != nil {
							t.Fatal(err)
						}
					}
					return n
				}
				if n := refusals(100); n > 0 {
					t.Errorf("%d refusals, expected none", n)
				}
				logins := 0
				s.SetFault(func(r *http.Request) *nethsmtest.Fault {
					if r.Header.Get("Authorization") == "" {
						return nil
					}
					logins++
					return &nethsmtest.Fault{Status: http.StatusUnauthorized}
				})
				refusals(300)
				if logins > 6 {
					t.Errorf("%d logins in five minutes, expected at most 6", logins)
				}
				s.SetFault(nil)
				refusals(121)
				if n := refusals(100); n > 0 {
					t.Errorf("%d refusals two minutes after the device has recovered", n)
				}
			})
		})
	}
}

// TestAnswersThatMakeNoSenseAreErrors puts something else than a NetHSM at the address.
func TestAnswersThatMakeNoSenseAreErrors(t *testing.T) {
	const about = `{"type":"Curve25519","mechanisms":["EdDSA_Signature"],"operations":1}`
	ed, rsa := publicPEM(t, "ed"), publicPEM(t, "rsa")
	for name, c := range map[string]struct {
		about, public string
		kind          error
	}{
		"no JSON":            {"<html>", ed, key.ErrUnavailable},
		"JSON twice":         {about + about, ed, key.ErrUnavailable},
		"negative count":     {strings.Replace(about, ":1", ":-1", 1), ed, key.ErrUnavailable},
		"endless":            {about + strings.Repeat(" ", 1<<20), ed, key.ErrUnavailable},
		"no PEM":             {about, "x", key.ErrUnavailable},
		"PEM of nonsense":    {about, "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n", key.ErrUnavailable},
		"another PEM":        {about, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", key.ErrUnavailable},
		"key of other type":  {about, rsa, key.ErrMisconfigured},
		"type without a key": {strings.Replace(about, "Curve25519", "Generic", 1), ed, key.ErrMisconfigured},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			text := c.about
			if strings.HasSuffix(r.URL.Path, ".pem") {
				text = c.public
			}
			_, _ = w.Write([]byte(text))
		}))
		device, err := nethsm.Open(config(t, server.URL, "insecure-plain-http"))
		testkit.Check(t, err)
		if _, err := device.Open(t.Context(), "k"); !errors.Is(err, c.kind) {
			t.Errorf("%s: got %v, want %v", name, err, c.kind)
		}
		device.Close()
		server.Close()
	}
}

// publicPEM is the public half of a key of the test device.
func publicPEM(t *testing.T, id string) string {
	t.Helper()
	device := openDevice(t, softHSM(t), nil)
	der, err := x509.MarshalPKIXPublicKey(openKey(t, device, id).Public())
	testkit.Check(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

func TestARedirectIsNotFollowed(t *testing.T) {
	followed := false
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/elsewhere" {
			followed = true
		}
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	}))
	defer server.Close()
	device, err := nethsm.Open(config(t, server.URL, "insecure-plain-http"))
	testkit.Check(t, err)
	if _, err := device.Open(t.Context(), "k"); !errors.Is(err, key.ErrMisconfigured) || followed {
		t.Errorf("got %v, followed = %v, want ErrMisconfigured and no second request", err, followed)
	}
}

func TestAPassphraseNeverAppearsInErrorsOrLogs(t *testing.T) {
	var logged bytes.Buffer
	faults := []nethsmtest.Fault{
		{Drop: true},
		{DropAnswer: true},
		{CorruptSignature: true},
		{Status: 400, Message: "you sent " + operatorPassphrase},
		{Status: 401, Message: operatorPassphrase},
		{Status: 503, Message: operatorPassphrase},
		{Status: 429},
	}
	for _, fault := range faults {
		synctest.Test(t, func(t *testing.T) { provoke(t, fault, &logged) })
	}
	if logged.Len() == 0 {
		t.Fatal("nothing was logged")
	}
	if strings.Contains(logged.String(), operatorPassphrase) || strings.Contains(logged.String(), "Basic ") {
		t.Errorf("the log shows the passphrase: %s", &logged)
	}
}

// provoke makes requests that carry the passphrase and go wrong, and looks for it in the errors.
func provoke(t *testing.T, fault nethsmtest.Fault, logged io.Writer) {
	t.Helper()
	s := softHSM(t)
	s.SetFault(func(*http.Request) *nethsmtest.Fault { return &fault })
	w := &memoryTransport{server: s}
	c := config(t, "http://nethsm.invalid", "insecure-plain-http")
	c.Logger = slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelDebug}))
	device, err := nethsm.Open(c)
	testkit.Check(t, err)
	admin, err := nethsm.OpenAdmin(c)
	testkit.Check(t, err)
	device.SetTransport(w)
	admin.SetTransport(w)
	for name, f := range map[string]func() error{
		"open": func() error { _, err := device.Open(t.Context(), "ed"); return err },
		"user": func() error {
			return admin.AddUser(t.Context(), "stable~x", "x", nethsm.Operator, operatorPassphrase)
		},
		"unlock": func() error { return admin.Unlock(t.Context(), operatorPassphrase) },
	} {
		if err := f(); err != nil && strings.Contains(fmt.Sprintf("%v %+v %#v", err, err, err), operatorPassphrase) {
			t.Errorf("%s with fault %+v: the error repeats the passphrase", name, fault)
		}
	}
	if text := fmt.Sprintf("%v %+v", c, device); strings.Contains(text, operatorPassphrase) {
		t.Error("printing the configuration or device shows the passphrase")
	}
}

func TestRequestsAreCountedByStatusAndRepetition(t *testing.T) {
	s := softHSM(t)
	device := openDevice(t, s, nil)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(device.Collectors()...)
	k := openKey(t, device, "ed")
	dropped := false
	s.SetFault(func(*http.Request) *nethsmtest.Fault {
		defer func() { dropped = true }()
		return &nethsmtest.Fault{Drop: !dropped}
	})
	if _, err := k.Sign(context.Background(), digest); err != nil {
		t.Fatal(err)
	}
	families, err := registry.Gather()
	testkit.Check(t, err)
	got := make(map[string]float64)
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			var labels []string
			for _, label := range metric.GetLabel() {
				if label.GetName() != "device" {
					labels = append(labels, label.GetValue())
				}
			}
			name := family.GetName() + " " + strings.Join(labels, " ")
			got[name] = metric.GetCounter().GetValue() + float64(metric.GetHistogram().GetSampleCount())
		}
	}
	for name, want := range map[string]float64{
		"reprosign_hsm_requests_total get_key 200": 1,
		"reprosign_hsm_requests_total sign none":   1,
		"reprosign_hsm_requests_total sign 200":    1,
		"reprosign_hsm_request_seconds sign":       2,
		"reprosign_hsm_retries_total ":             1,
	} {
		if got[name] != want {
			t.Errorf("%s is %v, want %v (%v)", name, got[name], want, got)
		}
	}
}

// ready is what the device's metric says.
func ready(t *testing.T, device *nethsm.Device) float64 {
	t.Helper()
	return metrics(t, device)["reprosign_hsm_ready"]
}

// metrics are the device's, by name and the values of their labels but the device.
func metrics(t *testing.T, device *nethsm.Device) map[string]float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(device.Collectors()...)
	families, err := registry.Gather()
	testkit.Check(t, err)
	found := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			var name strings.Builder
			name.WriteString(f.GetName())
			for _, l := range m.GetLabel() {
				if l.GetName() != "device" {
					name.WriteString(" " + l.GetValue())
				}
			}
			found[name.String()] = m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	return found
}

// TestRefusedCredentialsAreTriedOnceAMinuteForAllTogether has a device that cannot read its users for ten minutes, while
// two keys are asked for signatures and a probe for the count, each second.
func TestRefusedCredentialsAreTriedOnceAMinuteForAllTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := softHSM(t)
		c := config(t, "http://nethsm.invalid", "insecure-plain-http")
		c.Workers = nethsm.MaxWorkers
		device, err := nethsm.Open(c)
		testkit.Check(t, err)
		device.SetTransport(&memoryTransport{server: s})
		keys := []key.Key{openKey(t, device, "ed"), openKey(t, device, "rsa")}
		var mu sync.Mutex
		var logins []time.Time
		s.SetFault(func(r *http.Request) *nethsmtest.Fault {
			if r.Header.Get("Authorization") == "" {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			logins = append(logins, time.Now())
			return &nethsmtest.Fault{Status: http.StatusUnauthorized}
		})
		if _, err := device.Signatures(t.Context(), "ed"); !errors.Is(err, key.ErrUnauthorized) {
			t.Fatalf("got %v, want ErrUnauthorized", err)
		}
		seconds := time.NewTicker(time.Second)
		defer seconds.Stop()
		for range 600 {
			<-seconds.C
			var group sync.WaitGroup
			wants := func(err error) {
				if !errors.Is(err, key.ErrUnauthorized) || !strings.Contains(err.Error(), "cannot read its users") {
					t.Errorf("got %v, want ErrUnauthorized with both reasons", err)
				}
			}
			for _, k := range keys {
				group.Go(func() { _, err := k.Sign(t.Context(), digest); wants(err) })
			}
			group.Go(func() { _, err := device.Signatures(t.Context(), "ed"); wants(err) })
			group.Wait()
		}
		if len(logins) != 11 {
			t.Errorf("%d log-ins in ten minutes, want 11", len(logins))
		}
		for i := 1; i < len(logins); i++ {
			if pause := logins[i].Sub(logins[i-1]); pause < time.Minute {
				t.Errorf("%v between two log-ins", pause)
			}
		}
		if got := ready(t, device); got != 0 {
			t.Errorf("reprosign_hsm_ready is %v while the device refuses, want 0", got)
		}
		s.SetFault(nil)
		<-time.After(time.Minute)
		for _, k := range keys {
			if _, err := k.Sign(t.Context(), digest); err != nil {
				t.Errorf("the device takes the credentials again: %v", err)
			}
		}
		if got := ready(t, device); got != 1 {
			t.Errorf("reprosign_hsm_ready is %v, want 1", got)
		}
	})
}

// TestTheStateOfTheDeviceIsTheReasonAndSaysWhatToDo also asks after the device refused the credentials: that is no reason
// any more.
func TestTheStateOfTheDeviceIsTheReasonAndSaysWhatToDo(t *testing.T) {
	for _, test := range []struct {
		name  string
		enter func(t *testing.T, s *nethsmtest.Server) *nethsmtest.Server
		kind  error
		says  []string
	}{
		{"locked", lock, key.ErrLocked, []string{`"Locked"`, "have it unlocked"}},
		{"unprovisioned", func(*testing.T, *nethsmtest.Server) *nethsmtest.Server { return nethsmtest.New() }, key.ErrLocked, []string{`"Unprovisioned"`, "restore its backup"}},
		{"failed", func(_ *testing.T, s *nethsmtest.Server) *nethsmtest.Server { s.LoseStore(true); return s }, key.ErrLocked, []string{`"Failed"`, "health/diagnose", "unlocking does not help"}},
		{"unreachable", func(_ *testing.T, s *nethsmtest.Server) *nethsmtest.Server {
			s.SetFault(func(*http.Request) *nethsmtest.Fault { return &nethsmtest.Fault{Drop: true} })
			return s
		}, key.ErrUnavailable, []string{"switched on"}},
	} {
		for _, refused := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w := &memoryTransport{server: softHSM(t)}
				c := config(t, "http://nethsm.invalid", "insecure-plain-http")
				if refused {
					c.Passphrase = func() (string, error) { return "not the right passphrase", nil }
				}
				device, err := nethsm.Open(c)
				testkit.Check(t, err)
				device.SetTransport(w)
				if _, err := device.Signatures(t.Context(), "ed"); refused != errors.Is(err, key.ErrUnauthorized) {
					t.Fatal(err)
				}
				w.server = test.enter(t, w.server)
				_, err = device.Signatures(t.Context(), "ed")
				for _, says := range test.says {
					if !errors.Is(err, test.kind) || !strings.Contains(err.Error(), says) {
						t.Errorf("%s, refused before: %v: got %v, want %v that says %q", test.name, refused, err, test.kind, says)
					}
				}
				if got := ready(t, device); got != 0 {
					t.Errorf("%s: reprosign_hsm_ready is %v, want 0", test.name, got)
				}
			})
		}
	}
}

// lock locks a device as its administrator.
func lock(t *testing.T, s *nethsmtest.Server) *nethsmtest.Server {
	t.Helper()
	c := config(t, "http://nethsm.invalid", "insecure-plain-http")
	c.User, c.Passphrase = "admin", func() (string, error) { return nethsmtest.DefaultPassphrase, nil }
	admin, err := nethsm.OpenAdmin(c)
	testkit.Check(t, err)
	admin.SetTransport(&memoryTransport{server: s})
	testkit.Check(t, admin.Lock(t.Context()))
	return s
}

// switchedOff is a device to which there is no connection.
type switchedOff struct{}

func (switchedOff) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
}

// TestARequestThatFoundNoConnectionIsNoneThatTheDeviceMayHaveCounted matters to monitors: each request to sign without an
// answer explains a signature.
func TestARequestThatFoundNoConnectionIsNoneThatTheDeviceMayHaveCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		device, err := nethsm.Open(config(t, "http://nethsm.invalid", "insecure-plain-http"))
		testkit.Check(t, err)
		device.SetTransport(&memoryTransport{server: softHSM(t)})
		k := openKey(t, device, "ed")
		device.SetTransport(switchedOff{})
		if _, err := k.Sign(t.Context(), digest); !errors.Is(err, key.ErrUnavailable) {
			t.Errorf("got %v, want ErrUnavailable", err)
		}
		m := metrics(t, device)
		if sent, none := m["reprosign_hsm_requests_total sign unsent"], m["reprosign_hsm_requests_total sign none"]; sent != nethsm.MaxAttempts || none != 0 {
			t.Errorf("%v requests unsent and %v without an answer, want %d and none", sent, none, nethsm.MaxAttempts)
		}
	})
}

// memoryTransport is an http.RoundTripper that calls a soft HSM directly, without a
// network, so that tests can use a fake clock. It treats a panic of the handler as a broken
// connection.
type memoryTransport struct {
	server *nethsmtest.Server
	sent   []time.Time // when requests to sign were sent
}

var errCut = errors.New("connection cut")

func (w *memoryTransport) RoundTrip(r *http.Request) (response *http.Response, err error) {
	if strings.HasSuffix(r.URL.Path, "/sign") {
		w.sent = append(w.sent, time.Now())
	}
	defer func() {
		if recovered := recover(); recovered != nil {
			response, err = nil, r.Context().Err()
			if err == nil {
				err = errCut
			}
		}
	}()
	recorder := httptest.NewRecorder()
	w.server.ServeHTTP(recorder, r)
	return recorder.Result(), nil
}

// withFakeClock runs f in a synctest bubble, with a key of a soft HSM and the transport to
// that HSM. If change is not nil, it adjusts the client's configuration first.
func withFakeClock(t *testing.T, change func(*nethsm.Config), f func(t *testing.T, w *memoryTransport, k key.Key)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &memoryTransport{server: softHSM(t)}
		c := config(t, "http://nethsm.invalid", "insecure-plain-http")
		if change != nil {
			change(&c)
		}
		device, err := nethsm.Open(c)
		testkit.Check(t, err)
		device.SetTransport(w)
		f(t, w, openKey(t, device, "ed"))
	})
}

// pauses returns the intervals between consecutive sign requests.
func (w *memoryTransport) pauses() []time.Duration {
	var pauses []time.Duration
	for i := 1; i < len(w.sent); i++ {
		pauses = append(pauses, w.sent[i].Sub(w.sent[i-1]))
	}
	return pauses
}

func TestARequestWithoutAnAnswerIsRepeatedWithGrowingPauses(t *testing.T) {
	withFakeClock(t, nil, func(t *testing.T, w *memoryTransport, k key.Key) {
		w.server.SetFault(signing(nethsmtest.Fault{Drop: true}))
		if _, err := k.Sign(t.Context(), digest); !errors.Is(err, key.ErrUnavailable) {
			t.Errorf("got %v, want ErrUnavailable", err)
		}
		if diff := cmp.Diff([]time.Duration{nethsm.FirstPause, 2 * nethsm.FirstPause}, w.pauses()); diff != "" {
			t.Error(diff)
		}
		if len(w.sent) != nethsm.MaxAttempts {
			t.Errorf("%d attempts, want %d", len(w.sent), nethsm.MaxAttempts)
		}
	})
}

func TestALostAnswerIsAskedForAgainAndEveryAttemptIsAnnounced(t *testing.T) {
	var announced []string
	record := func(c *nethsm.Config) {
		c.Attempt = func(id string) error { announced = append(announced, id); return nil }
	}
	withFakeClock(t, record, func(t *testing.T, w *memoryTransport, k key.Key) {
		want, err := k.Sign(t.Context(), digest)
		testkit.Check(t, err)
		lost := 0
		w.server.SetFault(func(*http.Request) *nethsmtest.Fault {
			lost++
			return &nethsmtest.Fault{DropAnswer: lost <= 2}
		})
		got, err := k.Sign(t.Context(), digest)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %x, %v, want the same signature %x", got, err, want)
		}
		if n := w.server.Signatures()["stable~ed"]; n != 4 || len(announced) != 4 {
			t.Errorf("the device signed %d times and %d attempts were announced, want 4", n, len(announced))
		}
	})
}

func TestAnAttemptThatCannotBeRecordedIsNotMade(t *testing.T) {
	errFull := errors.New("disk full")
	refuse := func(c *nethsm.Config) { c.Attempt = func(string) error { return errFull } }
	withFakeClock(t, refuse, func(t *testing.T, w *memoryTransport, k key.Key) {
		if _, err := k.Sign(t.Context(), digest); !errors.Is(err, errFull) {
			t.Errorf("got %v, want the recorder's error", err)
		}
		if len(w.sent) != 0 {
			t.Errorf("%d requests were sent", len(w.sent))
		}
	})
}

func TestNothingIsSentForASecondAfterTheDeviceAskedForAPause(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		withFakeClock(t, nil, func(t *testing.T, w *memoryTransport, k key.Key) {
			w.server.SetFault(signing(nethsmtest.Fault{Status: status}))
			if _, err := k.Sign(t.Context(), digest); err == nil {
				t.Fatal("no error")
			}
			w.server.SetFault(nil)
			if _, err := k.Sign(t.Context(), digest); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff([]time.Duration{nethsm.Breather}, w.pauses()); diff != "" {
				t.Errorf("status %d: %s", status, diff)
			}
		})
	}
}

func TestAnAttemptTimesOutAndIsRepeated(t *testing.T) {
	withFakeClock(t, func(c *nethsm.Config) { c.RequestTimeout = nethsm.MinRequestTimeout }, func(t *testing.T, w *memoryTransport, k key.Key) {
		w.server.SetFault(signing(nethsmtest.Fault{Delay: time.Hour}))
		_, err := k.Sign(t.Context(), digest)
		if !errors.Is(err, key.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want ErrUnavailable and not the caller's deadline", err)
		}
		want := []time.Duration{nethsm.MinRequestTimeout + nethsm.FirstPause, nethsm.MinRequestTimeout + 2*nethsm.FirstPause}
		if diff := cmp.Diff(want, w.pauses()); diff != "" {
			t.Error(diff)
		}
	})
}

func TestTheCallersDeadlineEndsTheCallWithoutRepetition(t *testing.T) {
	withFakeClock(t, nil, func(t *testing.T, w *memoryTransport, k key.Key) {
		w.server.SetFault(signing(nethsmtest.Fault{Delay: time.Hour}))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := k.Sign(ctx, digest); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, key.ErrUnavailable) {
			t.Errorf("got %v, want context.DeadlineExceeded alone", err)
		}
		if len(w.sent) != 1 {
			t.Errorf("%d attempts, want one", len(w.sent))
		}
	})
}

func TestACallWaitingForItsTurnEndsWithItsContext(t *testing.T) {
	withFakeClock(t, nil, func(t *testing.T, w *memoryTransport, k key.Key) {
		w.server.SetFault(signing(nethsmtest.Fault{Delay: 20 * time.Second}))
		first := make(chan error, 1)
		go func() {
			_, err := k.Sign(t.Context(), digest)
			first <- err
		}()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := k.Sign(ctx, digest); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want context.DeadlineExceeded", err)
		}
		if err := <-first; err != nil {
			t.Errorf("the call in front: %v", err)
		}
		if len(w.sent) != 1 {
			t.Errorf("%d requests were sent, want the first alone", len(w.sent))
		}
	})
}

package nethsm_test

import (
	"errors"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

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

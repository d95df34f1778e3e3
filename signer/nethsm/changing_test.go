package nethsm_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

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

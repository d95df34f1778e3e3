package hsm

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// tlsKey compares the certificate that the device presents with the pins. It sends no passphrase.
func (c *check) tlsKey(ctx context.Context) (trusted bool, err error) {
	address, trust := c.Settings.NetHSM.URL, c.trust.String()
	if u, err := url.Parse(address); err == nil && u.Scheme == "http" {
		if !httpclient.IsLoopback(u) {
			c.add(health.Warning, health.Security, "the connection to the HSM is not encrypted, so passphrases can be read on the way",
				"use https in nethsm.url, and set nethsm.trust to what reprosign hsm pin shows")
		}
		return true, nil
	}
	if !isPinned(trust) {
		c.unchecked("whether the TLS key has changed, because nethsm.trust accepts any that an authority has certified")
		return true, nil
	}
	shown, err := nethsm.Identify(ctx, address)
	if err != nil {
		return false, failure.Advise(err, "check that the HSM is switched on and not busy generating a key; "+lostAdvice)
	}
	pins := strings.Split(trust, ",")
	if !slices.Contains(pins, shown.String()) {
		c.add(health.Stopped, health.Device, fmt.Sprintf("the TLS key or certificate at %s has changed: it is %v, and nethsm.trust has %s", address, shown, trust),
			"find out why before you change nethsm.trust, because somebody else may answer there; if the HSM was reset or replaced, see reprosign hsm restore")
		return false, nil
	}
	if others := slices.DeleteFunc(pins, func(pin string) bool { return pin == shown.String() }); len(others) > 0 {
		c.add(health.Note, health.Security, "nethsm.trust also accepts "+strings.Join(others, " and ")+", which the HSM does not present",
			"a restored HSM changes its certificate when it restarts; after that restart, keep only the TLS fingerprint that it presents")
	}
	return true, nil
}

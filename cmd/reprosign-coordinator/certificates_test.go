package main

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOnlyALaterVersionOfTheNamedCertificateIsStored(t *testing.T) {
	c := evidencetest.Certify(t, "stable")
	published, err := openpgp.ParsePublished(c.Binary())
	testkit.Check(t, err)
	published, err = published.Extend(evidencetest.Ed25519("openpgp stable"), c.ValidFrom().Add(time.Hour), c.ValidFrom().AddDate(20, 0, 0))
	testkit.Check(t, err)
	extended := published.Certificate().Binary()
	der := []byte("X.509")
	ofDER := strings.ToUpper(attest.SHA256(der).String())
	for name, test := range map[string]struct {
		offered, stored []byte
		fingerprint     string
		want            bool
	}{
		"the first":       {c.Binary(), nil, c.Fingerprint(), true},
		"an extension":    {extended, c.Binary(), c.Fingerprint(), true},
		"for Secure Boot": {der, nil, ofDER, true},
		"the same":        {extended, extended, c.Fingerprint(), false},
		"an earlier one":  {c.Binary(), extended, c.Fingerprint(), false},
		"none":            {nil, extended, c.Fingerprint(), false},
		"another key":     {evidencetest.Certify(t, "other").Binary(), nil, c.Fingerprint(), false},
		"another kind":    {extended, nil, ofDER, false},
	} {
		if got := supersedes(test.offered, test.stored, test.fingerprint); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

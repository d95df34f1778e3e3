//go:build long

package openpgp_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
)

func TestLongSignaturesStayValidThroughAllExtensionsThatFit(t *testing.T) {
	for _, kind := range keyKinds {
		t.Run(kind.name, func(t *testing.T) {
			key, data := kind.key(t), []byte("data")
			first := certify(t, key)
			signature := sign(t, first, key, data)
			p := extendedAndCertified(t, key, 31)
			if _, err := openpgp.Verify(p.Certificate(), signature, bytes.NewReader(data)); err != nil {
				t.Error(err)
			}
			acceptedByTools(t, p.Certificate(), signature, data)
			if err := p.CheckReplaces(publish(t, first.Binary())); err != nil {
				t.Error(err)
			}
			if err := publish(t, first.Binary()).CheckReplaces(p); !errors.Is(err, openpgp.ErrInvalidates) {
				t.Errorf("going back: got %v", err)
			}
			watched, called := recordSigning(key)
			end, _ := p.Certificate().Expires()
			if _, err := p.Extend(watched, end, end.AddDate(0, 0, 1)); err == nil || !strings.Contains(err.Error(), "rotate") || *called {
				t.Errorf("one extension too many: got %v, key called: %t", err, *called)
			}
		})
	}
}

package evidencetest

import (
	"fmt"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// LaterPolicy returns what admins sign who have a later program: a policy with a
// member that no reader of today knows, of a format that may be later, too.
func LaterPolicy(tb testing.TB, p policy.Policy, format uint64) []byte {
	tb.Helper()
	payload, err := p.Encode()
	if err != nil {
		tb.Fatal(err)
	}
	var members map[string]any
	if err := json.Unmarshal(payload, &members); err != nil {
		tb.Fatal(err)
	}
	members["later"] = true
	if format > 1 {
		members["format"] = format
	}
	if payload, err = attest.MarshalCanonical(members); err != nil {
		tb.Fatal(err)
	}
	return payload
}

// SealLater signs such a policy with all admins.
func (w *World) SealLater(tb testing.TB, p policy.Policy, format uint64) *attest.Envelope {
	tb.Helper()
	e, err := attest.Seal(attest.PolicyType, LaterPolicy(tb, p, format), w.Admins[0])
	if err != nil {
		tb.Fatal(err)
	}
	for _, admin := range w.Admins[1:] {
		if err := e.AddSignature(admin); err != nil {
			tb.Fatal(err)
		}
	}
	return e
}

// LaterFormat returns the first format that this program cannot read.
func LaterFormat() uint64 { return policy.KnownFormat() + 1 }

// LaterAdvice returns what a program says about policy 2 if it has the [LaterFormat].
func LaterAdvice() string {
	return fmt.Sprintf("policy 2 is of format %d, this program reads formats up to %d; install a reprosign that reads policy format %[1]d", LaterFormat(), policy.KnownFormat())
}

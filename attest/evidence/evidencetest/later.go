package evidencetest

import (
	"fmt"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// LaterPolicy returns the payload of p as a future version of reprosign might write it:
// with an unknown member, and with the given format number if that is above 1.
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

// SealLater returns the result of [LaterPolicy], signed by all admins.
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

// LaterAdvice returns the error text that this program gives for a policy with serial 2 in
// the [LaterFormat].
func LaterAdvice() string {
	return fmt.Sprintf("policy 2 is of format %d, this program reads formats up to %d; install a reprosign that reads policy format %[1]d", LaterFormat(), policy.KnownFormat())
}

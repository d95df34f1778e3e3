package main

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/setup/policyedit"
)

// The earlier names of what is now in the packages policyedit and admin.

type draft struct {
	policy.Policy

	envelope *attest.Envelope
}

func readPolicy(path string) (draft, error) {
	d, err := policyedit.Read(path)
	return draft{d.Policy, d.Envelope}, err
}

var readSigned = policyedit.ReadSigned

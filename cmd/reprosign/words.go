package main

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

func keyNames(keys []attest.VerifierKey) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.Name()
	}
	return strings.Join(names, ", ")
}

func cosigners(by []translog.Cosignature) string {
	names := make([]string, len(by))
	for i, c := range by {
		names[i] = c.Witness
	}
	return strings.Join(names, ", ")
}

package main

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
)

func keyNames(keys []attest.VerifierKey) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.Name()
	}
	return strings.Join(names, ", ")
}

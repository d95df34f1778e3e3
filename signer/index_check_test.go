package signer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestACheckRefusesAnIndexThatTooManyPackagesLeave(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	packages := make([]evidencetest.Package, 20_000)
	for i := range packages {
		name := fmt.Sprint("package", i)
		packages[i] = evidencetest.Package{Name: name, Version: "1", Content: name}
	}
	b.publishIndex(t, b.archive.release(b.clock, packages...))
	request := b.request(t, b.archive.release(b.clock, hello1))
	for _, check := range []bool{true, false} {
		reply := b.ask(t, bus.IndexTask{Request: request, Check: check})
		if reply.Error == nil || !strings.Contains(reply.Error.Error(), "20000 packages left") {
			t.Errorf("only a check: %v; got %v", check, reply.Error)
		}
	}
	b.publishIndex(t, b.archive.release(b.clock, packages[:10_000]...))
}

package signer_test

import (
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
)

// Every decompressor refuses the coordinator's bytes with an error of its own. So the error about the
// digest shows that no decompressor has seen them.
func TestACoordinatorCannotFeedItsOwnBytesToADecompressor(t *testing.T) {
	const (
		published   = "the compressed list that the publisher named"
		substituted = "the bytes that a coordinator serves instead!"
	)
	b := newIndexBench(t, attest.IndexReport)
	digest := attest.SHA256([]byte(published))
	b.archive[digest] = []byte(substituted)
	for _, ending := range repoindex.Endings() {
		name := "main/binary-amd64/Packages" + ending
		text, _ := evidencetest.Repository(b.clock, hello1)
		text += fmt.Sprintf(" %s %d %s\n", digest, len(published), name)
		b.archive.put(text)

		reply := b.ask(t, bus.IndexTask{Request: b.request(t, text)})
		wantDenied(t, reply, "opening "+name+": the file has another size or digest")
	}
}

// Package signstartest builds signing requests for tests, as the client of Signstar, Arch
// Linux's signing service, does.
package signstartest

import (
	"bytes"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Request returns the JSON request to sign a file with the given name and content. It
// contains the file's unfinished SHA-512 state in the layout of the Rust crate sha2, and an
// unknown optional member that a server must ignore.
func Request(tb testing.TB, name string, file []byte) []byte {
	tb.Helper()
	_, state, err := attest.HashArtifact(bytes.NewReader(file), "file", "file")
	testkit.Check(tb, err)
	var content []byte
	// Go's state has 4 bytes of magic, eight big-endian words, and from offset 68 the
	// buffer. Rust's has the words in little-endian order, the number of whole blocks in
	// 128 bits, the number of buffered bytes, and a buffer of 127 bytes.
	for at := 4; at < 68; at += 8 {
		content = binary.LittleEndian.AppendUint64(content, binary.BigEndian.Uint64(state[at:]))
	}
	content = binary.LittleEndian.AppendUint64(content, uint64(len(file)/sha512.BlockSize))
	content = append(binary.LittleEndian.AppendUint64(content, 0), byte(len(file)%sha512.BlockSize))
	content = append(content, state[68:68+127]...)
	return fmt.Appendf(nil, `{"version":"1.0.0","required":{"input":{"type":"sha2-0.11-SHA512-state","content":%s},"output":{"type":"OpenPGPv4"}},`+
		`"optional":{"XHy1dHj":"ignored","file-name":%q}}`, strings.ReplaceAll(fmt.Sprint(content), " ", ","), name)
}

// Package signstar answers the signing requests of clients of Signstar, Arch Linux's
// signing service (docs/guides/signstar.md). It implements reprosign signstar.
//
// A request contains the SHA-512 state of a file: the internal state of the hash function
// after it has read the file. The response is the stored signature for that file, which is
// verified first. A request never causes a new signature to be made, and the package needs
// no secret.
package signstar

import (
	"bytes"
	"context"
	"crypto/sha512"
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

const (
	// MaxRequest bounds a request, in bytes. Signstar's client sends less than 1 KiB.
	MaxRequest = 64 << 10
	// RequestTime limits the time for reading a request. If the client writes to a pipe,
	// this includes the time it takes to hash its file.
	RequestTime = time.Minute
	// maxFileName limits the file name in a request, in bytes. A longer name is ignored.
	maxFileName = 255
)

// adviceSendPrepared is the advice for input that is no request at all, such as the file itself.
const adviceSendPrepared = "send the output of signstar-request-signature prepare FILE on standard input"

// The only types of input and output that version 1 defines.
const (
	inputType  = "sha2-0.11-SHA512-state"
	outputType = "OpenPGPv4"
)

// The layout of a SHA-512 state as the Rust crate sha2 0.11 serializes it, in bytes. Its
// numbers are little-endian.
const (
	blocksOffset = 64 // after eight chaining words: the number of whole blocks, in 128 bits
	fillOffset   = 80 // how many bytes of the buffer are used
	// the input after the last whole block, padded to 127 bytes
	bufferOffset = 81
	stateSize    = 208
)

// isVersion1 reports whether a string has the form of a semantic version 1.x.y.
var isVersion1 = regexp.MustCompile(`^1(\.(0|[1-9][0-9]*)){2}(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?$`).MatchString

// Request asks for the signature of a file.
type Request struct {
	State  attest.State
	SHA512 attest.Digest512 // the digest that results from finalizing State
	// FileName is supplied by the client, is not verified, and may be empty. It is used
	// only to explain a refusal.
	FileName string
}

// ReadRequest reads input until EOF and parses it as a request. The limits [MaxRequest] and
// [RequestTime] apply. After a timeout or cancellation, a goroutine keeps reading until the
// input ends.
func ReadRequest(ctx context.Context, input io.Reader) (Request, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, RequestTime, fmt.Errorf("it did not end within %v; send it on standard input, and close that", RequestTime))
	defer cancel()
	var data []byte
	done := make(chan error, 1)
	go func() {
		var err error
		data, err = io.ReadAll(io.LimitReader(input, MaxRequest+1))
		done <- err
	}()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return Request{}, fmt.Errorf("reading the request: %w", err)
	}
	r, err := parse(data)
	if err != nil {
		return Request{}, fmt.Errorf("invalid request: %s", words.Plain(err.Error()))
	}
	return r, nil
}

// parse decodes a request. It rejects unknown and duplicate JSON members, but allows any
// name in the object "optional".
func parse(data []byte) (Request, error) {
	switch {
	case len(bytes.TrimSpace(data)) == 0:
		return Request{}, errors.New("it is empty; " + adviceSendPrepared)
	case len(data) > MaxRequest:
		return Request{}, fmt.Errorf("more than %d bytes; %s", MaxRequest, adviceSendPrepared)
	case bytes.TrimSpace(data)[0] != '{':
		return Request{}, errors.New("it is not a JSON object; " + adviceSendPrepared)
	}
	var head struct {
		Version string `json:"version"`
	}
	if err := json.Unmarshal(data, &head); err != nil {
		return Request{}, fmt.Errorf("%w; %s", savedtext.PlainJSONError(err), adviceSendPrepared)
	}
	if !isVersion1(head.Version) { // first, since another version may have other members
		return Request{}, fmt.Errorf("version %.40q, expected 1.x.y", head.Version)
	}
	var q struct {
		Version  string `json:"version"`
		Required struct {
			Input struct {
				Type    string   `json:"type"`
				Content []*uint8 `json:"content"` // an array of numbers; pointers, so that null is not read as 0
			} `json:"input"`
			Output struct {
				Type string `json:"type"`
			} `json:"output"`
		} `json:"required"`
		Optional map[string]jsontext.Value `json:"optional"`
	}
	err := json.Unmarshal(data, &q, json.RejectUnknownMembers(true))
	switch {
	case err != nil:
		return Request{}, savedtext.PlainJSONError(err)
	case q.Required.Input.Type != inputType:
		return Request{}, fmt.Errorf("required.input.type is %.40q, expected %s", q.Required.Input.Type, inputType)
	case q.Required.Output.Type != outputType:
		return Request{}, fmt.Errorf("required.output.type is %.40q, expected %s", q.Required.Output.Type, outputType)
	case q.Optional == nil:
		return Request{}, errors.New("the member optional is missing; it may be {}")
	}
	var content []byte
	for _, b := range q.Required.Input.Content {
		if b == nil {
			return Request{}, errors.New("required.input.content has null in the place of a number")
		}
		content = append(content, *b)
	}
	r, err := convertState(content)
	if err != nil {
		return Request{}, fmt.Errorf("required.input.content: %w", err)
	}
	if json.Unmarshal(q.Optional["file-name"], &r.FileName) != nil || len(r.FileName) > maxFileName {
		r.FileName = ""
	}
	return r, nil
}

// convertState converts a SHA-512 state from the layout of the Rust crate to Go's
// (docs/spec/sha512-state.md). It returns a Request with that state and the final digest.
func convertState(content []byte) (Request, error) {
	if len(content) != stateSize {
		return Request{}, fmt.Errorf("%d numbers, expected %d", len(content), stateSize)
	}
	const maxBlocks = math.MaxUint64 / 8 / sha512.BlockSize // Go counts bits in 64 bits
	blocks := binary.LittleEndian.Uint64(content[blocksOffset:])
	fill := int(content[fillOffset])
	switch {
	case blocks > maxBlocks || binary.LittleEndian.Uint64(content[blocksOffset+8:]) != 0:
		return Request{}, errors.New("the count of blocks is larger than any file")
	case fill >= sha512.BlockSize:
		return Request{}, fmt.Errorf("%d bytes in the buffer, expected less than %d", fill, sha512.BlockSize)
	case len(bytes.Trim(content[bufferOffset+fill:], "\x00")) != 0:
		return Request{}, errors.New("the unused bytes of the buffer are not zero")
	}
	// Go's layout is a magic string, the eight chaining words, a buffer of 128 bytes, and
	// the length in bytes, all big-endian. Rust's buffer is one byte shorter, so a zero is
	// appended.
	state := []byte("sha\x07")
	for at := 0; at < blocksOffset; at += 8 {
		state = binary.BigEndian.AppendUint64(state, binary.LittleEndian.Uint64(content[at:]))
	}
	state = append(append(state, content[bufferOffset:]...), 0)
	state = binary.BigEndian.AppendUint64(state, blocks*sha512.BlockSize+uint64(fill))
	h := sha512.New()
	resumable, ok := h.(encoding.BinaryUnmarshaler)
	if !ok {
		return Request{}, errors.New("this SHA-512 implementation cannot read a state")
	}
	if err := resumable.UnmarshalBinary(state); err != nil {
		return Request{}, err
	}
	return Request{State: state, SHA512: attest.Digest512(h.Sum(nil))}, nil
}

// Response is the answer to a request, as the client reads it in JSON.
type Response struct {
	Version   string `json:"version"`
	Signature string `json:"signature"` // armored
}

// Package cryptoki defines the protocol between signer/pkcs11 and the program
// reprosign-pkcs11, which loads a PKCS #11 module. (Cryptoki is the standard's name for its
// interface.)
//
// Each side creates a [Conn]. The client sends a [Request] and receives an [Answer], one at
// a time. A message is one line of JSON. The program is a thin proxy for one module and one
// session: the numbers of mechanisms, attributes and errors pass through as the standard
// defines them.
package cryptoki

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

const (
	// Protocol is the only argument of the program. It changes when the messages do.
	Protocol = "--protocol=1"

	// MaxMessageBytes is the longest message, with its line break.
	MaxMessageBytes = 1 << 20

	// MaxObjects is the largest number of objects in the answer to [Find].
	MaxObjects = 16
)

// Call is the operation of a [Request].
type Call string

// The calls. Each comment lists the fields of the [Request] that the call uses, and the
// fields of the [Answer] that it returns.
const (
	Load      Call = "load"      // Module
	Tokens    Call = "tokens"    // returns Tokens (those that are present)
	Open      Call = "open"      // Slot, Writable
	Login     Call = "login"     // User, Data (the PIN)
	State     Call = "state"     // returns State, the CK_STATE of the session
	Find      Call = "find"      // Template; returns Objects
	Read      Call = "read"      // Object, Attribute; returns Data
	BeginSign Call = "beginsign" // Object, Mechanism
	Sign      Call = "sign"      // Data; returns Data
	Generate  Call = "generate"  // Mechanism, Public, Template (of the private key)
	Create    Call = "create"    // Template
)

// Request is one call. It can hold a PIN or a private key, so it is never logged.
type Request struct {
	Call      Call        `json:"call"`
	Module    string      `json:"module,omitzero"`
	Slot      uint        `json:"slot,omitzero"`
	Writable  bool        `json:"writable,omitzero"`
	User      uint        `json:"user,omitzero"`
	Object    uint        `json:"object,omitzero"`
	Attribute uint        `json:"attribute,omitzero"`
	Mechanism uint        `json:"mechanism,omitzero"`
	Template  []Attribute `json:"template,omitzero"`
	Public    []Attribute `json:"public,omitzero"`
	Data      []byte      `json:"data,omitzero"`
}

// Answer is the result of a call.
type Answer struct {
	// Failure is empty if the call succeeded.
	Failure string `json:"failure,omitzero"`
	// Code is the module's CK_RV. It is 0 for a failure that did not come from the module.
	Code    uint    `json:"code,omitzero"`
	Tokens  []Token `json:"tokens,omitzero"`
	State   uint    `json:"state,omitzero"`
	Objects []uint  `json:"objects,omitzero"`
	Data    []byte  `json:"data,omitzero"`
}

// Attribute is a CK_ATTRIBUTE, with its value as the module has it in memory.
type Attribute struct {
	Type  uint   `json:"type"`
	Value []byte `json:"value"`
}

// Token describes the token in a slot. It has some fields of its CK_TOKEN_INFO, without the
// padding of the texts.
type Token struct {
	Slot         uint   `json:"slot"`
	Label        string `json:"label"`
	Manufacturer string `json:"manufacturer"`
	Model        string `json:"model"`
	Serial       string `json:"serial"`
	Flags        uint   `json:"flags"`
}

// Conn is one side of the exchange.
type Conn struct {
	in  *bufio.Scanner
	out io.Writer
}

// NewConn returns a side that receives from in and sends to out.
func NewConn(in io.Reader, out io.Writer) *Conn {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, MaxMessageBytes)
	return &Conn{in: lines, out: out}
}

// Send writes a message. It replaces invalid UTF-8 in strings, which the labels of some
// tokens contain.
func (c *Conn) Send(message any) error {
	line, err := json.Marshal(message, jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return fmt.Errorf("encoding a message: %w", err)
	}
	_, err = c.out.Write(append(line, '\n'))
	return err
}

// errMalformed has no details, because they could quote a PIN.
var errMalformed = errors.New("malformed message")

// Receive reads the next message. The error is [io.EOF] if the other side has ended.
func (c *Conn) Receive(message any) error {
	if !c.in.Scan() {
		if err := c.in.Err(); err != nil {
			return err
		}
		return io.EOF
	}
	if json.Unmarshal(c.in.Bytes(), message, json.RejectUnknownMembers(true)) != nil {
		return errMalformed
	}
	return nil
}

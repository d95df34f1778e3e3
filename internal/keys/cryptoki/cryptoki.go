// Package cryptoki has the messages between signer/pkcs11 and the program reprosign-pkcs11, which
// loads a PKCS #11 module. (Cryptoki is the standard's name for its interface.)
//
// Each side makes a [Conn]. The client sends a [Request] and receives an [Answer], one at a time. A
// message is one line of JSON. The program has one module and one session, and decides nothing:
// numbers of mechanisms, attributes and errors pass through as the standard defines them.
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

// Call is what a [Request] asks for.
type Call string

// The calls, with the members of the request and of the answer that each uses.
const (
	Load      Call = "load"      // Module
	Tokens    Call = "tokens"    // answers Tokens, those that are present
	Open      Call = "open"      // Slot, Writable
	Login     Call = "login"     // User, Data (the PIN)
	State     Call = "state"     // answers State, the CK_STATE of the session
	Find      Call = "find"      // Template; answers Objects
	Read      Call = "read"      // Object, Attribute; answers Data
	BeginSign Call = "beginsign" // Object, Mechanism
	Sign      Call = "sign"      // Data; answers Data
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
	// Code is the module's CK_RV. It is 0 for a failure that is not the module's answer.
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

// Token is a part of a CK_TOKEN_INFO, without the padding of its texts.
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

// Send writes a message. Bytes of a text that are not UTF-8 are replaced: tokens have such labels.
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

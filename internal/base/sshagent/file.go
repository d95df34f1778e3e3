package sshagent

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"regexp"

	"golang.org/x/crypto/ssh"
)

// publicKey matches the beginning of an OpenSSH public key line, such as "ssh-ed25519
// AAAA". It is anchored at the start of the file, so that a file does not match if a
// private key precedes the public key.
var publicKey = regexp.MustCompile(`^\s*(?:ssh|ecdsa|sk)-[a-z0-9@.-]+[ \t]+AAAA`)

// IsPublicKey reports whether a file begins as an OpenSSH public key of any type does.
func IsPublicKey(file []byte) bool { return publicKey.Match(file) }

// Select parses file, the content of an OpenSSH public key file, and returns a Key that
// signs through the agent at socket. The file must contain a single line with a key of type
// ssh-ed25519. Select does not connect to the agent.
func Select(file []byte, socket string) (*Key, error) {
	const create = "create a key with ssh-keygen -t ed25519"
	if bytes.ContainsAny(bytes.TrimSpace(file), "\r\n") {
		return nil, errors.New("more than one line; keep only the line of the key to sign with")
	}
	wire, _, _, _, err := ssh.ParseAuthorizedKey(file)
	if err != nil || !IsPublicKey(file) {
		return nil, errors.New("damaged OpenSSH public key; ssh-add -L prints the agent's public keys")
	}
	if _, is := wire.(*ssh.Certificate); is {
		return nil, errors.New("an SSH certificate, not a key; name the .pub file without -cert")
	}
	if wire.Type() == ssh.KeyAlgoSKED25519 || wire.Type() == ssh.KeyAlgoSKECDSA256 {
		return nil, fmt.Errorf("a FIDO key (%s), which signs a counter with each message and so makes no plain Ed25519 signatures; "+create, wire.Type())
	}
	if plain, ok := wire.(ssh.CryptoPublicKey); ok {
		if public, ok := plain.CryptoPublicKey().(ed25519.PublicKey); ok {
			return &Key{public: public, wire: wire, socket: socket}, nil
		}
	}
	return nil, fmt.Errorf("a key of type %s, but policies have only Ed25519 keys for people and rebuilders; "+create, wire.Type())
}

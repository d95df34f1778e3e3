package lockfile

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// Mirrors are the servers to use in place of PyPI, npm's registry and crates.io. Each is
// empty, or a URL that may have a user and a password.
type Mirrors struct {
	Python string // a simple index, as pip's index-url
	NPM    string // as npm's registry
	Cargo  string // a sparse index, with or without sparse+
}

// ErrMirror means that a mirror has no usable URL.
var ErrMirror = errors.New("expected an https or http URL without query and fragment")

// Check validates the mirrors' URLs. Its error wraps [ErrMirror] and does not quote a URL,
// which may contain a password.
func (m Mirrors) Check() error {
	return errors.Join(checkMirror("python", m.Python), checkMirror("npm", m.NPM), checkMirror("cargo", m.cargoIndex()))
}

func checkMirror(name, address string) error {
	u, err := url.Parse(address)
	if address == "" || err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && !strings.ContainsAny(address, "?#") {
		return nil
	}
	return fmt.Errorf("the mirror for %s: %w", name, ErrMirror)
}

// usedBy returns m with only the mirrors that s needs.
func (m Mirrors) usedBy(s *Set) Mirrors {
	if s.python == nil {
		m.Python = ""
	}
	if s.npm == nil {
		m.NPM = ""
	}
	if s.crates == nil {
		m.Cargo = ""
	}
	return m
}

func (m Mirrors) cargoIndex() string { return strings.TrimPrefix(m.Cargo, "sparse+") }

func joinURL(dir, name string) string { return strings.TrimRight(dir, "/") + "/" + name }

// withCredentials adds the user and password of mirror to address, if address has the same
// scheme and host, and no user of its own.
func withCredentials(address, mirror string) string {
	u, addressErr := url.Parse(address)
	m, mirrorErr := url.Parse(mirror)
	if addressErr != nil || mirrorErr != nil || u.User != nil || u.Scheme != m.Scheme || u.Host != m.Host {
		return address
	}
	u.User = m.User
	return u.String()
}

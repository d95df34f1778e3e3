package pkcs11

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
	"github.com/reprosign/reprosign/signer/key"
)

const (
	// Scheme begins every URI.
	Scheme = "pkcs11:"

	// MaxURIBytes is the longest URI.
	MaxURIBytes = 4096
)

// URI names a module and one of its tokens, in the form of RFC 7512:
//
//	pkcs11:token=signing?module-path=/usr/lib/softhsm/libsofthsm2.so
//
// The attributes token, manufacturer, model, serial and slot-id select the token. The query must
// have module-path. It may repeat two attributes that the RFC does not define: module-env=NAME=VALUE,
// and key-label=ID=LABEL for a key whose label is not its id.
type URI struct {
	// Module is the absolute path of the module.
	Module string
	// Env has the variables, as NAME=VALUE, by which the module finds its configuration.
	Env []string

	// selection holds the attributes that select the token, by name.
	selection map[string]string
	labels    map[string]string // the labels from key-label, by key id
}

// selectors are the attributes that select a token.
var selectors = []string{"token", "manufacturer", "model", "serial", "slot-id"}

var envAssignment = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*=`)

// ParseURI parses a PKCS #11 URI. It refuses a URI with a PIN or with an unsupported
// attribute. Errors quote no attribute value, which could be a PIN.
func ParseURI(text string) (URI, error) {
	rest, ok := strings.CutPrefix(text, Scheme)
	if !ok || len(text) > MaxURIBytes {
		return URI{}, fmt.Errorf("not a PKCS #11 URI of at most %d bytes, such as pkcs11:token=LABEL?module-path=/usr/lib/MODULE.so", MaxURIBytes)
	}
	// Search the whole text, because after a wrong separator the PIN would become part of
	// another value.
	if lower := strings.ToLower(rest); strings.Contains(lower, "pin-value=") || strings.Contains(lower, "pin-source=") {
		return URI{}, errors.New("PKCS #11 URI with pin-value or pin-source: remove it, and give the PIN in a file of its own")
	}
	u := URI{selection: map[string]string{}, labels: map[string]string{}}
	path, query, _ := strings.Cut(rest, "?")
	if err := eachAttribute(path, ";", u.setSelector); err != nil {
		return URI{}, fmt.Errorf("PKCS #11 URI: %w", err)
	}
	if err := eachAttribute(query, "&", u.setQuery); err != nil {
		return URI{}, fmt.Errorf("PKCS #11 URI: %w", err)
	}
	if !filepath.IsAbs(u.Module) {
		return URI{}, errors.New("PKCS #11 URI without the absolute path of the module: end it with ?module-path=/usr/lib/MODULE.so")
	}
	return u, nil
}

func eachAttribute(list, separator string, set func(name, value string) error) error {
	for attribute := range strings.SplitSeq(list, separator) {
		if attribute == "" {
			continue
		}
		name, escaped, ok := strings.Cut(attribute, "=")
		if !ok {
			return errors.New("an attribute is not of the form NAME=VALUE")
		}
		value, err := url.PathUnescape(escaped)
		if err != nil || !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl) {
			return fmt.Errorf("the value of %q has a control character or a wrong %% escape", name)
		}
		if err := set(name, value); err != nil {
			return err
		}
	}
	return nil
}

func (u *URI) setSelector(name, value string) error {
	_, repeated := u.selection[name]
	switch {
	case name == "object" || name == "id" || name == "type":
		return fmt.Errorf("remove %q: select only the token; to use a key for the suite stable, end the URI with &key-label=stable=LABEL", name)
	case !slices.Contains(selectors, name):
		return fmt.Errorf("attribute %q before the ?, expected %s", name, strings.Join(selectors, ", "))
	case repeated:
		return fmt.Errorf("%q is given twice", name)
	case name == "slot-id":
		slot, err := strconv.ParseUint(value, 10, 64)
		if err != nil {
			return errors.New("slot-id is not a decimal number")
		}
		value = strconv.FormatUint(slot, 10)
	}
	u.selection[name] = value
	return nil
}

func (u *URI) setQuery(name, value string) error {
	switch {
	case name == "module-path" && u.Module != "":
		return fmt.Errorf("%q is given twice", name)
	case name == "module-path":
		u.Module = value
	case name == "module-env" && !envAssignment.MatchString(value):
		return errors.New("expected module-env=NAME=VALUE")
	case name == "module-env":
		u.Env = append(u.Env, value)
	case name == "key-label":
		id, label, _ := strings.Cut(value, "=")
		if key.CheckID(id) != nil || label == "" || u.labels[id] != "" {
			return errors.New("expected key-label=ID=LABEL, at most once for each id")
		}
		u.labels[id] = label
	default:
		return fmt.Errorf("attribute %q after the ?, expected module-path, module-env or key-label", name)
	}
	return nil
}

// label returns the label of the key id in the token.
func (u URI) label(id string) string { return cmp.Or(u.labels[id], id) }

// attributesOf returns the values of the [selectors] for a token.
func attributesOf(t cryptoki.Token) map[string]string {
	return map[string]string{
		"token": t.Label, "manufacturer": t.Manufacturer, "model": t.Model, "serial": t.Serial,
		"slot-id": strconv.FormatUint(uint64(t.Slot), 10),
	}
}

func (u URI) selects(t cryptoki.Token) bool {
	has := attributesOf(t)
	for name, value := range u.selection {
		if has[name] != value {
			return false
		}
	}
	return true
}

// distinguishingSelector returns the name of a selector whose value differs among tokens.
// The serial number is not always enough, because OpenSC shows an OpenPGP card as two
// tokens with one serial number. The slot is the last resort, because its number can
// change.
func distinguishingSelector(tokens []cryptoki.Token) string {
	first := attributesOf(tokens[0])
	for _, name := range []string{"serial", "token"} {
		if slices.ContainsFunc(tokens, func(t cryptoki.Token) bool { return attributesOf(t)[name] != first[name] }) {
			return name
		}
	}
	return "slot-id"
}

//go:build cgo

package main

// #include <dlfcn.h>
import "C"

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/miekg/pkcs11"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
)

// module is a PKCS #11 module, the vendor's library for an HSM or a token, on which this
// process makes the signer's calls. It tracks one session.
type module struct {
	api     *pkcs11.Ctx // nil until it is loaded
	session pkcs11.SessionHandle
	opened  bool
}

// handle executes the signer's request r. If the call fails, the returned answer describes
// the error.
func (m *module) handle(r cryptoki.Request) cryptoki.Answer {
	a, err := m.call(r)
	if err == nil {
		return a
	}
	code, ok := errors.AsType[pkcs11.Error](err)
	if !ok {
		return cryptoki.Answer{Failure: err.Error()}
	}
	// The library has no names for vendor-specific codes and those of newer standards.
	_, name, _ := strings.Cut(code.Error(), "CKR_")
	return cryptoki.Answer{Code: uint(code), Failure: "CKR_" + cmp.Or(name, fmt.Sprintf("0x%X", uint(code)))}
}

func (m *module) call(r cryptoki.Request) (a cryptoki.Answer, err error) {
	// Load must be called if no module is loaded yet, and must not be called afterward.
	if (m.api == nil) != (r.Call == cryptoki.Load) {
		return a, errors.New("the first call, and no other, must load a module")
	}
	object, mechanism := pkcs11.ObjectHandle(r.Object), []*pkcs11.Mechanism{pkcs11.NewMechanism(r.Mechanism, nil)}
	switch r.Call {
	case cryptoki.Load:
		err = m.load(r.Module)
	case cryptoki.Tokens:
		a.Tokens, err = m.tokens()
	case cryptoki.Open:
		err = m.open(r.Slot, r.Writable)
	case cryptoki.Login:
		err = m.api.Login(m.session, r.User, string(r.Data))
	case cryptoki.State:
		var info pkcs11.SessionInfo
		info, err = m.api.GetSessionInfo(m.session)
		a.State = info.State
	case cryptoki.Find:
		a.Objects, err = m.findObjects(toPKCS11Attributes(r.Template))
	case cryptoki.Read:
		a.Data, err = m.readAttribute(object, r.Attribute)
	case cryptoki.BeginSign:
		err = m.api.SignInit(m.session, mechanism, object)
	case cryptoki.Sign:
		a.Data, err = m.api.Sign(m.session, r.Data)
	case cryptoki.Generate:
		_, _, err = m.api.GenerateKeyPair(m.session, mechanism, toPKCS11Attributes(r.Public), toPKCS11Attributes(r.Template))
	case cryptoki.Create:
		_, err = m.api.CreateObject(m.session, toPKCS11Attributes(r.Template))
	default:
		err = fmt.Errorf("unknown call %q", r.Call)
	}
	return a, err
}

func (m *module) load(path string) error {
	api := pkcs11.New(path)
	if api == nil {
		// The library drops the reason, such as the name of another library that is missing.
		return errors.New(cmp.Or(C.GoString(C.dlerror()), "not a PKCS #11 module"))
	}
	if err := api.Initialize(); err != nil {
		return err
	}
	m.api = api
	return nil
}

// tokens returns the tokens in all slots. It skips a token whose information cannot be
// read, and returns that error only if no token is readable. A reader with an unrelated
// card must not hide the right token.
func (m *module) tokens() ([]cryptoki.Token, error) {
	slots, err := m.api.GetSlotList(true)
	if err != nil {
		return nil, err
	}
	text := func(padded string) string { return strings.TrimRight(padded, " \x00") }
	var tokens []cryptoki.Token
	for _, slot := range slots {
		var info pkcs11.TokenInfo
		info, err = m.api.GetTokenInfo(slot)
		if err == nil {
			tokens = append(tokens, cryptoki.Token{
				Slot: slot, Label: text(info.Label), Manufacturer: text(info.ManufacturerID),
				Model: text(info.Model), Serial: text(info.SerialNumber), Flags: info.Flags,
			})
		}
	}
	if len(tokens) == 0 {
		return nil, err
	}
	return tokens, nil
}

func (m *module) open(slot uint, writable bool) (err error) {
	flags := uint(pkcs11.CKF_SERIAL_SESSION)
	if writable {
		flags |= pkcs11.CKF_RW_SESSION
	}
	m.session, err = m.api.OpenSession(slot, flags)
	m.opened = err == nil
	return err
}

// findObjects returns the handles of up to [cryptoki.MaxObjects] objects that have the
// attributes in like.
func (m *module) findObjects(like []*pkcs11.Attribute) ([]uint, error) {
	if err := m.api.FindObjectsInit(m.session, like); err != nil {
		return nil, err
	}
	var objects []uint
	// A module may return its matches in several batches. Only an empty batch marks the
	// end.
	for len(objects) < cryptoki.MaxObjects {
		found, _, err := m.api.FindObjects(m.session, cryptoki.MaxObjects-len(objects))
		if err != nil {
			return nil, errors.Join(err, m.api.FindObjectsFinal(m.session))
		}
		if len(found) == 0 {
			break
		}
		for _, object := range found {
			objects = append(objects, uint(object))
		}
	}
	return objects, m.api.FindObjectsFinal(m.session)
}

func (m *module) readAttribute(object pkcs11.ObjectHandle, attribute uint) ([]byte, error) {
	values, err := m.api.GetAttributeValue(m.session, object, []*pkcs11.Attribute{{Type: attribute}})
	if err != nil {
		return nil, err
	}
	return values[0].Value, nil
}

// close releases the session, because devices have few of them (a YubiHSM 2 has 16), and
// finalizes the module. Errors are ignored, because the signer is gone and cannot receive
// them.
func (m *module) close() {
	if m.opened {
		_ = m.api.Logout(m.session)
		_ = m.api.CloseSession(m.session)
	}
	if m.api != nil {
		_ = m.api.Finalize()
	}
}

func toPKCS11Attributes(attributes []cryptoki.Attribute) []*pkcs11.Attribute {
	converted := make([]*pkcs11.Attribute, len(attributes))
	for i, a := range attributes {
		converted[i] = &pkcs11.Attribute{Type: a.Type, Value: a.Value}
	}
	return converted
}

package policy

import (
	"encoding"
	"errors"
	"reflect"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/goccy/go-yaml/ast"

	"github.com/reprosign/reprosign/attest"
)

// nodesByPointer maps each value in the converted JSON to the YAML node that it came from.
type nodesByPointer map[jsontext.Pointer]ast.Node

// explain rewrites a JSON decoding error in terms of the YAML that the admin wrote, with
// the line, the column and the setting's name.
func (p nodesByPointer) explain(err error) error {
	e, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return malformed("%s", attest.CleanReason(err.Error()))
	}
	at := e.JSONPointer
	member := at.LastToken()
	for list := at; member != "" && strings.Trim(member, "0123456789") == ""; { // for a list item, use the list's name
		list = list.Parent()
		member = list.LastToken()
	}
	for p[at] == nil && at != "" { // an unknown position falls back to its parent's
		at = at.Parent()
	}
	where := position(p[at])
	if member == "" {
		member = "the whole file"
	}
	switch {
	case errors.Is(err, json.ErrUnknownName):
		return malformed("%s: there is no setting %q here", where, clip(member))
	case e.Err != nil:
		return malformed("%s: %s: %s", where, clip(member), strings.TrimPrefix(e.Err.Error(), attest.ErrMalformed.Error()+": "))
	}
	return malformed("%s: %s is %s, must be %s", where, clip(member), describeJSONKind(e.JSONKind), describeGoType(e.GoType))
}

func describeJSONKind(k jsontext.Kind) string {
	switch k {
	case jsontext.KindString:
		return "text"
	case jsontext.KindNumber:
		return "a number"
	case jsontext.KindTrue, jsontext.KindFalse:
		return "true or false"
	case jsontext.KindBeginArray:
		return "a list"
	default:
		return "a group of settings"
	}
}

func describeGoType(t reflect.Type) string {
	if t == nil {
		return "something else"
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return "text; if it looks like a number, put it in quotes"
	}
	switch t.Kind() {
	case reflect.String:
		return "text; if it looks like a number, put it in quotes"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list"
	case reflect.Struct:
		return "a group of settings"
	default:
		return "a whole number, without quotes"
	}
}

package savedtext

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// This file rewords the errors of the JSON decoder for people who have named a wrong or
// damaged file. The decoder's own texts name Go types, which say nothing about the file.

// PlainJSONError rewords an error of the JSON decoder in terms of the JSON text. It returns any
// other error, and nil, unchanged. Call it before wrapping err, because it drops the text
// of wrappers.
func PlainJSONError(err error) error {
	if wrong, ok := errors.AsType[*json.SemanticError](err); ok {
		return plainValue(wrong)
	}
	if broken, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return plainSyntax(broken)
	}
	return err
}

func plainSyntax(e *jsontext.SyntacticError) error {
	switch {
	case errors.Is(e, jsontext.ErrDuplicateName):
		return fmt.Errorf("%s appears twice", describeMember(e.JSONPointer))
	case errors.Is(e, io.ErrUnexpectedEOF):
		return errors.New("the JSON is empty or cut off")
	case e.ByteOffset == 0:
		return errors.New("it is not JSON")
	}
	return fmt.Errorf("the JSON is invalid after byte %d", e.ByteOffset)
}

func plainValue(e *json.SemanticError) error {
	switch {
	case errors.Is(e.Err, json.ErrUnknownName):
		return fmt.Errorf("unknown %s", describeMember(e.JSONPointer))
	case e.JSONKind == jsontext.KindNumber && len(e.JSONValue) > 0: // It is out of range, or has a fraction.
		return fmt.Errorf("%s must not be %.40s", describeMember(e.JSONPointer), e.JSONValue)
	case e.Err != nil:
		return fmt.Errorf("%s: %w", describeMember(e.JSONPointer), PlainJSONError(e.Err))
	}
	return fmt.Errorf("%s must not be %s", describeMember(e.JSONPointer), kindName(e.JSONKind))
}

// describeMember returns a location in a JSON text for an error message, such as member
// "sources/0/size".
func describeMember(at jsontext.Pointer) string {
	if at == "" {
		return "the JSON"
	}
	return fmt.Sprintf("member %.100q", strings.TrimPrefix(string(at), "/"))
}

func kindName(kind jsontext.Kind) string {
	switch kind {
	case jsontext.KindString:
		return "a string"
	case jsontext.KindNumber:
		return "a number"
	case jsontext.KindTrue, jsontext.KindFalse:
		return "true or false"
	case jsontext.KindBeginArray:
		return "an array"
	case jsontext.KindBeginObject:
		return "an object"
	default:
		return "this value"
	}
}

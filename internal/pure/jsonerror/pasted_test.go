package jsonerror_test

import (
	"testing"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/internal/pure/jsonerror"
)

func FuzzValidJSONIsNeverCalledDamaged(f *testing.F) {
	for _, seed := range []string{"{\"a\":1}\r\n", "[\n{\"a\":1}]", "{\"a\":\"b\nc\"}", "> {\"a\":1}", "b\"}]}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := jsonerror.CheckPasted(text); err != nil && jsontext.Value(text).IsValid() {
			t.Error(err)
		}
	})
}

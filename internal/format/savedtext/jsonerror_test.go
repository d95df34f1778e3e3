package savedtext_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/format/savedtext"
)

func TestErrorsSpeakOfTheTextAndNotOfGoTypes(t *testing.T) {
	t.Parallel()
	type document struct {
		Sizes []int  `json:"sizes"`
		Data  []byte `json:"data"`
	}
	for text, want := range map[string]string{
		``:                        "the JSON is empty or cut off",
		`{"sizes":[1`:             "the JSON is empty or cut off",
		`<html>`:                  "it is not JSON",
		`{"sizes" 1}`:             "the JSON is invalid after byte 9",
		`[]`:                      "the JSON must not be an array",
		`{"size":1}`:              `unknown member "size"`,
		`{"sizes":[],"sizes":[]}`: `member "sizes" appears twice`,
		`{"sizes":["1"]}`:         `member "sizes/0" must not be a string`,
		`{"sizes":[1,2.5]}`:       `member "sizes/1" must not be 2.5`,
		`{"data":"?"}`:            `member "data": illegal base64 data at input byte 0`,
	} {
		err := savedtext.PlainJSONError(json.Unmarshal([]byte(text), &document{}, json.RejectUnknownMembers(true)))
		if got := fmt.Sprint(err); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestOtherErrorsStayAsTheyAre(t *testing.T) {
	t.Parallel()
	for _, err := range []error{nil, io.EOF} {
		if got := savedtext.PlainJSONError(err); !errors.Is(got, err) {
			t.Errorf("got %v, want %v", got, err)
		}
	}
}

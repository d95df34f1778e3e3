package cryptoki_test

import (
	"bytes"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
)

func TestBadMessagesAreRefusedAndNotQuoted(t *testing.T) {
	for name, line := range map[string]string{
		"too long":       `{"call":"secret` + strings.Repeat("a", cryptoki.MaxMessageBytes) + `"}`,
		"unknown member": `{"call":"login","secret":1}`,
		"wrong type":     `{"call":"login","slot":"secret"}`,
		"cut off":        `{"call":"login","data":"secret`,
	} {
		err := cryptoki.NewConn(strings.NewReader(line), io.Discard).Receive(new(cryptoki.Request))
		if err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, expected an error without the content", name, err)
		}
	}
}

func FuzzAnswersSurviveAnotherTrip(f *testing.F) {
	f.Add([]byte(`{"tokens":[{"slot":1,"label":"a\nb"}],"objects":[2],"data":"AA=="}`))
	f.Add([]byte(`{"failure":"CKR_PIN_INCORRECT","code":160}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		var first, second cryptoki.Answer
		if cryptoki.NewConn(bytes.NewReader(line), io.Discard).Receive(&first) != nil {
			return
		}
		var pipe bytes.Buffer
		conn := cryptoki.NewConn(&pipe, &pipe)
		if err := conn.Send(first); err != nil {
			t.Fatal(err)
		}
		if err := conn.Receive(&second); err != nil || !reflect.DeepEqual(first, second) {
			t.Errorf("got %+v and %v, expected %+v", second, err, first)
		}
	})
}

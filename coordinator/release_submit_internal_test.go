package coordinator

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARefusedRequestHasTheCodeOfItsCause(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	c := api{testkit.Must(New(Config{Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator}))}
	good := testkit.Must(attest.OpenRequest(w.Release(t, 1).Request, w.Version.PublisherKey))
	otherKey := evidencetest.Ed25519Key(t, "other publisher", w.Publisher.Name())
	for want, test := range map[bus.Code]struct {
		suite, architecture string
		key                 attest.SigningKey
	}{
		bus.CodeUnknownSuite:    {"misspelt", good.Architecture, w.Publisher},
		bus.CodeTooFewOperators: {good.Suite, "misspelt", w.Publisher},
		bus.CodeWrongKey:        {good.Suite, good.Architecture, otherKey},
	} {
		request := good
		request.Suite = test.suite
		request.Architecture = test.architecture
		reply := c.Submit(t.Context(), good.Publisher, bus.SubmitRequest{Request: testkit.Must(request.Seal(test.key))})
		if reply.Error == nil {
			t.Fatalf("%s: the request was accepted", want)
		}
		if got := reply.Error.Code; got != want {
			t.Errorf("%v: the code is %q, want %q", reply.Error, got, want)
		}
	}
}

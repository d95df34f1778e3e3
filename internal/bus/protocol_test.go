package bus_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// protocolHeader is spelled out here, because other versions must find it under this name.
const protocolHeader = "Reprosign-Codes"

// rawRequest sends data as a program with the given protocol number does. For "", it sends no number.
func rawRequest(t *testing.T, c *bus.Conn, subject, protocol, data string) (*nats.Msg, error) {
	t.Helper()
	m := &nats.Msg{Subject: subject, Header: nats.Header{}, Data: []byte(data)}
	if protocol != "" {
		m.Header.Set(protocolHeader, protocol)
	}
	return c.Raw().RequestMsgWithContext(timeoutContext(t), m)
}

func wantUpgradeRefusal(t *testing.T, m *nats.Msg, message string) {
	t.Helper()
	var reply struct{ Error bus.Error }
	testkit.Check(t, json.Unmarshal(m.Data, &reply))
	if want := (bus.Error{Kind: bus.KindUnavailable, Message: message}); reply.Error != want {
		t.Errorf("got %s, want %+v", m.Data, want)
	}
}

func TestACoordinatorServesNoLowerProtocol(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	var served atomic.Bool
	serveAPI(t, h, one, &fakeAPI{status: func(context.Context, bus.StatusRequest) bus.StatusReply {
		served.Store(true)
		return bus.StatusReply{}
	}})
	p, request := h.Connect(t, press), `{"release":"`+digestOf("x").String()+`"}`
	served.Store(false)
	for sent, named := range map[string]string{"": "0", "three": "0", "1": "1", "2": "2"} {
		m := testkit.Must(rawRequest(t, p, "api.v1.status", sent, request))
		wantUpgradeRefusal(t, m, "this program uses protocol "+named+", but the coordinator requires protocol 3; upgrade this program")
	}
	if served.Load() {
		t.Error("a refused request was handled")
	}
	for _, sent := range []string{"3", "4", "10"} {
		m := testkit.Must(rawRequest(t, p, "api.v1.status", sent, request))
		if !served.Swap(false) || m.Header.Get(protocolHeader) != "3" {
			t.Errorf("protocol %s: got %s with the headers %v", sent, m.Data, m.Header)
		}
	}
}

func TestASignerNamesTheCoordinatorAsTheProgramToUpgrade(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	c, s := h.Connect(t, one), h.Connect(t, hsm)
	run(t, func(ctx context.Context) error { return s.ServeSigner(ctx, namingSigner{}) })
	var m *nats.Msg
	testkit.Eventually(t, "the signer's reply", func() bool {
		var err error
		m, err = rawRequest(t, c, "signer.v1.sign", "2", "{}")
		return err == nil
	})
	wantUpgradeRefusal(t, m, "the coordinator uses protocol 2, but the signer requires protocol 3; upgrade the coordinator")
}

// askOtherVersion returns the result of a status request that a coordinator answers with header and reply.
func askOtherVersion(t *testing.T, header nats.Header, reply string) (bus.StatusReply, error) {
	t.Helper()
	h := startTestBus(t)
	c := h.Connect(t, one).Raw()
	testkit.Must(c.Subscribe("api.v1.status", func(m *nats.Msg) { _ = m.RespondMsg(&nats.Msg{Header: header, Data: []byte(reply)}) }))
	testkit.Check(t, c.Flush())
	return h.Connect(t, press).Status(timeoutContext(t), bus.StatusRequest{Release: digestOf("x")})
}

func TestOnlyAnInvalidReplyOfALowerProtocolAdvisesAnUpgrade(t *testing.T) {
	t.Parallel()
	const advice = "; the coordinator uses protocol 2, but this program uses protocol 3; upgrade the coordinator"
	for _, c := range []struct {
		protocol []string
		kind     bus.Kind
		suffix   string
	}{
		{[]string{"2"}, bus.KindInvalid, "refused" + advice},
		{[]string{"2"}, bus.KindDenied, "refused"},
		{[]string{"3"}, bus.KindInvalid, "refused"},
		{nil, bus.KindInvalid, "refused"},
	} {
		header := nats.Header{protocolHeader: c.protocol, micro.ErrorCodeHeader: {string(c.kind)}}
		_, err := askOtherVersion(t, header, `{"error":{"kind":"`+string(c.kind)+`","message":"refused"}}`)
		if bus.KindOf(err) != c.kind || !bus.Answered(err) || !strings.HasSuffix(err.Error(), c.suffix) {
			t.Errorf("%s from protocol %q: got %v, want …%s", c.kind, c.protocol, err, c.suffix)
		}
	}
}

func TestUnknownMembersOfAReplyAreIgnored(t *testing.T) {
	t.Parallel()
	reply, err := askOtherVersion(t, nil, `{"later":1,"release":{"suite":"stable","later":[]}}`)
	if err != nil || reply.Release.Suite != "stable" {
		t.Errorf("got %+v, %v", reply, err)
	}
}

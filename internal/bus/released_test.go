package bus_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/internal/test/wiretest"
)

// kind is a kind of message. Released programs refuse members that they do not know, so a
// message that they receive must not gain any. asked lists the members that were added
// nevertheless: those of new requests, and those that only the replies to them have.
type kind struct {
	full  any // all members set
	again func(data []byte) (any, error)
	asked []string
}

func kindOf[M any](asked ...string) kind { return kindLike(wiretest.Full[M](), asked...) }

func kindLike[M any](full M, asked ...string) kind {
	return kind{&full, func(data []byte) (any, error) {
		var m M
		err := bus.Decode(data, &m)
		return &m, err
	}, asked}
}

// dropped has, by message, a member that is no longer sent, and that no program requires.
var dropped = map[string]string{"WithdrawReply": "warning"}

var kinds = []kind{
	kindOf[bus.Task](),
	kindOf[bus.Vote](),
	kindOf[bus.Event](),
	kindOf[bus.DecideRequest](),
	kindLike(bus.DecideReply{Results: []bus.DecideResult{ // each is a decision or an error
		{Decision: wiretest.Full[*attest.Envelope]()}, {Error: wiretest.Full[*bus.Error]()},
	}}),
	kindOf[bus.SignRequest](),
	kindOf[bus.SignReply](),
	kindOf[bus.SubmitRequest]("host", "upload"),
	kindOf[bus.SubmitReply]("host"),
	kindOf[bus.StatusRequest]("list.version", "listed.origins", "listed.record.suites"),
	kindOf[bus.StatusReply]("listed.origins"),
	kindOf[bus.PolicyRequest](),
	kindOf[bus.PolicyReply](),
	kindOf[bus.ReceiptsRequest](),
	kindOf[bus.ReceiptsReply](),
	kindOf[bus.WithdrawRequest](),
	kindOf[bus.WithdrawReply](),
	kindOf[bus.ComplainRequest](),
	kindOf[bus.ComplainReply](),
	kindOf[bus.ExplainRequest](),
	kindOf[bus.ExplainReply](),
	kindOf[bus.LogRequest](),
	kindOf[bus.LogReply](),
	kindOf[bus.Report](),
	kindOf[bus.ReportReply](),
}

func (k kind) name() string { return reflect.TypeOf(k.full).Elem().Name() }

func TestMessagesOfAReleasedVersionAreReadAndWrittenAsThen(t *testing.T) {
	t.Parallel()
	var today strings.Builder
	now := map[string][]byte{}
	for _, k := range kinds {
		data, err := bus.Encode(k.full)
		if err != nil {
			t.Fatal(err)
		}
		now[k.name()] = data
		fmt.Fprintf(&today, "%s %s\n", k.name(), data)
	}
	wiretest.EachReleased(t, "../test/testdata/released/35ac18e54/messages.txt", today.String(), func(t *testing.T, then []string) {
		for _, line := range then {
			name, message, _ := strings.Cut(line, " ")
			i := slices.IndexFunc(kinds, func(k kind) bool { return k.name() == name })
			if i < 0 {
				t.Errorf("there is no message %s any more", name)
				continue
			}
			if member, ok := dropped[name]; ok {
				message = without(t, message, member)
			}
			read, err := kinds[i].again([]byte(message))
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			again, err := bus.Encode(read)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(value(t, []byte(message)), value(t, again)); diff != "" {
				t.Errorf("%s (-then +now):\n%s", name, diff)
			}
			for _, member := range added(t, []byte(message), now[name]) {
				if !slices.Contains(kinds[i].asked, member) {
					t.Errorf("%s has the new member %s, which programs of then refuse: send it to those alone that ask for it", name, member)
				}
			}
		}
	})
}

// without returns message without one of its members.
func without(t *testing.T, message, member string) string {
	t.Helper()
	var members map[string]json.RawMessage
	testkit.Check(t, json.Unmarshal([]byte(message), &members))
	delete(members, member)
	return string(testkit.Must(json.Marshal(members)))
}

// value returns a message as what its JSON means.
func value(t *testing.T, message []byte) (v any) {
	t.Helper()
	if err := json.Unmarshal(message, &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// added returns the members of a message that it did not have then, without what is in them.
func added(t *testing.T, then, now []byte) []string {
	t.Helper()
	before, err := wiretest.Members(then)
	if err != nil {
		t.Fatal(err)
	}
	members, err := wiretest.Members(now)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for member := range members {
		parent := member[:max(strings.LastIndexByte(member, '.'), 0)]
		if before[member] == "" && before[parent] != "" && !strings.HasSuffix(member, "[]") {
			all = append(all, member)
		}
	}
	slices.Sort(all)
	return all
}

// The subjects tell the names of streams and consumers too: parties ask for them by subject.
func TestPartiesMayUseTheSubjectsOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	var today bytes.Buffer
	for _, id := range []bus.Identity{one, hsm, alpha, press, {Role: bus.RoleMonitor, Name: "watcher"}} {
		p := bus.PermissionsOf(id)
		for _, subject := range p.Publish {
			fmt.Fprintf(&today, "%s publishes %s\n", id.Role, subject)
		}
		for _, subject := range p.Subscribe {
			fmt.Fprintf(&today, "%s hears %s\n", id.Role, subject)
		}
	}
	now := strings.Split(today.String(), "\n")
	wiretest.EachReleased(t, "../test/testdata/released/*/subjects.txt", today.String(), func(t *testing.T, then []string) {
		for _, line := range then {
			if !slices.Contains(now, line) {
				t.Errorf("no longer: %s", line)
			}
		}
	})
}

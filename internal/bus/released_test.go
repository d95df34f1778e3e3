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
	"github.com/reprosign/reprosign/internal/test/wiretest"
)

// kind is a kind of message. Programs refuse members that they do not know. So
// a released one must never get a member that came later: asked lists those that
// go to programs that asked for them, and those in questions, whose refusal tells
// the asker that the other program is older.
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

// details are the members of a status reply that only a request with details gets.
var details = []string{
	"differences.advice", "differences.builds[].buildInfo", "differences.cause", "differences.files[].comparisons[].cause",
	"differences.files[].versions[].stored", "differences.files[].versions[].url", "differences.packages", "differences.pending",
	"differences.retryUseless",
}

// These are sent only under a policy of format 3, which released programs refuse.
const (
	uncompared      = "index.verdict.uncompared"
	uncomparedFiles = "index.verdict.uncomparedFiles"
)

var kinds = []kind{
	kindOf[bus.Task](),
	kindOf[bus.Vote](),
	kindOf[bus.Event](),
	kindOf[bus.DecideRequest]("cases[].claim.files", "certificate", "fileWithdrawals", "health", "revocations"),
	kindLike(bus.DecideReply{Results: []bus.DecideResult{ // each is a decision or an error
		{Decision: wiretest.Full[*attest.Envelope]()}, {Error: wiretest.Full[*bus.Error]()},
	}}),
	kindOf[bus.SignRequest]("index", "claim.files", "approved"),
	kindOf[bus.SignReply]("index", "links", "second", "approved", uncompared, uncomparedFiles), // links only under a policy of format 2, second of format 3
	kindOf[bus.SubmitRequest]("files", "index", "piece", "claim.files", "deliver", "download", "urgent", "rebuilt", "index.continues", "signedIndex"),
	kindOf[bus.SubmitReply]("index", "missing", "delivery", "data", "rebuilt", "index.ahead", uncompared, uncomparedFiles),
	kindOf[bus.StatusRequest]("source", "index", "task", "list", "differences", "health", "proof", "requested", "search", "items", "items.broughtBy", "listed", "listed.record", "details", "dashboard", "approved", "work", "revoked", "urgentFor", "exemptName", "rollbacks", "contradicted", "lastIndex", "revocations"),
	kindOf[bus.StatusReply](append(details, "task", "index", "list", "differences", "health", "requested", "found", "items", "listed", "listed.record", "dashboard", "approved", "revoked", "urgent", "exemptIn", "rollbacks", "revocations",
		"health.findings[].role", "health.findings[].party", // never sent: see health.WithoutDetails
		"release.votes[].now", "list[].votes[].now", uncompared, uncomparedFiles)...),
	kindOf[bus.PolicyRequest]("report", "health", "revocation", "lost"),
	kindOf[bus.PolicyReply]("health"),
	kindOf[bus.ReceiptsRequest](),
	kindOf[bus.ReceiptsReply](),
	kindOf[bus.WithdrawRequest]("lost", "lostAfter", "approval", "about", "exemption", "approved"),
	kindOf[bus.WithdrawReply]("lost", "about", "about.exemption", "warning"), // a warning only for the withdrawal of a file
	kindOf[bus.ComplainRequest](),
	kindOf[bus.ComplainReply](),
	kindOf[bus.ExplainRequest]("offer", "allKinds", "missing", "working.state", "working.state.frequent"),
	kindOf[bus.ExplainReply]("upload"),
	kindOf[bus.LogRequest]("piece", "votesOf"),
	kindOf[bus.LogReply]("piece", "votes"),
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
	wiretest.EachReleased(t, "../test/testdata/released/*/messages.txt", today.String(), func(t *testing.T, then []string) {
		for _, line := range then {
			name, message, _ := strings.Cut(line, " ")
			i := slices.IndexFunc(kinds, func(k kind) bool { return k.name() == name })
			if i < 0 {
				t.Errorf("there is no message %s any more", name)
				continue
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

func TestDifferencesWithoutDetailsLackExactlyTheLaterMembers(t *testing.T) {
	t.Parallel()
	encode := func(reply bus.StatusReply) []byte {
		data, err := bus.Encode(&reply)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	reply := wiretest.Full[bus.StatusReply]()
	full := encode(reply)
	reply.Differences.RemoveDetails()
	if diff := cmp.Diff(details, slices.Sorted(slices.Values(added(t, encode(reply), full)))); diff != "" {
		t.Errorf("removed members (-expected +got):\n%s", diff)
	}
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

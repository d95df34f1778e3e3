package policyedit_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// requestAs returns a request with new keys of a party named spare.
func requestAs(t *testing.T, role string, to *policy.Version) policydiff.JoinRequest {
	t.Helper()
	_, nkey, err := bus.GenerateNKey()
	testkit.Check(t, err)
	r := policydiff.JoinRequest{Role: role, NATS: nkey}.To(&to.Policy)
	alg := attest.ECDSAP256
	switch role {
	case policydiff.RoleMonitor:
		r.Name = "spare"
		return r
	case policydiff.RolePublisher:
		alg = attest.Ed25519
	}
	r.Key = testkit.Must(config.PublicKey(alg, "spare", testkit.Must(config.GenerateKey(alg))))
	return r
}

func TestAPartyOfEachRoleIsAddedGetsNewKeysAndLeaves(t *testing.T) {
	t.Parallel()
	spare := []string{"spare"}
	for role, removal := range map[string]policyedit.Operators{
		policydiff.RoleCoordinator: {RemoveCoordinators: spare}, policydiff.RoleMonitor: {RemoveMonitors: spare},
		policydiff.RolePublisher: {RemovePublishers: spare}, policydiff.RoleSigner: {RemoveSigners: spare},
	} {
		p, admins := newProposal(t)
		p.Keys = admins
		first := p.Current.Policy
		shown := ""
		p.Review = func(before, after policy.Policy) { shown = fmt.Sprint(policydiff.Compare(&before, &after)) }
		apply := func(o policyedit.Operators, r policydiff.JoinRequest) {
			advance(t, &p, operators(o).Apply)
			if want := "--role " + role + ": checksum " + testkit.Must(r.Checksum()); !strings.Contains(shown, want) {
				t.Errorf("further admins do not see %q in %s", want, shown)
			}
		}
		old := requestAs(t, role, p.Current)
		apply(policyedit.Operators{Add: writeRequest(t, old)}, old)
		next := requestAs(t, role, p.Current)
		if err := p.Try(operators(policyedit.Operators{Add: writeRequest(t, next)}).Apply); err == nil || !strings.Contains(err.Error(), "already") {
			t.Errorf("a second %s of that name: %v", role, err)
		}
		apply(policyedit.Operators{ReplaceKey: writeRequest(t, next)}, next)
		if accounts := testkit.Must(bus.ServerConfig(&p.Current.Policy, bus.ServerOptions{})); strings.Contains(accounts, old.NATS) || !strings.Contains(accounts, next.NATS) {
			t.Errorf("the bus does not admit exactly the new key of the %s", role)
		}
		advance(t, &p, removal.Apply)
		if policyedit.PartiesDiffer(first, p.Current.Policy) || !reflect.DeepEqual(first.Suites, p.Current.Suites) {
			t.Errorf("the %s has left something behind", role)
		}
	}
}

func TestANewPublisherTakesOverTheIndexesButTheLastOneStays(t *testing.T) {
	t.Parallel()
	proposal, _ := newProposal(t)
	p := proposal.Current.Policy
	o := operators(policyedit.Operators{RemovePublishers: []string{p.Publishers[0].Key.Name()}})
	if err := proposal.Try(o.Apply); err == nil {
		t.Error("the last publisher was removed")
	}
	p.Suites[0].Indexes = []policy.Index{{Publishers: slices.Clone(o.RemovePublishers)}}
	o.Add = writeRequest(t, requestAs(t, policydiff.RolePublisher, proposal.Current))
	if err := o.Apply(&p); err != nil || !slices.Equal(p.Suites[0].Indexes[0].Publishers, []string{"spare"}) {
		t.Errorf("indexes %+v, %v", p.Suites[0].Indexes, err)
	}
}

func TestARequestIsRefusedForAnotherInstallationOrWithMembersOfAnotherRole(t *testing.T) {
	t.Parallel()
	p, _ := newProposal(t)
	for name, change := range map[string]func(*policydiff.JoinRequest){
		"another installation": func(r *policydiff.JoinRequest) { r.Installation = []string{r.Key.String()} },
		"no installation":      func(r *policydiff.JoinRequest) { r.Installation = nil },
		"an admin's key":       func(r *policydiff.JoinRequest) { r.Admin = &r.Key },
		"a second name":        func(r *policydiff.JoinRequest) { r.Name = "other" },
		"an unknown role":      func(r *policydiff.JoinRequest) { r.Role = "admin" },
	} {
		r := requestAs(t, policydiff.RolePublisher, p.Current)
		change(&r)
		if p.Try(operators(policyedit.Operators{Add: writeRequest(t, r)}).Apply) == nil {
			t.Errorf("accepted with %s", name)
		}
	}
}

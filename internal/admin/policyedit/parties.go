package policyedit

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Quota is how many releases a new publisher may have open at one time.
const Quota = 100

// namesOf returns the names of the parties with role, in the order of the policy's list.
func namesOf(p *policy.Policy, role string) (names []string) {
	// A monitor has no verifier key, so holders does not list it.
	if role == policydiff.RoleMonitor {
		for _, m := range p.Monitors {
			names = append(names, m.Name)
		}
	}
	for _, h := range holders(p) {
		if h.role == role {
			names = append(names, h.key.Name())
		}
	}
	return names
}

// findParty returns the index of the party name in the policy's list for role. flag is the
// command-line flag that named the party, for the error.
func findParty(p *policy.Policy, flag, role, name string) (int, error) {
	names := namesOf(p, role)
	if i := slices.Index(names, name); i >= 0 {
		return i, nil
	}
	return 0, failure.Usagef("%s: the policy has no %s %q; it has %s", flag, role, name, cmp.Or(strings.Join(names, ", "), "none"))
}

// addParty adds the party of the join request r to p, in the requested role.
func (o Operators) addParty(p *policy.Policy, r policydiff.JoinRequest) error {
	if slices.Contains(namesOf(p, r.RequestedRole()), r.Party()) {
		return o.explainTakenName(p, r)
	}
	switch r.RequestedRole() {
	case policydiff.RoleCoordinator:
		p.Coordinators = append(p.Coordinators, policy.Party{Key: r.Key, NATS: r.NATS})
	case policydiff.RoleMonitor:
		p.Monitors = append(p.Monitors, policy.Monitor{Name: r.Name, NATS: r.NATS})
	case policydiff.RolePublisher:
		addPublisher(p, r)
	case policydiff.RoleRebuilder:
		return addRebuilder(p, r)
	case policydiff.RoleSigner:
		p.Signers = append(p.Signers, policy.Party{Key: r.Key, NATS: r.NATS})
		return addSignerCertificates(p, r)
	case policydiff.RoleWitness:
		p.Witnesses.Keys = append(p.Witnesses.Keys, witnessOf(r))
	}
	return nil
}

// explainTakenName returns the error for a request whose name is in the policy already.
func (o Operators) explainTakenName(p *policy.Policy, r policydiff.JoinRequest) error {
	if err := checkNotRetired(r, o.Known); err != nil {
		return err
	}
	taken := failure.Usagef("the policy has a %s %s already", r.RequestedRole(), r.Party())
	if r.IsIn(p) {
		return failure.Advise(taken, "it has the keys of this request, so the policy needs no change")
	}
	return failure.Advise(taken, "to give it new keys, use --replace-key; another %s needs another name", r.RequestedRole())
}

// addPublisher adds the publisher of r, with permission to request every source and index
// of all suites.
func addPublisher(p *policy.Policy, r policydiff.JoinRequest) {
	publisher := policy.Publisher{Key: r.Key, NATS: r.NATS, Quota: Quota, Sources: []string{"*"}}
	for i := range p.Suites {
		s := &p.Suites[i]
		publisher.Suites = append(publisher.Suites, s.Name)
		for j := range s.Indexes {
			s.Indexes[j].Publishers = append(s.Indexes[j].Publishers, r.Party())
		}
	}
	p.Publishers = append(p.Publishers, publisher)
}

// replaceParty gives an existing party the keys in the join request r. The party keeps its
// suites and permissions. A witness also gets the operator and URL in r.
func replaceParty(p *policy.Policy, r policydiff.JoinRequest) error {
	i, err := findParty(p, "--replace-key", r.RequestedRole(), r.Party())
	if err != nil {
		return failure.Advise(err, "to add it, use --add")
	}
	switch r.RequestedRole() {
	case policydiff.RoleCoordinator:
		p.Coordinators[i] = policy.Party{Key: r.Key, NATS: r.NATS}
	case policydiff.RoleMonitor:
		p.Monitors[i].NATS = r.NATS
	case policydiff.RolePublisher:
		p.Publishers[i].Key = r.Key
		p.Publishers[i].NATS = r.NATS
	case policydiff.RoleRebuilder:
		return replaceRebuilder(p, &p.Rebuilders[i], r)
	case policydiff.RoleSigner:
		p.Signers[i] = policy.Party{Key: r.Key, NATS: r.NATS}
		return addSignerCertificates(p, r)
	case policydiff.RoleWitness:
		p.Witnesses.Keys[i] = witnessOf(r)
	}
	return nil
}

// removeParty returns a function that removes the named party with role from a policy, and
// from the suites and indexes that name it.
func removeParty(role string) func(*policy.Policy, string) error {
	return func(p *policy.Policy, name string) error {
		i, err := findParty(p, "--remove-"+role, role, name)
		if err != nil {
			return err
		}
		named := func(other string) bool { return other == name }
		switch role {
		case policydiff.RoleCoordinator:
			p.Coordinators = slices.Delete(p.Coordinators, i, i+1)
		case policydiff.RoleMonitor:
			p.Monitors = slices.Concat(p.Monitors[:i], p.Monitors[i+1:]) // nil if empty, as a policy requires
		case policydiff.RolePublisher:
			p.Publishers = slices.Delete(p.Publishers, i, i+1)
			for j := range p.Suites {
				indexes := p.Suites[j].Indexes
				for k := range indexes {
					indexes[k].Publishers = slices.DeleteFunc(indexes[k].Publishers, named)
				}
			}
		case policydiff.RoleRebuilder:
			p.Rebuilders = slices.Delete(p.Rebuilders, i, i+1)
			for j := range p.Suites {
				p.Suites[j].Rebuilders = slices.DeleteFunc(p.Suites[j].Rebuilders, named)
			}
		case policydiff.RoleSigner:
			p.Signers = slices.Delete(p.Signers, i, i+1)
		case policydiff.RoleWitness:
			p.Witnesses.Keys = slices.Delete(p.Witnesses.Keys, i, i+1)
		}
		return nil
	}
}

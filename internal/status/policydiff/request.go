package policydiff

import (
	"reflect"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// request is [comparison.joins] for a group whose member m changes, if that is its key.
func (c *comparison) request(group reflect.Value, m member) []string {
	if m.Name != "Key" {
		return nil
	}
	return c.joins(group)
}

// joins returns the checksum that reprosign join printed for a rebuilder or a witness, if v is
// one. Only the first admin has the request, so it is put together again from the policy.
func (c *comparison) joins(v reflect.Value) (lines []string) {
	say := func(what string, request JoinRequest) {
		if checksum, err := request.Checksum(); err == nil { // what stands in a valid policy can be encoded
			lines = append(lines, what+": checksum "+checksum)
		}
	}
	if w, ok := v.Interface().(policy.Witness); ok && w.URL != "" {
		say("request of reprosign join --witness", JoinRequest{Key: w.Key, Operator: w.Operator, URL: w.URL})
	}
	r, ok := v.Interface().(policy.Rebuilder)
	if !ok {
		return lines
	}
	with := func(admin *attest.VerifierKey) JoinRequest {
		return JoinRequest{Admin: admin, Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator}
	}
	admin := adminOf(c.after, r.Key.Name())
	if admin != nil {
		say("request of reprosign join --admin", with(admin))
	}
	// If the admin's key is not new, the request may have had it or not.
	if former := adminOf(c.before, r.Key.Name()); admin == nil || former != nil && former.String() == admin.String() {
		say("request of reprosign join", with(nil))
	}
	return lines
}

func adminOf(p *policy.Policy, name string) *attest.VerifierKey {
	if i := slices.IndexFunc(p.Admins.Keys, func(k attest.VerifierKey) bool { return k.Name() == name }); i >= 0 {
		return &p.Admins.Keys[i]
	}
	return nil
}

//go:build long

package cmd_test

import (
	"strings"
	"testing"
)

// Three operators on three machines: the policy is secure, and any two of them are enough.
func TestLongOperatorsJoinWithOneCommandOnEachSide(t *testing.T) {
	g := newGuide(t, "one", "two", "three")
	one, two, three := g.machines["one"], g.machines["two"], g.machines["three"]
	one.run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir /srv/reprosign --address 192.0.2.1 && cp /srv/reprosign/invitation.json ~")
	one.start(t, "reprosign run /srv/reprosign")
	for name, m := range map[string]*machine{"gamma": two, "delta": three} {
		said := m.run(t, "reprosign join invitation.json --name "+name+" --admin --dir /srv/reprosign && cp /srv/reprosign/request.txt ~/"+name+".txt")
		if again := m.run(t, "reprosign join invitation.json --name "+name+" --admin --dir /srv/reprosign"); !strings.HasSuffix(said, again) {
			t.Errorf("the second time %s is told something else:\n%s\nbefore:\n%s", name, again, said)
		}
		m.run(t, "reprosign join invitation.json --name "+name+" --admin --dir /srv/reprosign -o json | python3 -m json.tool")
		m.start(t, "reprosign run /srv/reprosign")
	}
	one.ready(t)
	edit := "reprosign --config /srv/reprosign/config.toml policy edit "
	said := one.run(t, edit+"--add gamma.txt --add delta.txt --key /srv/reprosign/private/admin/example.pem")
	if !strings.Contains(said, "The policy is not insecure any more") || !strings.Contains(said, "Policy 2 needs 1 more signature from its own admins: ") {
		t.Errorf("adding two operators: %s", said)
	}
	// The other admin needs no connection, but the policy that he trusts.
	two.run(t, "reprosign policy edit policy-2.json --policy /srv/reprosign/policy.json --key /srv/reprosign/private/admin/gamma.pem")
	one.run(t, edit+"policy-2.json")
	two.ready(t)
	three.ready(t)

	// Who trusts the insecure policy would still be warned.
	one.run(t, "cp policy-2.json /srv/reprosign/policy.json")
	one.start(t, "python3 -u -m http.server --directory /srv/reprosign/sample --bind 192.0.2.1 8000")
	one.ready(t)
	submit := "reprosign --config /srv/reprosign/config.toml submit /srv/reprosign/sample/reprosign-sample_1.0.dsc --suite stable --url-base http://192.0.2.1:8000 --wait --timeout 3m"
	if said := one.run(t, submit); !strings.Contains(said, "signed, verified") || strings.Contains(said, "insecure") {
		t.Errorf("the release of three operators: %s", said)
	}
	// One machine goes away; two operators are still more than half.
	three.interrupt(t)
	one.run(t, edit+"--remove-rebuilder delta --out without.json --key /srv/reprosign/private/admin/example.pem")
	two.run(t, "reprosign policy edit without.json --policy policy-2.json --key /srv/reprosign/private/admin/gamma.pem")
	one.run(t, edit+"without.json")
	if said := one.run(t, submit+" --build all"); !strings.Contains(said, "signed, verified") {
		t.Errorf("the release of two operators: %s", said)
	}
}

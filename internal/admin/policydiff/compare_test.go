package policydiff

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

// filled returns a policy in which every member has a value, and every list one item.
func filled(t *testing.T) *policy.Policy {
	t.Helper()
	var p policy.Policy
	fill(t, reflect.ValueOf(&p).Elem(), 1)
	return &p
}

// fill gives v a value that depends on n: a higher number, a later time, true instead of false.
func fill(t *testing.T, v reflect.Value, n int) {
	t.Helper()
	switch p := v.Addr().Interface().(type) {
	case *attest.VerifierKey:
		*p = evidencetest.Ed25519Key(t, fmt.Sprint("role", n), "holder").VerifierKey
	case *policy.TagKey:
		*p = evidencetest.TagKey(fmt.Sprint(n))
	case *attest.Digest:
		*p = attest.Digest{byte(n)}
	case *attest.IndexRule:
		*p = attest.IndexRules()[n]
	case *attest.Isolation:
		*p = []attest.Isolation{attest.IsolationNone, attest.IsolationUID, attest.IsolationBwrap}[n]
	default:
		switch {
		case v.CanInt():
			v.SetInt(int64(n) * 7)
		case v.CanUint():
			v.SetUint(uint64(n) * 7)
		case v.Kind() == reflect.Bool:
			v.SetBool(n > 1)
		case v.Kind() == reflect.String:
			v.SetString(fmt.Sprint("word", n))
		case v.Kind() == reflect.Slice:
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			fill(t, v.Index(v.Len()-1), n)
		case v.Kind() == reflect.Struct:
			for _, field := range v.Fields() {
				fill(t, field, n)
			}
		default:
			t.Fatalf("teach this test to fill a %v", v.Type())
		}
	}
}

// eachMember calls f for every member below v, lists included.
func eachMember(v reflect.Value, path string, f func(path string, v reflect.Value)) {
	switch {
	case v.Kind() == reflect.Struct && v.Type() != reflect.TypeFor[attest.VerifierKey]() && v.Type() != reflect.TypeFor[policy.TagKey]():
		for field, value := range v.Fields() {
			eachMember(value, strings.TrimPrefix(path+"."+field.Name, "."), f)
		}
	case v.Kind() == reflect.Slice:
		f(path, v)
		if v.Type().Elem().Kind() == reflect.Struct {
			eachMember(v.Index(0), path+"[]", f)
		}
	default:
		f(path, v)
	}
}

// changed returns the filled policy with another value, or one more item, at path.
func changed(t *testing.T, path string) (p *policy.Policy, value reflect.Value) {
	t.Helper()
	p = filled(t)
	eachMember(reflect.ValueOf(p).Elem(), "", func(at string, v reflect.Value) {
		if at == path {
			value = v
		}
	})
	fill(t, value, 2)
	return p, value
}

func loosens(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return c.Loosens })
}

func lines(changes []Change) (all []string) {
	for _, c := range changes {
		all = append(all, map[bool]string{true: "! "}[c.Loosens]+c.Text)
		all = append(all, c.Details...)
	}
	return all
}

// directions says for each member whether it loosens when it goes up (see fill), and when it goes down.
func directions() map[string][2]bool {
	all := map[string][2]bool{}
	for direction, paths := range map[[2]bool]string{
		{false, false}: `Serial Previous Issued Expires CheckpointInterval SLSAProperties Suites[].KeepPackages Witnesses.Keys[].URL`,
		{false, true}: `Admins.Threshold Stolen Witnesses.Quorum Rebuilders[].ValidFrom
			Suites[].Approvals[].Threshold Suites[].Tags Suites[].Threshold Suites[].Settle Suites[].MinIsolation Suites[].Indexes[].Rule
			Suites[].Indexes[].Relations Suites[].SignedTagsOnly Suites[].SettleFromQuorum Suites[].ConfirmedBuilds`,
		{true, false}: `Insecure Suites[].Indexes[].KeepExempted Suites[].Indexes[].ExemptNames Stolen[].Since Admins.Keys Coordinators Signers Witnesses.Keys
			Archives Archives[].Components Archives[].Keys Archives[].URLs Archives[].With Archives[].BuiltIn Archives[].SnapshotKeys
			Publishers Publishers[].Quota Publishers[].Sources Publishers[].Suites Rebuilders Rebuilders[].Architectures Rebuilders[].ValidUntil
			Suites Suites[].Archives Suites[].Backends Suites[].Deadline Suites[].Kinds Suites[].MaxCheckpointAge Suites[].MaxDissent
			Suites[].Images Suites[].Tags[].Keys Approvers Suites[].Approvals Suites[].Approvals[].Approvers Suites[].RPMHeaders Suites[].SecureBoot
			Suites[].Rebuilders Suites[].Recipes Suites[].Retries Suites[].Certificates Suites[].Certificates[].Shared Suites[].Indexes
			Suites[].Indexes[].Also Suites[].Indexes[].Publishers Suites[].Indexes[].Unchecked Suites[].Indexes[].Validity`,
		{true, true}: `LinkKey Stolen[].Key Log.Key Log.Operator Log.Origin Admins.Keys[] Witnesses.Keys[].Key Witnesses.Keys[].Operator
			Coordinators[].Key Coordinators[].NATS Signers[].Key Signers[].NATS Publishers[].Key Publishers[].NATS
			Rebuilders[].Key Rebuilders[].NATS Rebuilders[].Operator Archives[].Format Archives[].Name Archives[].Release Archives[].Snapshots
			Archives[].Buildinfo Monitors Monitors[].Name Monitors[].NATS
			Approvers[] Suites[].Approvals[].Kind Suites[].Tags[].Source Suites[].Tags[].Keys[]
			Suites[].Mode Suites[].Name Suites[].Certificates[].Fingerprint Suites[].Certificates[].Index Suites[].Certificates[].Use
			Suites[].Indexes[].Architecture Suites[].Indexes[].Format Suites[].Indexes[].Name Suites[].Indexes[].PublishedAs`,
	} {
		for path := range strings.FieldsSeq(paths) {
			all[path] = direction
		}
	}
	return all
}

func TestEveryMemberThatChangesIsShownAndJudged(t *testing.T) {
	t.Parallel()
	if same := Compare(filled(t), filled(t)); len(same) != 0 {
		t.Errorf("equal policies differ: %v", same)
	}
	known := directions()
	eachMember(reflect.ValueOf(filled(t)).Elem(), "", func(path string, _ reflect.Value) {
		before := filled(t)
		after, value := changed(t, path)
		if path == "Rebuilders[].ValidUntil" { // no renewal: the key was to end first
			before.Expires, after.Expires = 100, 100
		}
		up, down := Compare(before, after), Compare(after, before)
		// Whatever is new must be seen: all that a new item has, too.
		if value.Kind() == reflect.Slice {
			value = value.Index(1)
		}
		eachMember(value, path, func(path string, v reflect.Value) {
			want := strings.Trim(fmt.Sprint(v), "[]")
			if key, ok := v.Interface().(attest.VerifierKey); ok {
				want = KeyChecksum(key.String())
			}
			if shown := strings.Join(lines(up), "\n"); !strings.Contains(shown, want) && !strings.HasPrefix(want, "{") {
				t.Errorf("%s: %s is not in:\n%s", path, want, shown)
			}
		})
		if len(down) == 0 {
			t.Errorf("%s: the way back is not shown", path)
		}
		want, ok := known[path]
		if got := [2]bool{loosens(up), loosens(down)}; !ok || got != want {
			t.Errorf("%s loosens up and down: %v; want %v (in the test's table: %v)", path, got, want, ok)
		}
		delete(known, path)
	})
	if len(known) > 0 {
		t.Errorf("no such members: %v", known)
	}
}

func TestChangesAreJudgedByWhatTheyPermit(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		before, after func(p *policy.Policy)
		want          []string
	}{
		"a looser rule comes first": {
			func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexAll },
			func(p *policy.Policy) { p.Serial, p.Suites[0].Indexes[0].Rule = 8, attest.IndexReport },
			[]string{"! suite word1, index word1: rule changes from all to report", "serial changes from 7 to 8"},
		},
		"no recipes are all recipes": {
			nil, func(p *policy.Policy) { p.Suites[0].Recipes = nil },
			[]string{"! suite word1: recipes changes from " + attest.Digest{1}.String() + " to any"},
		},
		"the first recipe": {
			func(p *policy.Policy) { p.Suites[0].Recipes = nil }, nil,
			[]string{"suite word1: recipes changes from any to " + attest.Digest{1}.String()},
		},
		"a longer default": {
			nil, func(p *policy.Policy) { p.Suites[0].MaxCheckpointAge = 0 },
			[]string{"! suite word1: max_checkpoint_age changes from 7s to the default of 1h"},
		},
		"no validity": {
			nil, func(p *policy.Policy) { p.Suites[0].Indexes[0].Validity = 0 },
			[]string{"! suite word1, index word1: validity changes from 7s to none"},
		},
		"the first validity and name": {
			func(p *policy.Policy) { p.Suites[0].Indexes[0].Validity, p.Suites[0].Indexes[0].PublishedAs = 0, "" }, nil,
			[]string{"suite word1, index word1: published_as changes from none to word1", "suite word1, index word1: validity changes from none to 7s"},
		},
		"no witnesses": {
			nil, func(p *policy.Policy) { p.Witnesses = policy.Witnesses{} },
			[]string{"! witnesses: quorum changes from 7 to 0", "witnesses: key holder is removed"},
		},
		"fewer sources": {
			func(p *policy.Policy) { p.Publishers[0].Sources = []string{"lib*"} },
			func(p *policy.Policy) { p.Publishers[0].Sources = []string{"libc*", "libz"} },
			[]string{"publisher holder: sources gains libc*, libz", "publisher holder: sources loses lib*"},
		},
		"more sources": {
			nil, func(p *policy.Policy) { p.Publishers[0].Sources = []string{"word1*"} },
			[]string{"! publisher holder: sources gains word1*", "publisher holder: sources loses word1"},
		},
		"a renewal": {
			nil, func(p *policy.Policy) { p.Expires, p.Rebuilders[0].ValidUntil = 9, 9 },
			[]string{
				"expires changes from 1970-01-01T00:00:07Z to 1970-01-01T00:00:09Z",
				"rebuilder holder: valid_until changes from 1970-01-01T00:00:07Z to 1970-01-01T00:00:09Z",
			},
		},
		"another order": {
			func(p *policy.Policy) { p.Archives[0].URLs = []string{"a", "b"} },
			func(p *policy.Policy) { p.Archives[0].URLs = []string{"b", "a"} },
			[]string{"archive word1: urls now has the order b, a"},
		},
		"an earlier format": {
			func(p *policy.Policy) {
				*p = policy.Policy{LinkKey: p.LinkKey, Signers: p.Signers, Rebuilders: p.Rebuilders, Suites: []policy.Suite{{Name: "word1", Indexes: p.Suites[0].Indexes}}}
			},
			func(p *policy.Policy) {
				*p = policy.Policy{LinkKey: p.LinkKey, Signers: p.Signers, Rebuilders: p.Rebuilders, Suites: []policy.Suite{{Name: "word1"}}}
			},
			[]string{"suite word1: index word1 is removed", "format changes from 3 to 2, which all programs must support"},
		},
	} {
		before, after := filled(t), filled(t)
		if test.before != nil {
			test.before(before)
		}
		if test.after != nil {
			test.after(after)
		}
		if diff := cmp.Diff(test.want, lines(Compare(before, after))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestTagKeysAreShownByFingerprintAndUserID(t *testing.T) {
	t.Parallel()
	ann := evidencetest.Certify(t, "ann")
	with := func(rules ...policy.TagRule) *policy.Policy {
		p := filled(t)
		p.Suites[0].Tags = rules
		return p
	}
	closed := func(p *policy.Policy) *policy.Policy {
		p.Suites[0].SignedTagsOnly = true
		return p
	}
	all, hello := evidencetest.TagRule("*", "bob"), policy.TagRule{Source: "hello", Keys: []policy.TagKey{{OpenPGP: ann.Binary()}}}
	const trustPacket = "\xb0\x02\x00\x00" // other bytes, the same key
	renewed := policy.TagRule{Source: "hello", Keys: []policy.TagKey{{OpenPGP: []byte(string(ann.Binary()) + trustPacket)}}}
	for name, c := range map[string]struct {
		before, after *policy.Policy
		first         string
	}{
		"the first rule":  {with(), with(hello), "suite word1: tag rule hello is new"},
		"a new source":    {closed(with()), closed(with(hello)), "! suite word1: tag rule hello is new"},
		"a narrower rule": {with(all), with(all, hello), "! suite word1: tag rule hello is new"},
		"a renewed key":   {with(hello), with(renewed), "! suite word1, tag rule hello: key " + ann.Fingerprint() + " changes from"},
	} {
		shown := strings.Join(lines(Compare(c.before, c.after)), "\n")
		if !strings.HasPrefix(shown, c.first) || !strings.Contains(shown, ann.Fingerprint()+` ("ann <ann@example.org>")`) {
			t.Errorf("%s:\n%s", name, shown)
		}
	}
}

func TestAMemberWithoutARuleIsShownAsLoosening(t *testing.T) {
	t.Parallel()
	type gate struct{ Open bool }
	type later struct {
		MaxSize *int           `json:"maxSize"`
		Weights map[string]int `json:"weights"`
		Words   []string       `json:"words"`
		Gates   []gate         `json:"gates"`
		Same    *int           `json:"same"`
	}
	var c comparison
	c.compareMembers("",
		reflect.ValueOf(later{new(2), map[string]int{"a": 1}, []string{"a", "b"}, []gate{{true}, {true}}, new(1)}),
		reflect.ValueOf(later{new(1), map[string]int{"a": 2}, []string{"a"}, []gate{{false}}, new(1)}))
	want := []string{
		"! max_size changes from 2 to 1", `! weights changes from {"a":1} to {"a":2}`, "! words loses b",
		"! gate 1: open changes from true to false", "! gate 2 is removed",
	}
	if diff := cmp.Diff(want, lines(c.changes)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestEveryAdminSeesTheChecksumThatJoinPrinted(t *testing.T) {
	t.Parallel()
	key := func(role, name string) attest.VerifierKey { return evidencetest.Ed25519Key(t, role, name).VerifierKey }
	for name, r := range map[string]JoinRequest{
		"a rebuilder":             {Key: key("rebuilder", "gamma")},
		"an admin too":            {Key: key("rebuilder", "gamma"), Admin: new(key("admin", "gamma"))},
		"new keys":                {Key: key("rebuilder", "holder")},
		"new keys, same as admin": {Key: key("rebuilder", "holder"), Admin: &filled(t).Admins.Keys[0]},
	} {
		r.Architectures, r.NATS, r.Operator = []string{"amd64"}, "U", "gamma"
		after := filled(t)
		after.Rebuilders[0] = policy.Rebuilder{Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator}
		if r.Admin != nil {
			after.Admins.Keys[0] = *r.Admin
		}
		want, err := r.Checksum()
		if shown := strings.Join(lines(Compare(filled(t), after)), "\n"); err != nil || !strings.Contains(shown, want) {
			t.Errorf("%s: checksum %s, %v is not in:\n%s", name, want, err, shown)
		}
	}
}

// policy edit goes through YAML. A member that YAML lacks would be dropped from the next policy.
func TestEveryMemberIsInYAML(t *testing.T) {
	t.Parallel()
	before, err := filled(t).YAML()
	if err != nil {
		t.Fatal(err)
	}
	eachMember(reflect.ValueOf(filled(t)).Elem(), "", func(path string, _ reflect.Value) {
		p, _ := changed(t, path)
		if after, err := p.YAML(); err != nil || slices.Equal(before, after) {
			t.Errorf("%s does not change the YAML: %v", path, err)
		}
	})
}

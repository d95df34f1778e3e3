package policydiff

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// kind tells how an [edit] changes a member of the policy.
type kind int

const (
	replaced  kind = iota // the member, or an item of its list, gets another value
	added                 // its list gains items
	removed               // its list loses items
	reordered             // the items that stay in its list change places
)

// edit is one change of one member (field) between two policies. Before the admins sign the
// later policy, they are shown its edits, and those that loosen the rules come first.
type edit struct {
	member         member
	kind           kind
	before, after  reflect.Value // the member's values; for a list, the whole list
	earlier, later *policy.Policy
}

func (e edit) withKind(k kind) edit {
	e.kind = k
	return e
}

func (e edit) fromTo() string {
	return fmt.Sprintf("%s changes from %s to %s", e.member.name(), e.member.show(e.before), e.member.show(e.after))
}

// isRoutine reports whether the edit merely links the later policy to the earlier one or
// renews it. Summaries omit such edits.
func (e edit) isRoutine(now attest.Time) bool {
	switch e.member.id {
	case "Policy.Serial", "Policy.Expires":
		return true
	// A different digest means that there are policies in between, which the reader does
	// not see.
	case "Policy.Previous":
		encoded, err := e.earlier.Encode()
		return err == nil && e.later.Previous == attest.SHA256(encoded)
	case "Policy.Issued":
		return e.earlier.Issued <= e.later.Issued && e.later.Issued <= now
	case "Rebuilder.ValidUntil":
		// The key lasted as long as the earlier policy, and now expires with the later one.
		return attest.Time(e.before.Int()) >= e.earlier.Expires && attest.Time(e.after.Int()) == e.later.Expires
	}
	return false
}

// loosens reports whether the edit counts as permitting more than before. A member without
// a case here always does. That covers replaced keys, changed operators or origins, and
// members that a later format adds.
func (e edit) loosens() bool {
	switch e.member.id {
	case "Policy.Serial", "Policy.Previous", "Policy.Issued", "Policy.Expires", // they change with every policy
		"Policy.SLSAProperties", "Suite.KeepPackages", "Witness.URL", "Policy.CheckpointInterval":
		return false
	// Lowering one of these values loosens.
	case "Admins.Threshold", "Witnesses.Quorum", "Suite.Threshold", "Suite.Settle", "Rebuilder.ValidFrom":
		return e.after.Int() < e.before.Int()
	// zero means the admins' threshold
	case "ApprovalRule.Threshold":
		return cmp.Or(int(e.after.Int()), e.later.Admins.Threshold) < cmp.Or(int(e.before.Int()), e.earlier.Admins.Threshold)
	case "ApprovalRule.Approvers": // without a list all admins approve
		return e.kind == added || e.after.Len() == 0
	// Raising one of these values loosens.
	case "Publisher.Quota", "Suite.Deadline", "Suite.MaxDissent", "Suite.Retries", "Stolen.Since":
		return e.after.Int() > e.before.Int()
	// Extending a key loosens only if it would have expired before the earlier policy.
	// Otherwise the extension is a routine renewal.
	case "Rebuilder.ValidUntil":
		return e.after.Int() > e.before.Int() && attest.Time(e.before.Int()) < e.earlier.Expires
	case "Suite.MaxCheckpointAge":
		before := policy.Suite{MaxCheckpointAge: policy.Seconds(e.before.Int())}
		after := policy.Suite{MaxCheckpointAge: policy.Seconds(e.after.Int())}
		return after.CheckpointAge() > before.CheckpointAge()
	case "Index.Validity": // without it an index need not expire
		return !e.before.IsZero() && (e.after.IsZero() || e.after.Int() > e.before.Int())
	case "Suite.MinIsolation":
		return !attest.Isolation(e.after.String()).AtLeast(attest.Isolation(e.before.String()))
	case "Index.Rule":
		rules := attest.IndexRules()
		// The rules are ordered from the weakest to the strictest.
		return slices.Index(rules, attest.IndexRule(e.after.String())) < slices.Index(rules, attest.IndexRule(e.before.String()))
	case "Policy.Insecure", "Policy.LinkKey", "Certificate.Shared", "Archive.Snapshots", "Archive.Buildinfo", "Suite.RPMHeaders", "Index.KeepExempted", "Index.ExemptNames":
		// Setting one of these members permits something.
		return !e.after.IsZero()
	case "Log.Operator", "Index.PublishedAs", "Index.Architecture", "Index.Relations", "Suite.SignedTagsOnly", "Suite.SettleFromQuorum", "Suite.ConfirmedBuilds":
		// Once set, these members restrict something, so changing or clearing them loosens.
		return !e.before.IsZero()
	case "Policy.Approvers", "Policy.Archives", "Policy.Coordinators", "Policy.Publishers", "Policy.Rebuilders", "Policy.Signers", "Policy.Suites",
		"Admins.Keys", "Publisher.Suites", "Rebuilder.Architectures",
		"Archive.BuiltIn", "Archive.Components", "Archive.Keys", "Archive.SnapshotKeys", "Archive.URLs", "Archive.With",
		"Suite.Approvals", "Suite.Archives", "Suite.Backends", "Suite.Certificates", "Suite.Images", "Suite.Indexes", "Suite.Kinds", "Suite.Rebuilders", "TagRule.Keys",
		"Suite.SecureBoot", "Index.Also", "Index.Publishers", "Index.Unchecked":
		// Each item of these lists permits something.
		return e.kind == added || e.kind == replaced
	// A new monitor gets access to the bus, and the alarms of a removed monitor are no
	// longer shown.
	case "Policy.Monitors":
		return e.kind != reordered
	case "Policy.Stolen":
		return e.kind == removed
	case "Witnesses.Keys": // The first witnesses add a condition; later witnesses add a way to meet it.
		return e.kind == added && e.before.Len() > 0
	// An empty list allows all recipes. So the first entries restrict, while further entries
	// loosen, and so does emptying the list.
	case "Suite.Recipes":
		return e.kind == added && e.before.Len() > 0 || e.after.Len() == 0
	case "Suite.Tags":
		return e.kind == removed || e.kind == added && e.tagRuleLoosens()
	// A new pattern loosens only if no earlier pattern already covers it.
	case "Publisher.Sources":
		return e.kind == added && slices.ContainsFunc(names(e.after), func(s string) bool { return !isCovered(s, names(e.before)) })
	}
	return true
}

// tagRuleLoosens reports whether added tag rules may permit something, instead of only
// adding a condition. A tag rule names the keys that must sign a source's Git tags. In a
// suite with SignedTagsOnly, a new rule can admit a new source. Elsewhere, it loosens if it
// overrides a broader rule for some of its sources.
func (e edit) tagRuleLoosens() bool {
	// An edit does not know its suite, so find the suite by its tag rules.
	requiredSignedTags := slices.ContainsFunc(e.earlier.Suites, func(s policy.Suite) bool {
		return s.SignedTagsOnly && reflect.DeepEqual(s.Tags, e.before.Interface())
	})
	before := normalizeNames(names(e.before))
	return requiredSignedTags || slices.ContainsFunc(without(normalizeNames(names(e.after)), before), func(s string) bool { return isCovered(s, before) })
}

// isCovered reports whether one of the patterns in by matches every source name that
// pattern matches. A pattern is a name, or a prefix followed by *.
func isCovered(pattern string, by []string) bool {
	return slices.ContainsFunc(by, func(candidate string) bool {
		prefix, hasWildcard := strings.CutSuffix(candidate, "*")
		return candidate == pattern || hasWildcard && strings.HasPrefix(pattern, prefix)
	})
}

// normalizeNames normalizes patterns in place and returns them.
func normalizeNames(patterns []string) []string {
	for i, pattern := range patterns {
		patterns[i] = policy.NormalName(pattern)
	}
	return patterns
}

// Package health says what is wrong with an installation or ends soon, and what to do about it.
//
// The rules for the ends of policies and certificates, and for disk space, are only here. Each
// process applies them to what it knows, and gets a list of [Finding]. The same findings are in
// /readyz, in the metrics, on the dashboard, in the warnings of commands and in reprosign doctor.
//
// Findings only inform. No decision and no signature depends on them.
package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Level says how bad a finding is.
type Level string

// The levels, from the best to the worst.
const (
	OK      Level = "ok"
	Note    Level = "note"    // a weakness that somebody chose
	Warning Level = "warning" // all works now, but will not without somebody's action
	Problem Level = "problem" // a part does not work
	Stopped Level = "stopped" // nothing can be signed
)

var levels = []Level{OK, Note, Warning, Problem, Stopped}

// Compare returns a positive number if l is worse than other, and a negative one if it is better.
func (l Level) Compare(other Level) int { return slices.Index(levels, l) - slices.Index(levels, other) }

// AtLeast reports whether l is as bad as other, or worse.
func (l Level) AtLeast(other Level) bool {
	return l.Compare(other) >= 0
}

// Topic says what a finding is about.
type Topic string

// The topics.
const (
	Process             Topic = "process"
	Policy              Topic = "policy"
	Certificate         Topic = "certificate"
	RebuilderKey        Topic = "rebuilder-key"
	Exemption           Topic = "exemption"
	Index               Topic = "index"
	RPM                 Topic = "rpm"
	OwnKey              Topic = "key"
	BusCertificate      Topic = "bus-certificate"
	DatabaseCertificate Topic = "database-certificate"
	Database            Topic = "database"
	Coordinator         Topic = "coordinator"
	Monitor             Topic = "monitor"
	Alarm               Topic = "alarm"
	Log                 Topic = "log"
	Witness             Topic = "witness"
	Bus                 Topic = "bus"
	Disk                Topic = "disk"
	Signer              Topic = "signer"
	Device              Topic = "device"
	Rebuilders          Topic = "rebuilders"
	Agent               Topic = "agent"
	Releases            Topic = "releases"
	Backup              Topic = "backup"
	Security            Topic = "security"
)

// topics are in the order of [Merge].
var topics = []Topic{
	Process, Coordinator, Log, Witness, Monitor, Alarm, Policy, Certificate, RebuilderKey, Exemption, Index, RPM, OwnKey, BusCertificate, DatabaseCertificate,
	Signer, Device, Bus, Database, Disk, Rebuilders, Agent, Releases, Backup, Security,
}

// Finding is the result of one check. It contains no secret.
type Finding struct {
	Level Level `json:"level"`
	Topic Topic `json:"topic"`
	// Name tells findings of one topic apart, such as the fingerprint of a certificate.
	Name string `json:"name,omitzero"`
	// Text says what was found and Advice what to do. Both may be shown to everybody.
	Text   string `json:"text"`
	Advice string `json:"advice,omitzero"`
	// Detail may name paths and addresses, and is only for the machine's operator.
	Detail string `json:"detail,omitzero"`
	// Role and Party say whom the finding is about: a name in the policy, or a host. What only
	// follows from another's fault has no party. Like Detail, they do not leave the machine.
	Role  Role   `json:"role,omitzero"`
	Party string `json:"party,omitzero"`
	// Ends is when the thing expires, if it does.
	Ends attest.Time `json:"ends,omitzero"`
}

// Summary returns the text with its detail.
func (f Finding) Summary() string {
	if f.Detail == "" {
		return f.Text
	}
	return f.Text + " (" + f.Detail + ")"
}

// ForEverybody reports whether publishers and the dashboard's visitors are told of the finding:
// it stops all signing, or is about the end or the loss of a policy or a key.
func (f Finding) ForEverybody() bool {
	switch f.Topic {
	case Process: // passes, or shows as an unavailable server
		return false
	case Policy, Certificate, RebuilderKey, BusCertificate:
		return f.Level.AtLeast(Warning)
	default:
		return f.Level == Stopped
	}
}

// ForDashboard reports whether the dashboard shows the finding. Visitors also learn what is wrong with
// a repository index, and which machines are suspected. Commands do not warn of either, because they
// may be about to replace the index or the refused release.
func (f Finding) ForDashboard() bool {
	return f.ForEverybody() || f.Topic == Index && f.Level.AtLeast(Warning) || len(f.SuspectReleases()) > 0
}

const suspectPrefix = "suspect/"

// SuspectName returns the name of the finding that a machine built something else for some releases.
// The name carries their ids, so that the dashboard need not read them from the text.
func SuspectName(releases []attest.Digest) string {
	var ids []string
	for _, release := range releases {
		ids = append(ids, release.String())
	}
	return suspectPrefix + strings.Join(ids, "/")
}

// SuspectReleases returns the releases that were passed to [SuspectName]. Other findings have none.
func (f Finding) SuspectReleases() []attest.Digest {
	ids, ok := strings.CutPrefix(f.Name, suspectPrefix)
	if !ok || f.Topic != Releases {
		return nil
	}
	var releases []attest.Digest
	for id := range strings.SplitSeq(ids, "/") {
		release, err := attest.ParseDigest(id)
		if err != nil {
			return nil
		}
		releases = append(releases, release)
	}
	return releases
}

// WithoutDetails returns a copy of findings that may leave the machine.
func WithoutDetails(findings []Finding) []Finding {
	public := slices.Clone(findings)
	for i := range public {
		public[i].Detail = ""
		public[i].Role = ""
		public[i].Party = ""
	}
	return public
}

// Merge joins lists into a new one, sorted by topic and name. Of findings with the same topic and
// name it keeps the worst, and of equally bad ones the first.
func Merge(lists ...[]Finding) []Finding {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(
			cmp.Compare(slices.Index(topics, a.Topic), slices.Index(topics, b.Topic)),
			cmp.Compare(a.Name, b.Name),
			b.Level.Compare(a.Level),
		)
	})
	return slices.CompactFunc(all, func(a, b Finding) bool { return a.Topic == b.Topic && a.Name == b.Name })
}

// Worst returns the worst level of the findings, [OK] if there are none.
func Worst(findings []Finding) Level {
	worst := OK
	for _, f := range findings {
		if f.Level.AtLeast(worst) {
			worst = f.Level
		}
	}
	return worst
}

// Consequence says what follows from the findings that are [Stopped]. A certificate stops only what its own
// key signs: a suite may still sign its files while the key of its index is faulty.
func Consequence(findings ...Finding) string {
	if slices.ContainsFunc(findings, func(f Finding) bool { return f.Level == Stopped && f.Topic != Certificate }) {
		return "nothing can be signed"
	}
	return "no suite has all the keys that it needs"
}

// OfOwnKey reports a process whose key the newest policy does not name, so that nobody accepts what
// it signs. lookup is a method of that policy, such as SignerKey.
func OfOwnKey(role string, own attest.VerifierKey, lookup func(name string) (attest.VerifierKey, error)) []Finding {
	if named, err := lookup(own.Name()); err == nil && named.Fingerprint() == own.Fingerprint() {
		return nil
	}
	return []Finding{{
		Level: Stopped, Topic: OwnKey, Name: role, Role: Role(role), Party: own.Name(),
		Text:   "the " + role + " has a key that the newest policy does not name",
		Advice: "restart it with the key that the policy names, or have an admin add its key with `reprosign policy edit`",
	}}
}

// Forked is the finding that the database does not continue the log that somebody else has seen.
// why says who.
func Forked(why string) Finding {
	return Finding{
		Level: Stopped, Topic: Log, Text: "log forked: " + why,
		Advice: "put the newest copy of the database back; if it is lost, stop all coordinators and run `reprosign restore --in-place` on one of them (docs/operate/backup.md)",
	}
}

// Uncounted is the finding about a device without a count of signatures.
var Uncounted = Finding{
	Level: Note, Topic: Device, Name: "count",
	Text:   "the signing device does not count signatures for at least one key, so no monitor can detect a signature that this key makes outside the signer",
	Advice: "limit who can use the device, and let a monitor check the published indexes (docs/operate/witnesses-and-monitors.md)",
}

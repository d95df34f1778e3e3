// Package health describes what is wrong with an installation or expires soon, and what to
// do about it.
//
// It holds the checks that several processes share, such as those for expiry and for disk
// space. Each process applies them to its own state, and gets a list of [Finding]. Findings
// appear in /readyz, in the metrics, on the dashboard, in the warnings of commands and in
// reprosign doctor.
//
// Findings are only informational. No decision and no signature depends on them.
package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Level is the severity of a finding.
type Level string

// The levels, from the best to the worst.
const (
	OK      Level = "ok"
	Note    Level = "note"    // a weakness that was chosen deliberately
	Warning Level = "warning" // everything works now, but action is needed to keep it so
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

// Topic is the subject area of a finding.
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

// topics lists all topics in the order in which [Merge] sorts them.
var topics = []Topic{
	Process, Coordinator, Log, Witness, Monitor, Alarm, Policy, Certificate, RebuilderKey, Exemption, Index, RPM, OwnKey, BusCertificate, DatabaseCertificate,
	Signer, Device, Bus, Database, Disk, Rebuilders, Agent, Releases, Backup, Security,
}

// Finding is the result of one check. It contains no secret.
type Finding struct {
	Level Level `json:"level"`
	Topic Topic `json:"topic"`
	// Name distinguishes findings of the same topic. An example is the fingerprint of a
	// certificate.
	Name string `json:"name,omitzero"`
	// Text describes what was found, and Advice what to do about it. Both may be shown
	// publicly.
	Text   string `json:"text"`
	Advice string `json:"advice,omitzero"`
	// Detail may name paths and addresses, and is only for the machine's operator.
	Detail string `json:"detail,omitzero"`
	// Role and Party identify the party at fault, if it is known. Party is a name in the
	// policy or a host, and is empty if the finding is merely a consequence of another
	// party's fault. Like Detail, both are private, and [WithoutDetails] removes them.
	Role  Role   `json:"role,omitzero"`
	Party string `json:"party,omitzero"`
	// Ends is the expiry time, if the finding is about something that expires.
	Ends attest.Time `json:"ends,omitzero"`
}

// Summary returns the text with its detail.
func (f Finding) Summary() string {
	if f.Detail == "" {
		return f.Text
	}
	return f.Text + " (" + f.Detail + ")"
}

// ForEverybody reports whether f is shown to publishers and to the dashboard's visitors.
// That is the case for a warning or worse about the policy, a certificate, a rebuilder's
// key or the bus's certificate, and for any [Stopped] finding whose topic is not [Process].
func (f Finding) ForEverybody() bool {
	switch f.Topic {
	case Process: // temporary, or visible anyway as an unavailable server
		return false
	case Policy, Certificate, RebuilderKey, BusCertificate:
		return f.Level.AtLeast(Warning)
	default:
		return f.Level == Stopped
	}
}

// ForDashboard reports whether the dashboard shows f. Besides the findings of
// [Finding.ForEverybody], it shows faults of repository indexes, and machines that are
// suspected because they built different files (see [SuspectName]). A publisher's command
// does not warn about these, because it may be about to replace the index or the refused
// release.
func (f Finding) ForDashboard() bool {
	return f.ForEverybody() || f.Topic == Index && f.Level.AtLeast(Warning) || len(f.SuspectReleases()) > 0
}

const suspectPrefix = "suspect/"

// SuspectName returns the Name for the finding that a machine built different files for
// releases. The name contains the release IDs, so that the dashboard need not parse them
// from the text.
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

// Merge combines lists into a new list, sorted by topic and name. Among findings with the
// same topic and name, it keeps the worst, or the first if they are equally bad.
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

// Consequence returns a phrase that describes the effect of the [Stopped] findings, of
// which there should be at least one. The phrase is weaker if all of them are about
// certificates, because a certificate stops only the signatures of its own key: a suite may
// still sign its files while the key of its index is faulty.
func Consequence(findings ...Finding) string {
	if slices.ContainsFunc(findings, func(f Finding) bool { return f.Level == Stopped && f.Topic != Certificate }) {
		return "nothing can be signed"
	}
	return "no suite has all the keys that it needs"
}

// OfOwnKey returns a finding if the newest policy does not list own, the key of this
// process, so that nobody accepts its signatures. Otherwise it returns nil. lookup is a
// method of that policy, such as SignerKey.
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

// Forked returns the finding that the log in the database is inconsistent with the log that
// another party has seen. why describes that party's evidence.
func Forked(why string) Finding {
	return Finding{
		Level: Stopped, Topic: Log, Text: "log forked: " + why,
		Advice: "put the newest copy of the database back; if it is lost, stop all coordinators and run `reprosign restore --in-place` on one of them (docs/operate/backup.md)",
	}
}

// Uncounted is the finding that the signing device does not count its signatures.
var Uncounted = Finding{
	Level: Note, Topic: Device, Name: "count",
	Text:   "the signing device does not count signatures for at least one key, so no monitor can detect a signature that this key makes outside the signer",
	Advice: "limit who can use the device, and let a monitor check the published indexes (docs/operate/witnesses-and-monitors.md)",
}

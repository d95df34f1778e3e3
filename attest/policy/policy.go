// Package policy holds the rules that admins sign, and decides whether a release
// satisfies them. docs/spec/policy.md specifies both.
//
// A [Policy] says who may request, rebuild, decide and log, and how many operators must
// agree before a release is signed. Admins write it as YAML and sign its canonical JSON:
// call [ParseYAML], then [Policy.Seal].
//
// To use a policy, call [Pin] with one that you trust. The resulting [Chain] accepts a
// newer policy only if the admins of both the old and the new one signed it. A [Version]
// of the chain has the keys that verify statements, such as [Policy.RebuilderKey].
//
// [Evaluate] judges a release from its verified statements. [Follows] checks a decision
// against them. Coordinator, signer and offline verifiers call the same functions, so they
// come to the same result. [Policy.Approve] does the same for what is signed by approval.
package policy

import (
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Policy is one version of the rules. Admins type it as YAML; what is signed
// is its canonical JSON.
type Policy struct {
	Admins    Admins               `json:"admins"`
	Approvers []attest.VerifierKey `json:"approvers,omitzero"` // no admins; Ed25519; see [ApprovalRule]
	Archives  []Archive            `json:"archives,omitzero"`  // from which build environments are made
	// CheckpointInterval is the least time between two checkpoints that witnesses are asked to cosign.
	CheckpointInterval Seconds            `json:"checkpointInterval,omitzero"`
	Coordinators       []Party            `json:"coordinators"` // opening keys, ECDSA P-256
	Expires            attest.Time        `json:"expires"`      // at most a year after Issued; afterwards nothing is signed
	Insecure           bool               `json:"insecure,omitzero"`
	Issued             attest.Time        `json:"issued"`
	LinkKey            attest.VerifierKey `json:"linkKey,omitzero"` // Ed25519; signers attest files with it for rebuilderd's clients
	Log                Log                `json:"log"`
	Monitors           []Monitor          `json:"monitors,omitzero"`
	Previous           attest.Digest      `json:"previous,omitzero"` // digest of the policy before; zero for the first
	Publishers         []Publisher        `json:"publishers"`
	Rebuilders         []Rebuilder        `json:"rebuilders"`
	Serial             uint64             `json:"serial"`  // counts from 1
	Signers            []Party            `json:"signers"` // statement keys, ECDSA P-256
	// SLSAProperties has decisions name verified properties of SLSA 1.2 where they apply.
	SLSAProperties bool      `json:"slsaProperties,omitzero"`
	Stolen         []Stolen  `json:"stolen,omitzero"` // keys of earlier policies
	Suites         []Suite   `json:"suites"`
	Witnesses      Witnesses `json:"witnesses,omitzero"` // absent: the log is unwitnessed
}

// Admins are those who sign policies, and how many of them must.
type Admins struct {
	Keys      []attest.VerifierKey `json:"keys"`
	Threshold int                  `json:"threshold"`
}

// Log is the evidence log: its origin, a bare host name, its checkpoint key
// (Ed25519), whose name is the origin, and who runs it.
type Log struct {
	Key      attest.VerifierKey `json:"key"`
	Operator string             `json:"operator,omitzero"` // required where there are witnesses
	Origin   string             `json:"origin"`
}

// Party is a coordinator or a signer: a verifier key, whose name is the
// party's, and the public nkey it connects to NATS with.
type Party struct {
	Key  attest.VerifierKey `json:"key"`
	NATS string             `json:"nats"`
}

// Publisher may request releases of some source names in some suites.
type Publisher struct {
	Key     attest.VerifierKey `json:"key"`
	NATS    string             `json:"nats"`
	Quota   int                `json:"quota"`   // releases open at one time
	Sources []string           `json:"sources"` // patterns: exact, or a prefix followed by *
	Suites  []string           `json:"suites"`
}

// Rebuilder is an independent operator's key. Several rebuilders may belong to
// one operator; they have one vote together.
type Rebuilder struct {
	Architectures []string           `json:"architectures"`
	Key           attest.VerifierKey `json:"key"`
	NATS          string             `json:"nats"`
	Operator      string             `json:"operator"`
	ValidFrom     attest.Time        `json:"validFrom"`
	ValidUntil    attest.Time        `json:"validUntil"`
}

// Mode is what happens with the decisions of a suite.
type Mode string

// ModeEnforce signs decided releases and nothing else.
const ModeEnforce Mode = "enforce"

// Use is what a certificate's signatures are over. A certificate serves one
// suite and one use, and one index if that is its use, unless it is shared.
type Use string

// The uses of certificates.
const (
	UseArtifacts Use = "artifacts" // they sign built files
	UseIndex     Use = "index"     // they sign one repository index
	UseApproved  Use = "approved"  // they sign approved files and Git tags, and nothing else even if shared
)

// Suite is one repository line with its own rules. Durations are in seconds.
type Suite struct {
	Approvals        []ApprovalRule   `json:"approvals,omitzero"` // what is signed without a rebuild, and who approves it
	Archives         []string         `json:"archives,omitzero"`  // names of those that its packages may be built with
	Backends         []string         `json:"backends"`
	Certificates     []Certificate    `json:"certificates"`
	ConfirmedBuilds  bool             `json:"confirmedBuilds,omitzero"` // every signed file must be in the publisher's claim
	Deadline         Seconds          `json:"deadline"`
	Images           []string         `json:"images,omitzero"`           // container images that the back-end git may build in, as NAME@sha256:DIGEST
	Indexes          []Index          `json:"indexes,omitzero"`          // repository indexes that are signed too
	KeepPackages     Seconds          `json:"keepPackages,omitzero"`     // how long agents keep the packages of build environments after the last use
	Kinds            []string         `json:"kinds"`                     // artifact kinds allowed
	MaxCheckpointAge Seconds          `json:"maxCheckpointAge,omitzero"` // of what the signer has seen of the log; see [Suite.CheckpointAge]
	MaxDissent       int              `json:"maxDissent"`
	MinIsolation     attest.Isolation `json:"minIsolation"`
	Mode             Mode             `json:"mode"`
	Name             string           `json:"name"`
	Rebuilders       []string         `json:"rebuilders"`
	Recipes          []attest.Digest  `json:"recipes,omitzero"`    // if set, only these (SHA-256 of the executable of a command recipe)
	Retries          int              `json:"retries"`             // further attempts after the first
	RPMHeaders       bool             `json:"rpmHeaders,omitzero"` // the certificates for artifacts also make the signature that goes into an rpm package
	SecureBoot       []string         `json:"secureBoot,omitzero"` // X.509 certificates that sign EFI programs; see [attest.CheckX509Fingerprint]
	Settle           Seconds          `json:"settle"`
	SettleFromQuorum bool             `json:"settleFromQuorum,omitzero"` // Settle counts from the vote that completes the quorum, not from the opening
	SignedTagsOnly   bool             `json:"signedTagsOnly,omitzero"`   // a source without a tag rule is not released, with any back-end
	Tags             []TagRule        `json:"tags,omitzero"`             // whose signature the Git tags of a source need; see [Suite.TagRule]
	Threshold        int              `json:"threshold"`                 // n: operators that must agree
}

// Certificate names an OpenPGP certificate by the fingerprint of its signing key.
type Certificate struct {
	Fingerprint string `json:"fingerprint"`
	Index       string `json:"index,omitzero"` // name of the index that it signs, for [UseIndex]
	// Shared says that the certificate has other uses too, because users trust it for
	// them already. Every entry with the fingerprint must say so. Clients then take any
	// of its indexes for any other, and cannot tell by the key a file from an index.
	Shared bool `json:"shared,omitzero"`
	Use    Use  `json:"use"`
}

// Seconds is a duration in whole seconds.
type Seconds int64

// Duration returns s as a time.Duration.
func (s Seconds) Duration() time.Duration { return time.Duration(s) * time.Second }

// String returns the duration in its shortest form: 90s, 30m, 24h.
func (s Seconds) String() string {
	text := s.Duration().String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(text, zero) {
			text = text[:len(text)-len(zero)+1]
		}
	}
	return text
}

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
	"errors"
	"fmt"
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

// Parse decodes and validates the payload of a signed policy, which must be canonical JSON.
// It verifies no signature.
func Parse(payload []byte) (Policy, error) {
	// The format is checked first, because a policy of a later format may break any other rule.
	h, err := ReadHead(payload)
	if err == nil && h.Format > KnownFormat() {
		return Policy{}, fmt.Errorf("parsing policy: %w", malformed("policy %d %s", h.Serial, whyUnreadable(payload, h, nil)))
	}
	var s signedPolicy
	if err := attest.UnmarshalStrict(payload, MaxPolicy, &s); err != nil {
		return Policy{}, fmt.Errorf("parsing policy: %w", err)
	}
	// The stated format must be the one that Encode would write for this content.
	if s.Format != s.Policy.signed().Format {
		return Policy{}, fmt.Errorf("parsing policy: %w", malformed("format %d, its members are of format %d; format 1 is not written", s.Format, s.Policy.Format()))
	}
	if err := s.Check(); err != nil {
		return Policy{}, fmt.Errorf("parsing %w", err)
	}
	return s.Policy, nil
}

// Encode returns the canonical JSON of a valid policy.
func (p Policy) Encode() ([]byte, error) {
	if err := p.Check(); err != nil {
		return nil, err
	}
	data, err := attest.MarshalCanonical(p.signed())
	if err != nil {
		return nil, err
	}
	if len(data) > MaxPolicy {
		return nil, fmt.Errorf("policy: %w", malformed("%d bytes, at most %d allowed", len(data), MaxPolicy))
	}
	return data, nil
}

// Seal encodes the policy and returns an envelope that is signed with key. Further admins
// add their signatures with [attest.Envelope.AddSignature]. Seal does not check that key
// belongs to an admin; [Chain.Add] decides whose signatures count.
func (p Policy) Seal(key attest.SigningKey) (*attest.Envelope, error) {
	payload, err := p.Encode()
	if err != nil {
		return nil, fmt.Errorf("sealing %w", err)
	}
	e, err := attest.Seal(attest.PolicyType, payload, key)
	if err != nil {
		return nil, fmt.Errorf("sealing policy: %w", err)
	}
	return e, nil
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", attest.ErrMalformed, fmt.Errorf(format, args...))
}

// clip shortens a text from untrusted input, so that the text cannot fill a log line.
func clip(s string) string {
	const most = 80
	if len(s) > most {
		return s[:most] + "…"
	}
	return s
}

// ErrUnknown indicates that the policy has no party, suite or other item with the requested
// name.
var ErrUnknown = errors.New("not in the policy")

// ErrUnknownSuite indicates that the policy has no suite with the requested name. It wraps
// [ErrUnknown].
var ErrUnknownSuite = fmt.Errorf("%w", ErrUnknown)

func unknown(what, name string) error { return fmt.Errorf("%s %q: %w", what, clip(name), ErrUnknown) }

// Suite returns the suite called name.
func (p *Policy) Suite(name string) (*Suite, error) {
	for i := range p.Suites {
		if p.Suites[i].Name == name {
			return &p.Suites[i], nil
		}
	}
	return nil, fmt.Errorf("suite %q: %w", clip(name), ErrUnknownSuite)
}

// Publisher returns the publisher called name.
func (p *Policy) Publisher(name string) (*Publisher, error) {
	for i := range p.Publishers {
		if p.Publishers[i].Key.Name() == name {
			return &p.Publishers[i], nil
		}
	}
	return nil, unknown("publisher", name)
}

// Rebuilder returns the rebuilder called name.
func (p *Policy) Rebuilder(name string) (*Rebuilder, error) {
	for i := range p.Rebuilders {
		if p.Rebuilders[i].Key.Name() == name {
			return &p.Rebuilders[i], nil
		}
	}
	return nil, unknown("rebuilder", name)
}

// PublisherKey returns the key of a publisher. Like [Policy.RebuilderKey] and similar
// methods, it can be passed as an [attest.Keys].
func (p *Policy) PublisherKey(name string) (attest.VerifierKey, error) {
	publisher, err := p.Publisher(name)
	if err != nil {
		return attest.VerifierKey{}, err
	}
	return publisher.Key, nil
}

// RebuilderKey returns the key of a rebuilder, whether or not it is valid now.
// [Evaluate] decides whether a vote under that key counts.
func (p *Policy) RebuilderKey(name string) (attest.VerifierKey, error) {
	rebuilder, err := p.Rebuilder(name)
	if err != nil {
		return attest.VerifierKey{}, err
	}
	return rebuilder.Key, nil
}

// CoordinatorKey returns the key with which the named coordinator signs the openings of
// releases.
func (p *Policy) CoordinatorKey(name string) (attest.VerifierKey, error) {
	return partyKey("coordinator", p.Coordinators, name)
}

// SignerKey returns the key with which the named signer signs its decisions.
func (p *Policy) SignerKey(name string) (attest.VerifierKey, error) {
	return partyKey("signer", p.Signers, name)
}

func partyKey(what string, parties []Party, name string) (attest.VerifierKey, error) {
	for _, party := range parties {
		if party.Key.Name() == name {
			return party.Key, nil
		}
	}
	return attest.VerifierKey{}, unknown(what, name)
}

// AdminKey returns the key of an admin.
func (p *Policy) AdminKey(name string) (attest.VerifierKey, error) {
	for _, key := range p.Admins.Keys {
		if key.Name() == name {
			return key, nil
		}
	}
	return attest.VerifierKey{}, unknown("admin", name)
}

// AuthorKey returns the key of the author of a withdrawal, a statement that stops a release
// or file. role and name come from the withdrawal. Only admins and publishers may withdraw.
func (p *Policy) AuthorKey(role attest.Role, name string) (attest.VerifierKey, error) {
	switch role {
	case attest.RoleAdmin:
		return p.AdminKey(name)
	case attest.RolePublisher:
		return p.PublisherKey(name)
	case attest.RoleApprover: // approvers cannot withdraw
	}
	return attest.VerifierKey{}, unknown("role", string(role))
}

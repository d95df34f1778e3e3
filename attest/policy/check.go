package policy

import (
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Check returns an error if the policy is not valid (docs/reference/policy.md, "Validity").
// The error names the entry to change.
func (p Policy) Check() error {
	for _, check := range []func() error{p.checkHead, p.checkAdmins, p.checkLog, p.checkWitnesses, p.checkParties, p.checkApprovers, p.checkKeys, p.checkStolen, p.checkArchives, p.checkSuites} {
		if err := check(); err != nil {
			return fmt.Errorf("policy: %w", err)
		}
	}
	return nil
}

// checkHead validates the serial, the predecessor's digest and the validity period.
func (p Policy) checkHead() error {
	if p.Serial < 1 || p.Serial > maxSerial {
		return malformed("serial %d, 1 to %d allowed", p.Serial, uint64(maxSerial))
	}
	isFirst := p.Serial == 1
	if isFirst != p.Previous.IsZero() {
		return malformed("serial %d: policy 1 has none before it, every later one names the digest of the one before", p.Serial)
	}
	if p.Issued <= 0 || p.Expires <= p.Issued {
		return malformed("issued %v, expires %v: both are required, in this order", p.Issued, p.Expires)
	}
	if p.Expires > p.Issued.Add(MaxValidity) {
		return malformed("issued %v, expires %v: at most a year later is allowed", p.Issued, p.Expires)
	}
	return nil
}

func (p Policy) checkAdmins() error {
	threshold, admins := p.Admins.Threshold, len(p.Admins.Keys)
	if err := checkCount("admins", admins, 1, MaxAdmins); err != nil {
		return err
	}
	if threshold < 1 || threshold > admins {
		return malformed("admins: threshold %d of %d keys", threshold, admins)
	}
	if threshold < secureAdmins && !p.Insecure {
		return malformed("admins: threshold %d, at least %d needed unless the policy is insecure", threshold, secureAdmins)
	}
	return nil
}

// checkLog refuses an origin with a scheme, port or path. Signatures contain the origin as a
// name, and must stay valid when the log moves to another address.
func (p Policy) checkLog() error {
	if p.Log.Origin == "" || len(p.Log.Origin) > attest.MaxText {
		return malformed("log: origin of %d bytes, 1 to %d allowed", len(p.Log.Origin), attest.MaxText)
	}
	for label := range strings.SplitSeq(p.Log.Origin, ".") {
		if attest.CheckName(label) != nil {
			return malformed("log: origin %q is not a bare lower-case host name", clip(p.Log.Origin))
		}
	}
	if p.Log.Key.Name() != p.Log.Origin {
		return malformed("log: key is named %q, expected the origin %q", p.Log.Key.Name(), p.Log.Origin)
	}
	if p.Log.Operator == "" {
		return nil
	}
	if err := attest.CheckName(p.Log.Operator); err != nil {
		return fmt.Errorf("log: operator: %w", err)
	}
	return nil
}

func (p Policy) checkParties() error {
	for _, c := range []struct {
		what        string
		n, min, max int
	}{
		{"coordinators", len(p.Coordinators), 1, MaxParties},
		{"signers", len(p.Signers), p.minParties(), MaxParties},
		{"publishers", len(p.Publishers), 0, MaxPublishers},
		{"rebuilders", len(p.Rebuilders), p.minParties(), MaxRebuilders},
		{"suites", len(p.Suites), 1, MaxSuites},
	} {
		if err := checkCount(c.what, c.n, c.min, c.max); err != nil {
			return err
		}
	}
	for i := range p.Publishers {
		if err := p.checkPublisher(&p.Publishers[i]); err != nil {
			return fmt.Errorf("publisher %q: %w", clip(p.Publishers[i].Key.Name()), err)
		}
	}
	for i := range p.Rebuilders {
		if err := p.Rebuilders[i].check(); err != nil {
			return fmt.Errorf("rebuilder %q: %w", clip(p.Rebuilders[i].Key.Name()), err)
		}
	}
	return nil
}

func (p Policy) checkPublisher(publisher *Publisher) error {
	if publisher.Quota < 1 || publisher.Quota > MaxQuota {
		return malformed("quota %d, 1 to %d allowed", publisher.Quota, MaxQuota)
	}
	if err := checkList("suite", publisher.Suites, attest.CheckName); err != nil {
		return err
	}
	for _, name := range publisher.Suites {
		if _, err := p.Suite(name); err != nil {
			return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
		}
	}
	return checkList("source pattern", publisher.Sources, checkSourcePattern)
}

func (r *Rebuilder) check() error {
	if err := attest.CheckName(r.Operator); err != nil {
		return fmt.Errorf("operator: %w", err)
	}
	if r.ValidFrom <= 0 || r.ValidUntil <= r.ValidFrom {
		return malformed("valid from %v until %v: both are required, in this order", r.ValidFrom, r.ValidUntil)
	}
	return checkList("architecture", r.Architectures, checkWord)
}

// checkList returns an error if list is empty or too long, or has an entry that is repeated
// or fails check. what labels the entries in errors.
func checkList(what string, list []string, check func(string) error) error {
	if err := checkCount("list of "+what, len(list), 1, MaxEntries); err != nil {
		return err
	}
	seen := make(map[string]bool, len(list))
	for _, s := range list {
		if err := check(s); err != nil {
			if strings.Contains(s, ",") {
				return fmt.Errorf("%s: %w; put each value into an entry of its own", what, err)
			}
			return fmt.Errorf("%s: %w", what, err)
		}
		if seen[s] {
			return malformed("%s %q is listed twice", what, s)
		}
		seen[s] = true
	}
	return nil
}

func checkCount(what string, n, least, most int) error {
	if n < least || n > most {
		return malformed("%s: %d entries, %d to %d allowed", what, n, least, most)
	}
	return nil
}

// checkSourcePattern returns an error unless s is a source name, or a possibly empty prefix
// followed by an asterisk.
func checkSourcePattern(s string) error {
	if s == "*" {
		return nil
	}
	if err := checkWord(s); err != nil {
		return err
	}
	at := strings.Index(s, "*")
	if at >= 0 && at != len(s)-1 {
		return malformed("%q has an asterisk that is not its end", clip(s))
	}
	return nil
}

// checkWord returns an error unless s has 1 to [attest.MaxText] printable ASCII characters
// and no space. Requests have the same rule for source names and architectures.
func checkWord(s string) error {
	if s == "" || len(s) > attest.MaxText {
		return malformed("%d bytes, 1 to %d allowed", len(s), attest.MaxText)
	}
	if strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return malformed("%q contains a space or a character outside printable ASCII", clip(s))
	}
	return nil
}

// matchesSource reports whether source equals pattern or, if pattern ends in an asterisk,
// begins with the rest of it.
func matchesSource(pattern, source string) bool {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		return strings.HasPrefix(source, prefix)
	}
	return pattern == source
}

// countOperators counts the distinct operators among rebuilders.
func countOperators(rebuilders []*Rebuilder) int {
	var names []string
	for _, r := range rebuilders {
		if !slices.Contains(names, r.Operator) {
			names = append(names, r.Operator)
		}
	}
	return len(names)
}

// roleKey is a verifier key of a policy, together with its role.
type roleKey struct {
	role string
	key  attest.VerifierKey
	alg  attest.Algorithm // the required algorithm; for a witness, the key's own, which [Witnesses.Check] checks
	nats string           // the key for logging in to the NATS server; empty if the role has none
}

// Roles that have no NATS key.
const (
	roleLog      = "log"
	roleWitness  = "witness"
	roleAdmin    = "admin"
	roleApprover = "approver"
	roleLink     = "link"
)

// roleKeys returns the verifier keys of all roles in the policy.
func (p Policy) roleKeys() []roleKey {
	list := []roleKey{{roleLog, p.Log.Key, attest.Ed25519, ""}}
	for _, w := range p.Witnesses.Keys {
		list = append(list, roleKey{roleWitness, w.Key, w.Key.Algorithm(), ""})
	}
	for _, k := range p.Admins.Keys {
		list = append(list, roleKey{roleAdmin, k, attest.Ed25519, ""})
	}
	for _, k := range p.Approvers {
		list = append(list, roleKey{roleApprover, k, attest.Ed25519, ""})
	}
	for _, c := range p.Coordinators {
		list = append(list, roleKey{"coordinator", c.Key, attest.ECDSAP256, c.NATS})
	}
	for _, s := range p.Signers {
		list = append(list, roleKey{"signer", s.Key, attest.ECDSAP256, s.NATS})
	}
	for _, b := range p.Publishers {
		list = append(list, roleKey{"publisher", b.Key, attest.Ed25519, b.NATS})
	}
	for _, r := range p.Rebuilders {
		list = append(list, roleKey{"rebuilder", r.Key, attest.Ed25519, r.NATS})
	}
	if !p.LinkKey.IsZero() {
		list = append(list, roleKey{roleLink, p.LinkKey, attest.Ed25519, ""})
	}
	return list
}

// checkKeys refuses a key of the wrong algorithm for its role, a name that occurs twice in one
// role, and a key that occurs twice under any roles and names. NATS keys are Ed25519 keys too,
// so they must also differ from the keys of all roles.
func (p Policy) checkKeys() error {
	names := map[[2]string]bool{}
	keys := map[attest.Digest]string{}
	checkUnique := func(key attest.Digest, holder string) error {
		if other, taken := keys[key]; taken {
			return malformed("%s has the same key as %s", holder, other)
		}
		keys[key] = holder
		return nil
	}
	for _, entry := range p.roleKeys() {
		who := fmt.Sprintf("%s %q", entry.role, clip(entry.key.Name()))
		if entry.key.Algorithm() != entry.alg {
			return malformed("%s: key is %v, expected %v", who, entry.key.Algorithm(), entry.alg)
		}
		// The names of the log and of witnesses follow the C2SP specifications for
		// transparency logs instead.
		if entry.role != roleLog && entry.role != roleWitness {
			if err := attest.CheckName(entry.key.Name()); err != nil {
				return fmt.Errorf("%s: %w", entry.role, err)
			}
		}
		if names[[2]string{entry.role, entry.key.Name()}] {
			return malformed("two keys of role %s are named %q", entry.role, entry.key.Name())
		}
		names[[2]string{entry.role, entry.key.Name()}] = true
		if err := checkUnique(entry.key.Fingerprint(), who); err != nil {
			return err
		}
		// These roles have no NATS key.
		if entry.role == roleLog || entry.role == roleWitness || entry.role == roleAdmin || entry.role == roleApprover || entry.role == roleLink {
			continue
		}
		nkey, err := parseNKey(entry.nats)
		if err != nil {
			return fmt.Errorf("%s: %w", who, err)
		}
		if err := checkUnique(nkey, "the NATS connection of "+who); err != nil {
			return err
		}
	}
	return p.checkMonitors(checkUnique)
}

// A public user nkey, which is NATS's form of a public key, is the base32 encoding of a
// prefix byte, an Ed25519 key and a CRC-16.
const (
	nkeyUser = 20 << 3 // shows as a leading U
	nkeySize = 1 + 32 + 2
)

// parseNKey reads a public user nkey and returns its fingerprint, in the form
// that [attest.VerifierKey.Fingerprint] has for Ed25519 keys.
func parseNKey(s string) (attest.Digest, error) {
	encoding := base32.StdEncoding.WithPadding(base32.NoPadding)
	raw, err := encoding.DecodeString(s)
	if err != nil || len(raw) != nkeySize || raw[0] != nkeyUser || encoding.EncodeToString(raw) != s {
		return attest.Digest{}, malformed("NATS key %q is not a public user nkey (U…)", clip(s))
	}
	body, sum := raw[:nkeySize-2], raw[nkeySize-2:]
	if binary.LittleEndian.Uint16(sum) != crc16(body) {
		return attest.Digest{}, malformed("NATS key %q is mistyped: its checksum does not match", clip(s))
	}
	return attest.SHA256(append([]byte{byte(attest.Ed25519)}, body[1:]...)), nil
}

// crc16 computes CRC-16/XMODEM, the checksum at the end of an nkey.
func crc16(data []byte) uint16 {
	const polynomial = 0x1021
	var crc uint16
	for _, b := range data {
		crc ^= uint16(b) << 8
		for range 8 {
			carry := crc&0x8000 != 0
			crc <<= 1
			if carry {
				crc ^= polynomial
			}
		}
	}
	return crc
}

// Monitor is a process that watches the log, and may report alarms to the coordinators. It
// signs no statement and no verdict depends on it, so it has only a key for logging in to
// the NATS server. A monitor that only reads the log need not be in the policy.
type Monitor struct {
	Name string `json:"name"`
	NATS string `json:"nats"`
}

// checkMonitors checks the monitors. It calls checkUnique to refuse a key that another party holds.
func (p Policy) checkMonitors(checkUnique func(key attest.Digest, holder string) error) error {
	if p.Monitors == nil {
		return nil
	}
	if err := checkCount("monitors", len(p.Monitors), 1, MaxParties); err != nil {
		return err
	}
	var names []string
	for _, m := range p.Monitors {
		who := fmt.Sprintf("monitor %q", clip(m.Name))
		key, err := parseNKey(m.NATS)
		if err != nil {
			return fmt.Errorf("%s: %w", who, err)
		}
		if err := checkUnique(key, "the NATS connection of "+who); err != nil {
			return err
		}
		names = append(names, m.Name)
	}
	return checkList("monitor", names, attest.CheckName)
}

// Parties generate their keys on their own machines, and join an installation that already
// exists. The first policies of an installation may therefore have no rebuilder and no
// signer, if they are marked insecure. Without a signer they need no certificates for
// artifacts and indexes either, because the signer's device creates those.

// incomplete reports whether the policy has no signer or no rebuilder yet.
func (p *Policy) incomplete() bool { return len(p.Signers) == 0 || len(p.Rebuilders) == 0 }

// minParties returns the minimum number of signers, which is also the minimum number of
// rebuilders.
func (p *Policy) minParties() int {
	if p.Insecure {
		return 0
	}
	return 1
}

// minCertificates returns the minimum number of certificates for a suite's artifacts, and
// for each index: 1, or 0 while the policy has no signer.
func (p *Policy) minCertificates() int { return min(1, len(p.Signers)) }

// checkHasSigner returns an error if the policy has no signer, because no request could
// then be decided.
func (p *Policy) checkHasSigner() error {
	if len(p.Signers) == 0 {
		return fmt.Errorf("policy %d has no signer yet; one joins with reprosign join --role signer, and the admins add it with reprosign policy edit --add", p.Serial)
	}
	return nil
}

// checkSuites validates each suite. It also refuses a certificate that is listed more than
// once, in one suite or in several, unless each entry is marked as shared. A certificate
// with [UseApproved], which signs files that nobody rebuilt, may have no other use.
func (p Policy) checkSuites() error {
	names := map[string]bool{}
	certificates := map[string]Certificate{}
	checks := []func(*Suite) error{p.checkBuildAndSigningRules, (*Suite).checkGit, (*Suite).checkTimes, p.checkQuorum, p.checkIndexes, p.checkApprovals, p.checkBuildEnvironment, p.checkSecureBoot, p.checkConfirmed}
	for i := range p.Suites {
		s := &p.Suites[i]
		if err := attest.CheckName(s.Name); err != nil {
			return fmt.Errorf("suite: %w", err)
		}
		if names[s.Name] {
			return malformed("two suites are named %q", s.Name)
		}
		names[s.Name] = true
		for _, check := range checks {
			if err := check(s); err != nil {
				return fmt.Errorf("suite %q: %w", s.Name, err)
			}
		}
		for _, c := range s.Certificates {
			other, taken := certificates[c.Fingerprint]
			// Exactly one of the two entries is for approved files.
			if taken && (other.Use == UseApproved) != (c.Use == UseApproved) {
				return malformed("suite %q: certificate %s has the uses %s and %s; one with use %s has no other, so that users can tell by the key what was not rebuilt",
					s.Name, c.Fingerprint, other.Use, c.Use, UseApproved)
			}
			if taken && !(other.Shared && c.Shared) {
				return malformed("suite %q: certificate %s serves another suite or use already; to permit this, set shared: true wherever it is listed", s.Name, c.Fingerprint)
			}
			certificates[c.Fingerprint] = c
		}
	}
	return nil
}

// checkBuildAndSigningRules validates the suite's mode, back-ends, artifact kinds, recipes
// and certificates.
func (p Policy) checkBuildAndSigningRules(s *Suite) error {
	if s.Mode != ModeEnforce {
		return malformed("mode %q, expected %q", clip(string(s.Mode)), ModeEnforce)
	}
	if err := checkList("back-end", s.Backends, attest.CheckName); err != nil {
		return err
	}
	if err := checkList("artifact kind", s.Kinds, checkWord); err != nil {
		return err
	}
	if s.Recipes != nil {
		if err := checkCount("recipes", len(s.Recipes), 1, MaxEntries); err != nil {
			return fmt.Errorf("%w; leave the list out to allow all", err)
		}
	}
	for i, d := range s.Recipes {
		if d.IsZero() || slices.Contains(s.Recipes[:i], d) {
			return malformed("recipe %s is zero or listed twice", d.Short())
		}
	}
	artifacts := 0
	for i, c := range s.Certificates {
		if err := c.check(); err != nil {
			return err
		}
		if c.Use != UseArtifacts {
			continue
		}
		// checkSuites refuses a repeated certificate that is not shared.
		if c.Shared && slices.Contains(s.Certificates[:i], c) {
			return malformed("certificate %s is listed twice for artifacts", c.Fingerprint)
		}
		artifacts++
	}
	return checkCount("artifact certificates", artifacts, p.minCertificates(), MaxCertificates)
}

func (c Certificate) check() error {
	if err := attest.CheckFingerprint(c.Fingerprint); err != nil {
		return fmt.Errorf("certificate: %w", err)
	}
	if c.Use != UseArtifacts && c.Use != UseIndex && c.Use != UseApproved {
		return malformed("certificate %s: use %q, expected %q, %q or %q", c.Fingerprint, clip(string(c.Use)), UseArtifacts, UseIndex, UseApproved)
	}
	if c.Use == UseApproved && c.Index != "" {
		return malformed("certificate %s signs what is approved, so it names no index", c.Fingerprint)
	}
	if c.Use == UseArtifacts && c.Index != "" {
		return malformed("certificate %s signs artifacts, so it names no index", c.Fingerprint)
	}
	return nil
}

func (s *Suite) checkTimes() error {
	const most = Seconds(MaxDeadline / time.Second)
	if s.Deadline < 1 || s.Deadline > most {
		return malformed("deadline %v, 1s to %v allowed", s.Deadline, most)
	}
	if s.Settle < 0 || s.Settle > s.Deadline {
		return malformed("settle time %v, 0s to the deadline of %v allowed", s.Settle, s.Deadline)
	}
	const longestAge = Seconds(LongestCheckpointAge / time.Second)
	// Zero is accepted too, and selects the default.
	if s.MaxCheckpointAge < 0 || s.MaxCheckpointAge > longestAge {
		return malformed("max_checkpoint_age %v, 1s to %v allowed", s.MaxCheckpointAge, longestAge)
	}
	if s.Retries < 0 || s.Retries > MaxRetries {
		return malformed("%d retries, 0 to %d allowed", s.Retries, MaxRetries)
	}
	return nil
}

// checkBuildEnvironment validates the suite's settings for build environments: KeepPackages
// and Archives.
func (p Policy) checkBuildEnvironment(s *Suite) error {
	const longest = Seconds(MaxValidity / time.Second)
	// Zero is accepted too, and selects the default.
	if s.KeepPackages < 0 || s.KeepPackages > longest {
		return malformed("keep_packages %v, 1s to %v allowed", s.KeepPackages, longest)
	}
	if s.Archives == nil {
		return nil
	}
	return p.checkArchiveNames("archives", s.Archives)
}

// checkQuorum validates the suite's rebuilders, threshold, minimum isolation and tolerated
// dissent (how many operators may build different files). The threshold n is compared with
// m, the number of distinct operators among the rebuilders. Unless the policy is insecure,
// n must be more than half of m, because otherwise two different artifact sets could both
// reach n.
func (p Policy) checkQuorum(s *Suite) error {
	// The list may be empty only while the policy has no rebuilders at all.
	if len(p.Rebuilders) > 0 {
		if err := checkList("rebuilder", s.Rebuilders, attest.CheckName); err != nil {
			return err
		}
	}
	var members []*Rebuilder
	for _, name := range s.Rebuilders {
		r, err := p.Rebuilder(name)
		if err != nil {
			return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
		}
		members = append(members, r)
	}
	n := s.Threshold
	// A suite without rebuilders must have rules that work when the first rebuilder joins.
	m := max(1, countOperators(members))
	if n < 1 || n > m {
		return malformed("threshold %d of %d operators", n, m)
	}
	if n < secureThreshold && !p.Insecure {
		return malformed("threshold %d, at least %d needed unless the policy is insecure", n, secureThreshold)
	}
	if 2*n <= m && !p.Insecure {
		return malformed("threshold %d of %d operators: more than half needed unless the policy is insecure", n, m)
	}
	// Only the m-n operators outside a quorum can dissent. Tolerating n or more of them
	// would let two different sets be agreed.
	if s.MaxDissent < 0 || s.MaxDissent > m-n || s.MaxDissent >= n {
		return malformed("max_dissent %d: at most %d operators can dissent from %d that agree, and fewer than agree", s.MaxDissent, m-n, n)
	}
	if !s.MinIsolation.Valid() {
		return malformed("minimum isolation %q is not a known level", clip(string(s.MinIsolation)))
	}
	if s.MinIsolation == attest.IsolationNone && !p.Insecure {
		return malformed("minimum isolation %q needs an insecure policy", s.MinIsolation)
	}
	return nil
}

// CheckRelease checks the artifacts of a release of source: it calls [Suite.CheckArtifacts]
// on set, and [Suite.CheckFileName] on each file in it.
func (s *Suite) CheckRelease(source string, set attest.Artifacts) error {
	if err := s.CheckArtifacts(set); err != nil {
		return err
	}
	for _, a := range set.Files() {
		if err := s.CheckFileName(source, a.Name); err != nil {
			return err
		}
	}
	return nil
}

// CheckArtifacts refuses a set that is malformed, or has a file of a kind that the suite
// does not list. It also refuses an Authenticode digest or rpm header if the suite does not
// make that kind of signature.
func (s *Suite) CheckArtifacts(set attest.Artifacts) error {
	if err := set.Check(); err != nil {
		return fmt.Errorf("suite %q: %w", s.Name, err)
	}
	for _, a := range set {
		if err := s.checkDerived(a); err != nil {
			return err
		}
		if !attest.IsDerived(a.Name) && !slices.Contains(s.Kinds, a.Kind) {
			return fmt.Errorf("suite %q: artifact %q is of kind %q, allowed are %s", s.Name, a.Name, a.Kind, strings.Join(s.Kinds, ", "))
		}
	}
	return nil
}

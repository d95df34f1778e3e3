package export

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/client/enrol"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// packageName matches the allowed prefixes of package names. They are valid for dpkg and
// pacman, and need no shell quotes.
var packageName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]*$`)

// packages generates the sources of the keyring packages, which bring new signing keys to
// users as an ordinary upgrade.
type packages struct {
	*keys
	// name is the prefix of the package names.
	name         string
	repositories []enrol.Repository
	offers       []Offer
	version      version // set by add
}

// version is the version of the keyring packages, written as SERIAL.SIGNED.REVISION. It is
// derived from the policy and the certificates, so that exports on different machines agree
// unless [packages.add] has to raise it. It rises with each new policy, and whenever a
// key's validity is extended or a key is revoked or certified.
type version struct {
	Serial   int64       `json:"serial"`   // of the policy
	Signed   attest.Time `json:"signed"`   // time of the newest self-signature or revocation
	Revision int64       `json:"revision"` // at least the certificates' total size in bytes, which only grows
}

const versionTime = "20060102150405"

// parseVersion is the inverse of [version.String].
func parseVersion(text string) (version, error) {
	var v version
	var digits string
	if _, err := fmt.Sscanf(text, "%d.%14s.%d", &v.Serial, &digits, &v.Revision); err != nil {
		return version{}, err
	}
	signed, err := time.Parse(versionTime, digits)
	v.Signed = attest.At(signed)
	return v, err
}

// String implements fmt.Stringer.
func (v version) String() string {
	return fmt.Sprintf("%d.%s.%d", v.Serial, v.Signed.Time().UTC().Format(versionTime), v.Revision)
}

func (v version) after(other version) bool {
	return slices.Compare([]int64{v.Serial, int64(v.Signed), v.Revision}, []int64{other.Serial, int64(other.Signed), other.Revision}) > 0
}

// edition records the keyring packages of an export, so that the next export can choose
// their version.
type edition struct {
	Name    string        `json:"name"`
	Version version       `json:"version"`
	Content attest.Digest `json:"content"` // Content is the result of [packages.contentDigest].
}

// add adds the sources of the keyring packages, sets p.version, and returns their edition.
// previous is the edition of the previous export. The version never falls below
// previous.Version, and is higher if anything in the sources differs, for example because
// a newer reprosign writes them differently.
func (p *packages) add(to *collection, previous edition) edition {
	next := edition{p.name, p.leastVersion(), p.contentDigest()}
	// If the policy and the certificates give no higher version, continue from the
	// previous one, and raise it only if the content has changed.
	if !next.Version.after(previous.Version) {
		next.Version = previous.Version
		if next.Content != previous.Content {
			next.Version.Revision++
		}
	}
	p.version = next.Version
	p.addSources(to, next.Version)
	return next
}

func (p *packages) addSources(to *collection, v version) {
	p.addDebian(to, v)
	p.addPacman(to, v)
}

// leastVersion returns the version that follows from the policy and the certificates alone,
// regardless of earlier exports.
func (p *packages) leastVersion() version {
	v := version{Serial: int64(p.policy.Serial)}
	for _, c := range p.certificates {
		v.Signed = max(v.Signed, attest.At(c.Certificate().Renewed()))
		if r, revoked := c.Revocation(); revoked {
			v.Signed = max(v.Signed, attest.At(r.Created))
		}
		v.Revision += int64(len(c.Binary()))
	}
	return v
}

// contentDigest returns a digest of the package sources at a fixed version, to detect
// changes between exports.
func (p *packages) contentDigest() attest.Digest {
	var c collection
	p.addSources(&c, version{})
	h := sha256.New()
	for _, f := range c.files {
		fmt.Fprintf(h, "%v %s\n", attest.SHA256(f.Data), f.Name)
	}
	// Keys with which the admins have signed rpms without reprosign are in no source
	// package, but a change to them must raise the version of the key file for rpm.
	h.Write(p.ownRPMKeys.armored)
	return attest.Digest(h.Sum(nil))
}

// providedNames returns the sorted virtual packages that a keyring package provides if it delivers
// the keys with the given fingerprints. It skips keys whose certificate is missing. reprosign policy
// edit looks for these names in an index, to tell whether customers can get a new key.
func (k *keys) providedNames(fingerprints []string) []string {
	var names []string
	for _, c := range k.certificates.of(fingerprints) {
		names = appendOnce(names, signingkey.ProvidedName(c.Certificate().Fingerprint()))
	}
	slices.Sort(names)
	return names
}

// changedAt returns the date of the sources.
func (p *packages) changedAt() time.Time {
	return max(p.policy.Issued, p.leastVersion().Signed).Time().UTC()
}

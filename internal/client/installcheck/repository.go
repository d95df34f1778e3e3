package installcheck

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// These are the files in a repository's directory. The repository is enabled as long as settingsFile exists.
const (
	settingsFile = "settings.json"
	trustFile    = "trust.json"
	seenFile     = "seen.json"
)

// Settings are what a user requires of a repository.
type Settings struct {
	Manager  policy.IndexFormat `json:"manager"`
	Location string             `json:"location"` // a URL for apt, a section name for pacman
	Suite    string             `json:"suite"`    // the suite of the policy that the repository serves
	// Operators is the minimum number of operators who must have built a package, even if
	// the policy requires fewer.
	Operators int `json:"operators"`
	// Witnessed requires that independent witnesses have cosigned the log.
	Witnessed bool            `json:"witnessed"`
	Warn      bool            `json:"warn"`             // report, and refuse nothing
	Allowed   []attest.Digest `json:"allowed,omitzero"` // SHA-256 of files that are not checked

	// RefuseExempt selects which of the admins' exemptions (permissions to install a
	// package without evidence) the user rejects.
	RefuseExempt RefuseExempt `json:"refuseExempt,omitzero"`
}

func (s *Settings) allows(file attest.Digest) bool {
	return !file.IsZero() && slices.Contains(s.Allowed, file)
}

// seen accumulates the notices (withdrawals and exemptions of files) that a repository has
// served, so that it cannot later drop one.
type seen struct {
	// Serial is not used. Earlier versions of this program have stored it.
	Serial  uint64               `json:"serial,omitzero"`
	Notices evidencelayout.Known `json:"notices"`
}

// repository is an enabled repository: one whose packages the package manager's hook
// checks. It has the user's settings and the state that the machine stores.
type repository struct {
	Settings

	machine *Machine
	name    string

	// These are set by load.
	trust evidence.Trust
	chain *policy.Chain   // the verified policies in trust
	batch *evidence.Batch // verifies with trust
	seen  seen

	policyKeys, keyringKeys keySet // the repository's known keys, from policies and from keyrings

	// mark records the newest policy and the number of withdrawals ever seen. It reveals
	// when a full disk has kept some of them from being stored.
	mark     highWaterMark
	markFile string // empty if no mark is stored

	// These last for one command.
	updated      map[string]error // the result of update for each location that was tried
	unresponsive map[string]bool  // the locations that were unavailable after update had waited long for them
	home         *Index           // the first index at Location, or nil; the fallback if a mirror lacks evidence
	needed       map[string]bool  // names of the evidence files that were looked for
	unstored     error            // why update could not store the server's data
	warned       bool             // warnOfStaleTrust has already warned
}

func (m *Machine) newRepository(name string) *repository {
	return &repository{
		machine: m, name: name, policyKeys: keySet{}, keyringKeys: keySet{},
		updated: map[string]error{}, unresponsive: map[string]bool{}, needed: map[string]bool{},
	}
}

// repository reads the settings of an enabled repository.
func (m *Machine) repository(name string) (*repository, error) {
	r := m.newRepository(name)
	if err := r.read(settingsFile, &r.Settings); err != nil {
		return nil, r.adviseReenable(err)
	}
	if m.Managers[r.Manager] == nil || r.Location == "" || r.Suite == "" {
		return nil, r.adviseReenable(fmt.Errorf("%s lacks the package manager, the location or the suite", r.path(settingsFile)))
	}
	return r, nil
}

func (r *repository) path(file string) string { return filepath.Join(r.machine.State, r.name, file) }

func (r *repository) adviseReenable(err error) error {
	return failure.Advise(err, "run %s, and enable the repository again", r.machine.Command("disable", r.name))
}

// load reads the stored trust file, notices and keys.
func (r *repository) load() error {
	trust, err := verify.ReadTrust(r.path(trustFile))
	if err != nil {
		return r.adviseReenable(err)
	}
	if err := r.setTrust(trust); err != nil {
		return r.adviseReenable(err)
	}
	if err := r.read(seenFile, &r.seen); err != nil {
		return r.adviseReenable(err)
	}
	if err := r.loadMark(); err != nil {
		return r.adviseReenable(err)
	}
	return r.adviseReenable(r.loadKeys())
}

func (r *repository) setTrust(trust evidence.Trust) error {
	chain, err := trust.Chain()
	if err != nil {
		return err
	}
	r.trust = trust
	r.chain = chain
	r.batch = evidence.NewBatch(trust)
	for _, version := range chain.Since(0) {
		r.policyKeys.addPolicy(version)
	}
	return nil
}

// save stores the keys, the trust file and the notices. The keys come before the trust
// file, because the new trust file may lack the policies that have named them.
func (r *repository) save() error {
	// The mark matters only if one of the writes below fails, and that failure is the error to report.
	_ = r.raiseMark()
	trust, err := r.trust.Encode()
	if err != nil {
		return err
	}
	err = r.saveKeys()
	if err != nil {
		return err
	}
	if err := installFile(r.path(trustFile), trust); err != nil {
		return err
	}
	return r.write(seenFile, r.seen)
}

func (r *repository) read(file string, v any) error { return readJSON(r.path(file), v) }

func (r *repository) write(file string, v any) error { return writeJSON(r.path(file), v) }

// readJSON parses a file of the state. It refuses unknown fields, because they may be requirements that a newer
// version has stored.
func readJSON(path string, v any) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := json.UnmarshalRead(f, v, json.RejectUnknownMembers(true)); err != nil {
		return fmt.Errorf("reading %s: %w", f.Name(), err)
	}
	return nil
}

func writeJSON(path string, v any) error {
	data, err := json.Marshal(v, json.Deterministic(true), jsontext.WithIndent("  "))
	if err != nil {
		return err
	}
	return installFile(path, append(data, '\n'))
}

// installFile writes a file that everybody may read. It does nothing if the file already has this content.
func installFile(path string, content []byte) error {
	if hasContent(path, content) {
		return nil
	}
	if err := durable.InstallDirectory(filepath.Dir(path), 0o755); err != nil {
		return adviseRoot(err)
	}
	return adviseRoot(durable.Install(path, content, 0o644))
}

func hasContent(path string, content []byte) bool {
	found, err := os.ReadFile(path)
	return err == nil && bytes.Equal(found, content)
}

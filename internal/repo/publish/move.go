package publish

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

const keepToolAdvice = "keep your tool, and let its hook sign (docs/guides/move-a-repository.md)"

// migration holds the state of a run that replaces an apt index which another tool has
// written. Its methods find out what the old index's clients would lose, and advise the
// command that avoids the losses.
type migration struct {
	run *publishRun
	old *repodir.Predecessor
}

// findMigration returns a migration if the directory has another tool's index under the
// name that the run publishes, and nil otherwise. To prevent replacing that index by
// accident, it refuses the run unless the user has set the field Components, as the command
// from [migration.advise] does, or has passed --restore. It always refuses if the
// repository is remote (in a bucket or a Git branch), or if the old index has several
// components.
func (run *publishRun) findMigration(ctx context.Context) (*migration, error) {
	old, err := run.repo.Predecessor()
	if err != nil || old == nil {
		return nil, err
	}
	// Without --supersede or --restore, first refuse an index of an unrelated repository.
	if !run.request.mayReplace() {
		if err := run.newBase("").checkSameRepository(ctx, old.Packages); err != nil {
			return nil, err
		}
	}
	foreign := fmt.Errorf("%s was not created by this program", old.Dir)
	if run.request.site.isRemote() {
		err := fmt.Errorf("dists/%s in %s was not created by this program", run.target.PublishedAs(run.format), run.request.Remote)
		return nil, failure.Advise(err, "to replace that index once, download the repository with object-store, publish in the directory, and upload it (docs/guides/move-a-repository.md)")
	}
	if !old.HasOneComponent() {
		err := fmt.Errorf("%w, and publish cannot keep its components %.200q apart", foreign, strings.Join(old.Components, " "))
		return nil, failure.Advise(err, keepToolAdvice)
	}
	m := &migration{run, old}
	if !deb822.Paragraph(run.request.fields).Has(repodir.ComponentsField) && !run.request.Restore {
		return nil, m.advise(foreign)
	}
	return m, nil
}

// warnOfUnseenIndex warns if a new apt repository has another tool's packages, but no index
// to compare with. The user may have moved that tool's index away, or chosen another name.
func (run *publishRun) warnOfUnseenIndex(b *base) {
	if run.format.Name != policy.IndexApt || osfile.Exists(b.path) || b.last != nil {
		return
	}
	if !run.repo.HasForeignPool() {
		return
	}
	run.Progress.Warnf("%s has packages of another tool, but no dists/%s/Release to compare with. That tool's clients get these updates only if the name, "+
		"Components, Codename, Origin and Label stay the same; --field sets the fields", run.request.place(), run.target.PublishedAs(run.format))
}

// advise adds to refusal a publish command that makes the user's changes, and also keeps
// the packages and fields of the old index as far as possible.
func (m *migration) advise(refusal error) error {
	p := m.run.request
	p.Fields = nil
	for _, f := range m.old.Fields {
		p.Fields = append(p.Fields, f.Name+"="+f.Value)
	}
	p.Keep = m.keep()
	lacking, err := m.leftOut()
	if err != nil {
		return err
	}
	p.Add = slices.Clone(p.Add)
	for _, e := range lacking {
		p.Add = append(p.Add, filepath.Join(p.Dir, e.File))
	}
	// The advice that is added last is printed first.
	refusal = failure.Advise(refusal, "or %s", keepToolAdvice)
	command := publishCommand(m.run.Client, p)
	if command == publishCommand(m.run.Client, m.run.request) {
		return refusal // The user has already followed this advice.
	}
	return failure.Advise(refusal, "to replace the other tool's index, and keep its packages and the fields on which its clients depend, run `%s`", command)
}

// keep returns the value for --keep: the user's value if there is one, otherwise "all" if
// the old index lists several versions of a package, and otherwise "".
func (m *migration) keep() string {
	versions := map[string]string{}
	for _, e := range m.old.Packages {
		if version, seen := versions[e.Name]; seen && version != e.Version {
			return cmp.Or(m.run.request.Keep, "all")
		}
		versions[e.Name] = e.Version
	}
	return m.run.request.Keep
}

// leftOut returns the packages of the old index that the run neither adds nor replaces. For
// a restore it returns none.
func (m *migration) leftOut() ([]repoindex.Entry, error) {
	p := m.run.request
	if p.Restore { // The migration was already signed, and only its upload has failed.
		return nil, nil
	}
	keepFields, err := Publication{Keep: m.keep()}.parseFields(m.run.format)
	if err != nil {
		return nil, err
	}
	return repodir.NotReplacedBy(policy.IndexApt, m.old.Packages, keepFields, p.Add)
}

// losses describes each way in which the Release file next would break the clients of the
// old index.
func (m *migration) losses(next *repoindex.Release) ([]string, error) {
	losses := slices.Concat(lostEntries(m.old.Release, next), m.lostArchitectures(next), m.lostKeys())
	for _, change := range releaseInfoChanges(m.old.Release, next) {
		losses = append(losses, "apt update fails, and says that the repository "+change)
	}
	if m.old.Fields.Has("Version") && m.run.repo.Field("Version") == "" {
		losses = append(losses, "pins that name the old field Version no longer match")
	}
	lacking, err := m.leftOut()
	if len(lacking) > 0 {
		losses = append(losses, "clients can no longer install "+summarizePackages(lacking))
	}
	return losses, err
}

// lostArchitectures describes the architectures of the old index that next lacks, if the
// old index has architecture-independent packages. Machines with a rare architecture may
// have installed only such packages, and would get no more updates.
func (m *migration) lostArchitectures(next *repoindex.Release) (losses []string) {
	if !slices.ContainsFunc(m.old.Packages, func(e repoindex.Entry) bool { return e.Architecture == packaging.Independent }) {
		return nil
	}
	for _, architecture := range m.old.Architectures {
		if architecture != "source" && !slices.Contains(next.Architectures, architecture) {
			losses = append(losses, fmt.Sprintf("machines with the architecture %s get no updates until you publish a package for it", words.Plain(architecture)))
		}
	}
	return losses
}

// lostKeys describes how apt would fail if the policy's keys for the index are not among
// the keys that signed the old index, or that its Signed-By field allows.
func (m *migration) lostKeys() (losses []string) {
	signers := signersIn(m.old.Dir)
	hasSigned := func(c policy.Certificate) bool { return slices.Contains(signers, pgpissuer.KeyIDOf(c.Fingerprint)) }
	isAllowed := func(c policy.Certificate) bool {
		return strings.Contains(strings.ToUpper(m.old.SignedBy), c.Fingerprint)
	}
	certificates := m.run.target.Suite.IndexCertificates(m.run.target.Index.Name)
	if len(signers) > 0 && !slices.ContainsFunc(certificates, hasSigned) {
		losses = append(losses, fmt.Sprintf("apt update fails on machines that lack the policy's key, because the old index was signed by another key, %s", signers[0]))
	}
	if m.old.SignedBy != "" && !slices.ContainsFunc(certificates, isAllowed) {
		losses = append(losses, "apt update fails unless the policy's key is a subkey of a key in the old field Signed-By")
	}
	return losses
}

// signersIn returns the IDs of the keys that have signed the Release file in dir. It
// ignores signatures that it cannot read.
func signersIn(dir string) (signers []pgpissuer.KeyID) {
	for _, name := range []string{"InRelease", "Release.gpg"} {
		signature, _ := os.ReadFile(filepath.Join(dir, name)) // A repository may have either file, or neither.
		named, _ := pgpissuer.KeyIDs(signature)
		signers = append(signers, named...)
	}
	return signers
}

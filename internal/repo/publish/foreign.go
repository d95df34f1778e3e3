package publish

import (
	"cmp"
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
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

const keepToolAdvice = "keep your tool, and let its hook sign (docs/guides/move-a-repository.md)"

// checkForeign keeps the step from replacing another tool's apt index by accident. The user must
// have set the field Components, as the command from [Edit.adviseMove] does, or have passed
// --restore. An index with several components cannot be replaced.
func (s *Step) checkForeign() error {
	if s.Foreign == nil {
		return nil
	}
	foreign := fmt.Errorf("%s was not created by this program", s.Foreign.Dir)
	if !s.Foreign.HasOneComponent() {
		err := fmt.Errorf("%w, and publish cannot keep its components %.200q apart", foreign, strings.Join(s.Foreign.Components, " "))
		return failure.Advise(err, keepToolAdvice)
	}
	if !deb822.Paragraph(s.fields).Has(repodir.ComponentsField) && !s.change.Restore {
		return s.adviseMove(foreign)
	}
	return nil
}

// adviseMove adds to refusal a publish command that makes the user's changes, and also keeps
// the packages and fields of the other tool's index as far as possible.
func (e *Edit) adviseMove(refusal error) error {
	lacking, err := e.foreignLeftOut()
	if err != nil {
		return err
	}
	move := *e
	move.change.Fields = nil
	for _, f := range e.Foreign.Fields {
		move.change.Fields = append(move.change.Fields, f.Name+"="+f.Value)
	}
	move.change.Keep = e.foreignKeep()
	move.change.Add = slices.Clone(e.change.Add)
	for _, entry := range lacking {
		move.change.Add = append(move.change.Add, filepath.Join(e.place.Dir, entry.File))
	}

	// The advice that is added last is printed first.
	refusal = failure.Advise(refusal, "or %s", keepToolAdvice)
	if move.command() == e.command() {
		return refusal // The user has already followed this advice.
	}
	return failure.Advise(refusal, "to replace the other tool's index, and keep its packages and the fields on which its clients depend, run `%s`", move.command())
}

// foreignKeep returns the value for --keep: the user's value if there is one, otherwise "all" if
// the other tool's index lists several versions of a package, and otherwise "".
func (e *Edit) foreignKeep() string {
	versions := map[string]string{}
	for _, entry := range e.Foreign.Packages {
		if version, seen := versions[entry.Name]; seen && version != entry.Version {
			return cmp.Or(e.change.Keep, "all")
		}
		versions[entry.Name] = entry.Version
	}
	return e.change.Keep
}

// foreignLeftOut returns the packages of the other tool's index that e neither adds nor replaces.
func (e *Edit) foreignLeftOut() ([]repoindex.Entry, error) {
	if e.change.Restore { // The move was already signed, and only its upload has failed.
		return nil, nil
	}
	keep, err := Change{Keep: e.foreignKeep()}.parseFields(e.Format)
	if err != nil {
		return nil, err
	}
	return e.notReplaced(e.Foreign.Packages, keep)
}

// checkForeignLosses is like [Edit.checkLosses] for each way in which the Release file next would
// break the clients of the other tool's index.
func (e *Edit) checkForeignLosses(next *repoindex.Release) error {
	losses := slices.Concat(lostEntries(e.Foreign.Release, next), e.lostArchitectures(next), e.lostKeys())
	for _, change := range releaseInfoChanges(e.Foreign.Release, next) {
		losses = append(losses, "apt update fails, and says that the repository "+change)
	}
	if e.Foreign.Fields.Has("Version") && e.repo.Field("Version") == "" {
		losses = append(losses, "pins that name the old field Version no longer match")
	}
	lacking, err := e.foreignLeftOut()
	if err != nil {
		return err
	}
	if len(lacking) > 0 {
		losses = append(losses, "clients can no longer install "+summarizePackages(lacking))
	}
	if err := e.checkLosses(losses); err != nil {
		return e.adviseMove(err)
	}
	return nil
}

// lostArchitectures describes the architectures of the old index that next lacks, if the
// old index has architecture-independent packages. Machines with a rare architecture may
// have installed only such packages, and would get no more updates.
func (x *IndexState) lostArchitectures(next *repoindex.Release) (losses []string) {
	if !slices.ContainsFunc(x.Foreign.Packages, func(e repoindex.Entry) bool { return e.Architecture == packaging.Independent }) {
		return nil
	}
	for _, architecture := range x.Foreign.Architectures {
		if architecture != "source" && !slices.Contains(next.Architectures, architecture) {
			losses = append(losses, fmt.Sprintf("machines with the architecture %s get no updates until you publish a package for it", words.Plain(architecture)))
		}
	}
	return losses
}

// lostKeys describes how apt would fail if the policy's keys for the index are not among
// the keys that signed the old index, or that its Signed-By field allows.
func (x *IndexState) lostKeys() (losses []string) {
	signers := signersIn(x.Foreign.Dir)
	hasSigned := func(c policy.Certificate) bool { return slices.Contains(signers, pgpissuer.KeyIDOf(c.Fingerprint)) }
	isAllowed := func(c policy.Certificate) bool {
		return strings.Contains(strings.ToUpper(x.Foreign.SignedBy), c.Fingerprint)
	}
	certificates := x.Suite.IndexCertificates(x.Index.Name)
	if len(signers) > 0 && !slices.ContainsFunc(certificates, hasSigned) {
		losses = append(losses, fmt.Sprintf("apt update fails on machines that lack the policy's key, because the old index was signed by another key, %s", signers[0]))
	}
	if x.Foreign.SignedBy != "" && !slices.ContainsFunc(certificates, isAllowed) {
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

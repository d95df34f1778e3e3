package publish

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// An Edit is the part of a [Change] that concerns one index, with the files to add read.
type Edit struct {
	*IndexState

	// change has only the files and fields for this index. Its paths are the user's.
	change   Change
	packages []addedPackage // for change.Add
	fields   []deb822.Field // parsed from change.Fields and change.Keep
	refusal  error          // why a package cannot be added

	place  Place
	copies []string // the directories in which a restore looks for packages
	others []string // the arguments for the repository's other index, for suggested commands
}

// addedPackage is a package that an edit adds.
type addedPackage struct {
	// Path is the file to add. For an rpm, that is usually a signed copy of the file given.
	repodir.PackageFile

	given    string
	size     int64
	isListed bool // it is an rpm that the last signed index has
	// whole is set only if the site has no index, so that the package must be compared with
	// the entries of another index.
	whole repodir.Package
}

// ReadEdits divides changes among the indexes of s that they name, and reads their packages.
// An index that no change names gets no edit.
func (s *State) ReadEdits(ctx context.Context, changes ...Change) ([]*Edit, error) {
	var edits []*Edit
	for _, change := range changes {
		change, copies := change.withoutCopies()
		named := slices.DeleteFunc(slices.Clone(s.Indexes), func(x *IndexState) bool { return !change.Name.Matches(x.Target) })
		var parts []*Edit
		for _, x := range named {
			e, err := newEdit(x, change, len(named) > 1)
			if err != nil {
				return nil, err
			}
			e.copies = copies
			for _, other := range parts {
				other.others = append(other.others, e.ownArguments()...)
				e.others = append(e.others, other.ownArguments()...)
			}
			parts = append(parts, e)
		}
		edits = append(edits, parts...)
	}

	for _, e := range edits {
		if e.damage != nil {
			return nil, failure.Advise(e.damage, "restore the index from the server: %s", e.restoreCommand())
		}
		err := e.read(ctx, &s.scratch)
		if err != nil && !concernsOneIndex(err) {
			return nil, err
		}
		e.refusal = err
	}
	return edits, nil
}

// concernsOneIndex reports whether the other indexes of a repository may pass although one has failed with err.
func concernsOneIndex(err error) bool {
	return errors.Is(err, publisher.ErrRefused) || errors.Is(err, evidence.ErrNotVerified)
}

// newEdit returns the edit of x, with those files of change that have its format. isOneOfSeveral
// says whether change concerns another index too.
func newEdit(x *IndexState, change Change, isOneOfSeveral bool) (_ *Edit, err error) {
	if isOneOfSeveral && x.Format.Name != policy.IndexApt {
		change.Fields = nil // They are for apt's Release file.
	}
	change.Add = packagesFor(x.Format, change.Add)
	change.Remove = packagesFor(x.Format, change.Remove)
	e := &Edit{IndexState: x, change: change, place: x.site.Place()}
	e.fields, err = change.parseFields(x.Format)
	return e, err
}

// parseFields returns the fields that c sets in the index: c.Fields, which
// only an apt Release file can have, and a field for c.Keep, the number of versions to
// list.
func (c Change) parseFields(format *indexformat.Format) ([]deb822.Field, error) {
	if len(c.Fields) > 0 && format.Name != policy.IndexApt {
		return nil, failure.Usagef("an index for %s has no fields; leave out --field", format.Name)
	}
	if c.Keep != "" && !format.ManyVersions {
		return nil, failure.Advise(failure.Usagef("%s knows only one version of each package in a repository; leave out --keep", format.Name),
			"to go on offering an old version, build it as a package with a name of its own, such as hello1")
	}
	var fields []deb822.Field
	for _, text := range c.Fields {
		f, err := repodir.ParseField(text)
		if err != nil {
			return nil, failure.Usagef("--field: %w", err)
		}
		fields = append(fields, f)
	}
	if c.Keep == "" {
		return fields, nil
	}
	keep, err := repodir.ParseKeep(c.Keep)
	if err != nil {
		return nil, failure.Usagef("--keep: %w", err)
	}
	return append(fields, keep), nil
}

// read does the I/O that planning e needs. It reads the packages, embeds the signatures of
// rpms, and fetches the stored files that must be compared.
func (e *Edit) read(ctx context.Context, scratch *scratchDirectory) error {
	if !e.change.IsRollback {
		// Of several variants of a package, keep the one that runs on the most machines.
		var choices []repodir.Choice
		e.change.Add, choices = repodir.ChooseVariants(e.change.Add)
		for _, choice := range choices {
			e.client.Progress.Notef("%v", choice)
		}
	}
	for _, given := range e.change.Add {
		e.packages = append(e.packages, addedPackage{PackageFile: repodir.PackageFile{Path: given}, given: given})
	}
	if e.Format.SignerReadsPackages && len(e.packages) > 0 {
		if err := e.attachSignatures(ctx, scratch); err != nil {
			return err
		}
	}

	standIns := e.site.standIns()
	needsWhole := len(standIns) > 0 || e.Served == nil && (e.Signed != nil || e.Foreign != nil)
	var samePaths []string
	for i := range e.packages {
		p := &e.packages[i]
		if err := p.read(e.IndexState, needsWhole); err != nil {
			return fmt.Errorf("adding %s: %w", p.given, err)
		}
		samePaths = append(samePaths, p.whole.Entry.File)
	}
	if !e.change.Restore {
		// The bytes at a path must never change, so a stored file there has to be compared.
		return e.site.Fetch(ctx, samePaths)
	}
	// A restore checks every file.
	if err := e.site.Fetch(ctx, standIns); err != nil || e.Withdrawn != nil || e.signedFault != nil {
		return err
	}
	return e.readWithdrawn(ctx)
}

// read fills in p from its file, which is for the index x.
func (p *addedPackage) read(x *IndexState, needsWhole bool) error {
	file, err := x.repo.Inspect(p.Path)
	if err != nil {
		return err
	}
	info, err := os.Stat(p.Path)
	if err != nil {
		return err
	}
	p.PackageFile = file
	p.size = info.Size()
	if !needsWhole {
		return nil
	}
	p.whole, err = x.ReadPackage(p.Path)
	if err == nil {
		return nil
	}
	if advised := repodir.CheckPackage(p.Path); advised != nil {
		return advised
	}
	return err
}

// notReplaced returns the entries of listed that would remain beside the packages of e, in an
// index with the given fields.
func (e *Edit) notReplaced(listed []repoindex.Entry, fields []deb822.Field) ([]repoindex.Entry, error) {
	var added []repodir.Package
	for _, p := range e.packages {
		added = append(added, p.whole)
	}
	return repodir.NotReplacedBy(e.Format.Name, listed, fields, added)
}

// removes reports whether e names the file of entry for removal.
func (e *Edit) removes(entry repoindex.Entry) bool {
	return slices.ContainsFunc(e.change.Remove, func(file string) bool { return filepath.Base(file) == path.Base(entry.File) })
}

// command returns the command line that corresponds to e, followed by the arguments in more.
func (e *Edit) command(more ...string) string {
	c := e.change
	args := slices.Concat([]string{"publish"}, e.place.Arguments(), c.Add, e.copies, e.others)
	if c.Restore {
		args = append(args, "--restore")
	}
	if c.Supersede {
		args = append(args, "--supersede")
	}
	args = append(args, c.Name.Flags()...)
	args = append(args, repeatFlag("--field", c.Fields)...)
	if c.Keep != "" {
		args = append(args, "--keep", c.Keep)
	}
	args = append(args, repeatFlag("--remove", c.Remove)...)
	return e.client.Invocation.Here(append(args, more...)...)
}

// restoreCommand returns the command line of e, with --restore.
func (e *Edit) restoreCommand() string {
	restore := *e
	restore.change.Restore = true
	restore.change.Supersede = false
	return restore.command()
}

// commandFor returns the command line that makes another change at the same place.
func (e *Edit) commandFor(change Change) string {
	return (&Edit{IndexState: e.IndexState, change: change, place: e.place}).command()
}

// ownArguments returns the files and flags of e that concern only its own index.
func (e *Edit) ownArguments() []string {
	return slices.Concat(e.change.Add, repeatFlag("--field", e.change.Fields), repeatFlag("--remove", e.change.Remove))
}

func repeatFlag(flag string, values []string) []string {
	var args []string
	for _, value := range values {
		args = append(args, flag, value)
	}
	return args
}

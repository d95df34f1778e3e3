package installcheck

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// judgePackage gives the verdict on a package of a verified index. unfetched says why there is no
// evidence.
func (r *repository) judgePackage(c *claim, data []byte, unfetched error) {
	var report *evidence.Report
	var publisher string
	err := unfetched
	if err == nil {
		report, err = r.verifyPackage(c, data)
	}
	if err == nil {
		publisher = report.Request.Publisher
	}
	if w, ok := r.seen.Notices.Withdrawal(c.Package.SHA256, publisher); ok {
		c.Err = failure.Advise(fmt.Errorf("it was withdrawn by %s %s: %q", w.Role, w.By, w.Reason), "update the package lists: the repository may have a replacement")
		return
	}
	if err != nil {
		c.Exempt, c.Err = r.exemption(c, adviseOnPackage(err, c.rules.Rule))
		return
	}
	c.Err = nil
	c.Rebuilt = &Rebuilt{len(report.Operators), report.Unwitnessed, report.Insecure}
}

func (r *repository) verifyPackage(c *claim, data []byte) (*evidence.Report, error) {
	bundle, err := evidence.Parse(data)
	if errors.Is(err, attest.ErrMalformed) {
		return nil, fmt.Errorf("its evidence, %s, is damaged: %w", repoevidence.EvidencePath(r.Suite, c.Package.SHA256), err)
	}
	if err != nil {
		return nil, err
	}
	report, err := r.batch.Verify(bundle)
	if err != nil {
		return nil, err
	}
	// The OpenPGP signature over the file is not checked: it shows nothing if the key is stolen.
	files := report.Decision.Files()
	i := slices.IndexFunc(files, func(a attest.Agreed) bool { return a.SHA256 == c.Package.SHA256 })
	if q := report.Request; i < 0 {
		return nil, fmt.Errorf("its evidence is that of another file, of %s %s", q.Source, q.Version)
	}
	want := verify.Expected{Suite: r.Suite, Operators: r.Operators, Witnessed: r.Witnessed}
	if slices.Contains(c.rules.Also, report.Request.Suite) {
		want.Suite = report.Request.Suite
	}
	if err := want.CheckRelease(report); err != nil {
		return nil, err
	}
	// Relations have name, version and architecture too. With a vote on them, the package need not be read.
	listed := attest.SHA256([]byte(c.Entry.Relations))
	name := attest.DeriveRelations.NameFor(files[i].Name)
	if slices.ContainsFunc(report.Decision.Artifacts, func(a attest.Agreed) bool { return a.Name == name && a.SHA256 == listed }) {
		return report, nil
	}
	return report, c.compareEntry(c.rules.Relations)
}

func adviseOnPackage(err error, rule attest.IndexRule) error {
	switch {
	case len(failure.Advice(err)) > 0:
		return err
	case errors.Is(err, ErrMissing) && rule != attest.IndexAll:
		return failure.Advise(err, "under its rule %s, the repository may list packages that were not rebuilt; "+
			"enable --warn installs these, but also forged and withdrawn ones", rule)
	}
	return failure.Advise(err, "if the mirror is being updated, retry later; otherwise tell the repository's admins")
}

// exemption returns the exemption of a package that does not verify, or else the reason to refuse it.
func (r *repository) exemption(c *claim, unverified error) (*repoevidence.Exemption, error) {
	e, err := r.seen.Notices.Exemption(c.Package.SHA256, r.chain.Newest().Admins, attest.At(r.machine.Now()))
	if errors.Is(err, repoevidence.ErrNotExempt) {
		return nil, unverified
	}
	if err != nil {
		return nil, fmt.Errorf("%w, and %w", unverified, err)
	}
	if err := c.compareEntry(false); err != nil {
		return nil, err
	}
	return &e, nil
}

// compareEntry compares the index with the package itself. The signer has done so too, but whoever
// has its key could offer a genuine package under another name or a higher version, or make it
// remove other packages.
func (c *claim) compareEntry(relations bool) error {
	if c.rules.Format == policy.IndexPacman && !relations {
		return nil // pacman has compared name and version
	}
	format, err := indexformat.Lookup(c.rules.Format)
	if err != nil {
		return err
	}
	f, err := os.Open(c.Package.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	e := c.Entry
	own, err := packaging.Relations(f, info.Size(), format.PackageKind)
	if err == nil && string(own) == e.Relations {
		return nil
	}
	d, err := packaging.Read(f, info.Size(), format.PackageKind)
	switch {
	case err != nil:
		return err
	case d.Name != e.Name || d.Version != e.Version || d.Architecture != e.Architecture:
		return fmt.Errorf("the index gives this name and version to the package %s %s (%s)", d.Name, d.Version, d.Architecture)
	case relations:
		return errors.New(coverage.OtherRelations)
	}
	return nil
}

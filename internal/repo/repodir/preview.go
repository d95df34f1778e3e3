package repodir

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Preview predicts the outcome of publishing the packages of a release together. Their
// author can then fix them before the version number is used up.
//
// It assumes a new repository with the rule "all", under which each listed package must be
// covered: the log must have the signer's decision to sign that file under that name.
type Preview struct {
	// Choices are the files that publish would omit in favor of a variant that runs on more
	// machines.
	Choices []Choice
	// Warnings describe packages that publish or the signer would reject, or that would not
	// reach clients as intended, and how to avoid that.
	Warnings []string
}

// PreviewFiles is like [PreviewPackages] for the packages among paths, with further
// warnings about their metadata. It does not report defects inside a package; see
// [CheckPackage].
func PreviewFiles(paths []string, isFromTag bool) Preview {
	files := inspectAll(paths)
	p := PreviewPackages(files, isFromTag)
	for _, file := range files {
		if warning := file.ArchitectureWarning(emptyFor(file.Ending).format.Name, filepath.Base(file.Path)); warning != "" {
			p.warnf("%s", warning)
		}
		if file.Kind == packaging.RPM {
			p.reviewRPM(file.Path)
		}
	}
	return p
}

// PreviewPackages returns the Preview for files. It reads nothing from disk, so the
// packages need not be built yet. A package without a Path is assumed to have the usual
// file name. isFromTag states whether the release is built from a Git tag.
func PreviewPackages(files []PackageFile, isFromTag bool) Preview {
	p := Preview{Choices: chooseAmong(files)}
	indexes := map[string]*Repository{}
	var rpms []PackageFile
	for _, file := range files {
		r := emptyFor(file.Ending)
		if r == nil || isPassedOver(p.Choices, file.Path) {
			continue
		}
		// Only rpm has this property.
		if r.format.SignerReadsPackages {
			rpms = append(rpms, file)
			continue
		}
		// Simulate one index for apt, and one for each architecture for pacman.
		key := file.Kind
		if !r.format.ManyArchitectures {
			key += " " + file.Architecture
		}
		if indexes[key] == nil {
			indexes[key] = r
		}
		p.tryToList(indexes[key], file, isFromTag)
	}
	p.compareRPMs(rpms)
	return p
}

const (
	uncoverableWarning = "an index for %s with the rule all would refuse the package %.80q: %v"
	clashWarning       = "publish would refuse %s together with %s, because both are %s for the same machines; build only one of them, or give each its own package name"
)

// compareRPMs is the counterpart of [Preview.tryToList] for all rpms of a release. It uses
// only their descriptions, because their index entries depend on their signatures.
func (p *Preview) compareRPMs(files []PackageFile) {
	var descriptions []packaging.Description
	for i, file := range files {
		descriptions = append(descriptions, file.Description)
		if err := file.checkVersionInName(); err != nil {
			p.warnf(uncoverableWarning, policy.IndexRPM, file.Name, err)
		}
		if rival := slices.IndexFunc(files[:i], file.clashesWith); rival >= 0 {
			p.warnf(clashWarning, filepath.Base(file.Path), filepath.Base(files[rival].Path), file.Name)
		}
	}
	p.Warnings = append(p.Warnings, WarnOfDistributions(descriptions, nil)...)
}

// clashesWith reports whether two rpms of one release cannot be published together. That is
// so if they have the same name and architecture, or the same name and version and one is
// noarch and the other for a processor. Builds for two distributions do not clash, because
// they belong in two indexes.
func (p PackageFile) clashesWith(other PackageFile) bool {
	if p.Name != other.Name {
		return false
	}
	distribution := DistributionOf(p.Version)
	otherDistribution := DistributionOf(other.Version)
	areBothKnown := distribution != "" && otherDistribution != ""
	if areBothKnown && distribution != otherDistribution {
		return false
	}
	if p.Architecture == other.Architecture {
		return true
	}
	architectures := []string{p.Architecture, other.Architecture}
	isForAllAndOne := slices.Contains(architectures, "noarch") && !slices.Contains(architectures, pkgname.RPMSourceArchitecture)
	return isForAllAndOne && p.Version == other.Version
}

// tryToList simulates [Repository.Add] for file without reading it, and adds a warning for
// each problem.
func (p *Preview) tryToList(r *Repository, file PackageFile, isFromTag bool) {
	name, err := r.nameInPool(file)
	if err != nil {
		p.warnf("publish would refuse a package: %v", err)
		return
	}
	entry, _ := r.writer.newEntry(strings.NewReader("any content"), name, file.Description, namingFieldsOf(file.Description)) // Only reading could fail.
	if err := r.checkCoverable(entry, file, isFromTag); err != nil {
		p.warnf(uncoverableWarning, r.format.Name, file.Name, err)
	}
	old := r.replacedBy(entry)
	// The file clashes with an earlier file of this release if it would replace that file.
	// r.given holds the earlier files.
	if rival, found := r.findGiven(entry, old); found {
		p.warnf(clashWarning, name, path.Base(rival.file), file.Name)
		return
	}
	r.insertEntry(entry, old)
	r.given = append(r.given, entry.file)
	// Mark only this file as new, so that Overlaps reports only its overlaps.
	r.entered = []string{entry.file}
	for _, o := range r.Overlaps() {
		if o.IsSameVersion {
			p.warnf(clashWarning, o.ForOne, o.ForAll, file.Name)
		}
	}
}

// warnf adds a warning unless p already has it, since each architecture may cause the same
// warning.
func (p *Preview) warnf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Warnings, text) {
		p.Warnings = append(p.Warnings, text)
	}
}

// checkCoverable returns an error if no decision could cover the entry p, even if its
// release is signed.
func (r *Repository) checkCoverable(p indexEntry, file PackageFile, isFromTag bool) error {
	entries, err := r.writer.parse(p)
	if err != nil {
		return err
	}
	if entry := entries[0]; entry.Irregular != "" {
		return fmt.Errorf("%s; change that in the build (in goreleaser's nfpms, package_name and file_name_template set the names)", entry.Irregular)
	}
	if pkgname.Package(file.Description).HasUnderscore() && !isFromTag {
		return errors.New("only the packages of a Git tag may have _ in their name or source; write a hyphen instead")
	}
	return file.checkVersionInName()
}

// checkVersionInName refuses a file name that has only the package's name and architecture,
// such as hello_amd64.deb. publish renames such a file, and the signer's decision does not
// have the new name.
func (p PackageFile) checkVersionInName() error {
	if fits, hasVersion := pkgname.Package(p.Description).FitsName(filepath.Base(p.Path)); fits && !hasVersion {
		return errors.New("its file name lacks the version; add the version in the build (in goreleaser's nfpms, with file_name_template)")
	}
	return nil
}

// namingFieldsOf returns minimal package metadata that contains only the information in d.
func namingFieldsOf(d packaging.Description) deb822.Paragraph {
	if d.Kind == packaging.Deb {
		return deb822.Paragraph{
			{Name: "Package", Value: d.Name},
			{Name: "Version", Value: d.Version},
			{Name: "Architecture", Value: d.Architecture},
			{Name: "Source", Value: d.Source + " (" + d.SourceVersion + ")"},
		}
	}
	return deb822.Paragraph{
		{Name: "pkgname", Value: d.Name},
		{Name: "pkgver", Value: d.Version},
		{Name: "arch", Value: d.Architecture},
		{Name: "pkgbase", Value: d.Source},
	}
}

// inspectAll returns the readable packages among some files. [Repository.Add] and [CheckPackage] report the others.
func inspectAll(paths []string) []PackageFile {
	var files []PackageFile
	for _, name := range paths {
		r := emptyFor(name)
		if r == nil {
			continue
		}
		if file, err := r.Inspect(name); err == nil {
			files = append(files, file)
		}
	}
	return files
}

// emptyFor returns an empty in-memory repository of the format that file belongs to, or nil
// if its name has none of the [Endings] of a package.
func emptyFor(file string) *Repository {
	for _, format := range indexformat.All() {
		if r, err := locate("", format.Name, "any"); err == nil && EndingOf(format, file) != "" {
			return r
		}
	}
	return nil
}

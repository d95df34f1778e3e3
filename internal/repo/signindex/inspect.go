package signindex

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// findFaults returns the package fields in x that package managers reject, without
// duplicates, sorted by package name and version. x must be an apt or pacman index. As a
// side effect it caches the digests of the packages, so that signing need not read the
// package lists again.
func (x *Index) findFaults() ([]lint.Finding, error) {
	report, err := inspectIndex(x.Format, x.Parsed.Content, x.open)
	if err != nil {
		return nil, err
	}
	x.digests = func() ([]attest.Digest, error) { return report.Files, nil }
	slices.SortFunc(report.Findings, func(a, b lint.Finding) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), x.Format.CompareVersions(a.Version, b.Version),
			cmp.Compare(a.File, b.File), cmp.Compare(a.Fault.Field, b.Fault.Field))
	})
	return slices.Compact(report.Findings), nil
}

// inspectIndex checks the entries of an index, whose main file is content, for fields that
// clients reject. It reads only one form (plain or compressed) of each package list,
// because the signer checks that the other forms have the same content.
func inspectIndex(format *indexformat.Format, content []byte, open repodir.OpenList) (all lint.Report, _ error) {
	// A pacman database has no separate lists.
	if format.SelfContained {
		return lint.InDatabase(bytes.NewReader(content))
	}
	release, err := repoindex.ParseRelease(content)
	if err != nil {
		return all, err
	}
	isRead := map[attest.Digest]bool{} // Lists of several architectures are often equal.
	for _, list := range release.Lists {
		// Read the first form of the list that exists. Stop early if the list is empty, or
		// was read already.
		for _, form := range append([]repoindex.File{list.File}, list.Packed...) {
			if form.Size == 0 || isRead[form.SHA256] {
				break
			}
			report, err := inspectList(form, open)
			if errors.Is(err, repoindex.ErrMissing) {
				continue
			}
			if err != nil {
				return all, fmt.Errorf("list %s: %w", form.Name, err)
			}
			all.Add(report)
			isRead[form.SHA256] = true
			break
		}
	}
	return all, nil
}

func inspectList(list repoindex.File, open repodir.OpenList) (lint.Report, error) {
	file, err := open(list)
	if err != nil {
		return lint.Report{}, err
	}
	defer file.Close()
	plain, err := repoindex.Unpack(list.Name, file)
	if err != nil {
		return lint.Report{}, err
	}
	return lint.InList(plain)
}

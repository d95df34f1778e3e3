package publish

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// warnOfHiddenFiles warns about the new files in difference that clients will not install. It
// skips the packages in earlier, which earlier rounds have added, because the user then means to
// add several versions.
func (x *IndexState) warnOfHiddenFiles(difference history.Difference, earlier map[string]bool) {
	var files, preferred []string
	for _, r := range difference.Outranked() {
		if !earlier[r.New.Name] {
			files = append(files, r.New.FileName)
			preferred = append(preferred, r.Other.Name+" "+r.Other.Version)
		}
	}
	x.warnOfOutranked(files, preferred)
	for _, r := range difference.SameVersions() {
		x.client.Progress.Warnf("%s replaces %s, which has the same version but other content; machines that have %s %s may never get the new file, so build it with a higher version",
			r.New.FileName, r.Other.FileName, r.Other.Name, r.Other.Version)
	}
}

// warnOfOlderGiven warns about each package for which the index has a higher version, for the
// same machines, than every file that the user passed. The user may wrongly expect clients
// to go back to the older version. It is called if no new index is needed.
func (d *draft) warnOfOlderGiven() {
	if d.change.IsRollback {
		return
	}
	given := map[string][]addedPackage{}
	for _, file := range d.added {
		given[file.Name] = append(given[file.Name], file)
	}
	var older, preferred []string
	for _, e := range slices.Backward(d.listed.Entries()) { // The newest version of a package comes last.
		isNotOutranked := func(file addedPackage) bool {
			return !d.Format.ServesAllOf(e.Architecture, file.Architecture) || d.Format.CompareVersions(file.Version, e.Version) >= 0
		}
		if files := given[e.Name]; len(files) > 0 && !slices.ContainsFunc(files, isNotOutranked) {
			older = append(older, files[0].given)
			preferred = append(preferred, e.Name+" "+e.Version)
			delete(given, e.Name)
		}
	}
	d.warnOfOutranked(older, preferred)
}

// warnOfOutranked sends one warning that clients will not install files, unless files is
// empty. preferred has the name and version of each package that clients install instead,
// in any order.
func (x *IndexState) warnOfOutranked(files, preferred []string) {
	if len(files) == 0 {
		return
	}
	slices.Sort(preferred)
	format := "clients stay on %s, which %s sorts above the versions of %s; if they are to get these files, build them with a higher version, or see reprosign rollback"
	if len(files) == 1 {
		format = "clients stay on %s, which %s sorts above the version of %s; if they are to get that file, build it with a higher version, or see reprosign rollback"
	}
	x.client.Progress.Warnf(format, signindex.AbbreviateList(slices.Compact(preferred)), x.Format.Name, signindex.AbbreviateList(files))
}

// maxChecked is the maximum number of added files that [Edit.warnOfContradicted] looks
// up. A publication with more files is a bulk import, not a single release.
const maxChecked = 100

// warnOfContradicted warns about the files, among the first maxChecked that e adds, for which
// rebuilders got different content. The signer reports such a file merely as uncovered (it
// has no decision to sign it), and advises an exemption by the admins. A user who followed
// that advice could ship a tampered build. The check is skipped if all packages of the
// index are covered.
func (e *Edit) warnOfContradicted(ctx context.Context, result *signindex.Result) {
	if result.Verdict == nil || result.Verdict.Covered == result.Verdict.Packages {
		return
	}
	c := e.client
	for _, p := range e.packages[:min(len(e.packages), maxChecked)] {
		digest, err := userfile.Digest(p.Path)
		if err != nil {
			continue // the file was read, and the result stands without this warning
		}
		if err := query.WarnIfContradicted(ctx, c.Conn, digest, p.Path, c.Progress.Warnf); err != nil {
			c.Progress.Warnf("%v", err)
			return
		}
	}
}

// withoutFilesOf returns the elements of entries whose files others does not list.
func withoutFilesOf(entries, others []repoindex.Entry) []repoindex.Entry {
	isListed := make(map[attest.Digest]bool, len(others))
	for i := range others {
		isListed[others[i].SHA256] = true
	}
	var rest []repoindex.Entry
	for i := range entries {
		if !isListed[entries[i].SHA256] {
			rest = append(rest, entries[i])
		}
	}
	return rest
}

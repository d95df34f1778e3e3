package signindex

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/lint"
)

// checkReadable refuses the index if it has a new entry that clients (apt or pacman) cannot
// use. If no such entry is new, it only warns, because a refusal would also block every
// fix. No entry counts as new if package publish wrote the index, because it has
// checked the files that it added. checkReadable does not check rpm indexes.
func (q *Request) checkReadable(ctx context.Context) error {
	// Only rpm has SignerReadsPackages.
	if q.isReadable || q.index.Format.SignerReadsPackages {
		return nil // The signer refuses an entry that clients cannot read.
	}
	findings, err := q.index.findFaults()
	if err != nil {
		// Check whether the signer's parser fails on the index too.
		if _, parseErr := q.index.ReadListing(); parseErr != nil {
			return nil //nolint:nilerr // The signer refuses this index, and reports the reason.
		}
		return fmt.Errorf("%s: %w", q.index.Path, err)
	}
	if len(findings) == 0 {
		return nil
	}
	newFindings, err := q.selectNew(ctx, findings)
	if err != nil {
		return err
	}
	if len(newFindings) > 0 {
		return q.refuseUnreadable(newFindings)
	}
	return q.warnOfUnreadable(findings)
}

// selectNew returns those of findings that the last signed index did not have. It returns
// none if this index is already signed, or if package publish wrote it.
func (q *Request) selectNew(ctx context.Context, findings []lint.Finding) ([]lint.Finding, error) {
	if q.Origin != nil {
		return nil, nil // Package publish has checked each file that it added.
	}
	status, err := q.status(ctx)
	if err != nil || status != nil && status.State == bus.IndexSigned {
		return nil, err
	}
	signed, err := q.findSignedFaults(ctx)
	if err != nil {
		return nil, err
	}
	// Compare by digest and field name, because a tool may move the file or spell the field
	// differently.
	key := func(f lint.Finding) string { return f.SHA256.String() + strings.ToLower(f.Fault.Field) }
	isSigned := map[string]bool{}
	for _, f := range signed {
		isSigned[key(f)] = true
	}
	return slices.DeleteFunc(slices.Clone(findings), func(f lint.Finding) bool { return isSigned[key(f)] }), nil
}

// findSignedFaults returns the findings for the last signed index. It does not verify that
// index, because a dishonest coordinator could only turn a refusal of the publisher's own
// mistake into a warning.
func (q *Request) findSignedFaults(ctx context.Context) ([]lint.Finding, error) {
	last, err := LastStatus(ctx, q.Client, q.IndexName)
	if err != nil || last == nil {
		return nil, err
	}
	signed := &Signed{name: q.IndexName, Request: last.Request}
	var report lint.Report
	err = downloadIndexFile(ctx, q.Client, signed)
	if err == nil {
		report, err = inspectIndex(q.index.Format, signed.Content, ListOpener(ctx, q.Client, signed))
	}
	if err != nil {
		return nil, publisher.AdviseRetry(fmt.Errorf("downloading the last signed %v: %w", q.IndexName, err))
	}
	return report.Findings, nil
}

func describeFinding(f lint.Finding) string {
	return words.Plain(fmt.Sprintf("clients cannot use the package %.80q in %s: %v", f.Name, path.Base(f.File), f.Fault))
}

func (q *Request) refuseUnreadable(found []lint.Finding) error {
	sentences := make([]string, len(found))
	for i, f := range found {
		sentences[i] = describeFinding(f)
	}
	err := publisher.Refusedf("%v is refused: %s", q.IndexName, AbbreviateList(sentences))
	return failure.Advise(err, "fix the package's metadata, build it again, and put the new file in its place")
}

func (q *Request) warnOfUnreadable(found []lint.Finding) error {
	shown := found[:min(len(found), maxExplained)]
	var sameName []repoindex.Entry
	err := q.index.Packages(func(e repoindex.Entry) error {
		if slices.ContainsFunc(shown, func(f lint.Finding) bool { return f.Name == e.Name }) {
			sameName = append(sameName, e)
		}
		return nil
	})
	if err != nil {
		return publisher.Refusedf("%v is refused: %w", q.IndexName, err)
	}
	for _, f := range shown {
		step := q.describeRemoval(f)
		if q.index.hidesLowerVersion(f, sameName) {
			step = fmt.Sprintf("an admin runs `%s`", q.rollbackCommand(f.Name+"="+f.Version))
		}
		q.Progress.Warnf("%s. It is listed already; to take it out, %s", describeFinding(f), words.Plain(step))
	}
	if more := len(found) - len(shown); more > 0 {
		q.Progress.Warnf("the index has %s that clients refuse", words.Count(more, "more field"))
	}
	return nil
}

// hidesLowerVersion reports whether the package of f is all that keeps some machines from
// seeing a lower version in listed as the newest. For example, 2.0 hides 1.0 unless 3.0 is
// listed too. The signer allows the removal of such a package only in a rollback, which
// needs the admins' permission.
func (x *Index) hidesLowerVersion(f lint.Finding, listed []repoindex.Entry) bool {
	return slices.ContainsFunc(listed, func(lower repoindex.Entry) bool {
		if lower.Name != f.Name || !x.Format.ShareClients(lower.Architecture, f.Architecture) {
			return false
		}
		// A version above f's keeps lower hidden if it serves the machines of either
		// package.
		outranksBoth := func(e repoindex.Entry) bool {
			servesTheirMachines := x.Format.ServesAllOf(e.Architecture, f.Architecture) || x.Format.ServesAllOf(e.Architecture, lower.Architecture)
			return e.Name == f.Name && servesTheirMachines && x.Format.CompareVersions(e.Version, f.Version) > 0
		}
		return x.Format.CompareVersions(lower.Version, f.Version) < 0 && !slices.ContainsFunc(listed, outranksBoth)
	})
}

// describeRemoval returns instructions for removing the package of f with the tool that
// wrote the index.
func (q *Request) describeRemoval(f lint.Finding) string {
	x := q.index
	if p := q.Origin; p != nil {
		args := slices.Concat(p.Command, []string{"--remove", path.Base(f.File)}, p.Name.Flags())
		return fmt.Sprintf("run `%s`", q.Invocation.Here(args...))
	}
	// Only pacman has SelfContained.
	if x.Format.SelfContained {
		database := filepath.Join(x.Root, filepath.Base(x.Path))
		return fmt.Sprintf("run `%s`, through repo-sign if you use that hook", words.Shell("repo-remove", database, f.Name))
	}
	query := fmt.Sprintf("Package (= %s), Version (= %s)", f.Name, f.Version)
	reprepro := words.Shell("reprepro", "removefilter", cmp.Or(x.Parsed.Codename, "CODENAME"), query)
	aptly := words.Shell("aptly", "repo", "remove", "REPOSITORY", f.Name+"_"+f.Version+"_"+f.Architecture)
	return fmt.Sprintf("use your repository's tool, as in `%s` or `%s`, and publish again", reprepro, aptly)
}

// AbbreviateList joins names with commas. After 20 names, it only gives the number of the
// remaining names.
func AbbreviateList(names []string) string {
	const named = 20
	if len(names) <= named {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:named], ", "), len(names)-named)
}

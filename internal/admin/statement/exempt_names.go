package statement

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// kindNames is the [Approval].Kind of an exemption by name, which lets the indexes of a
// suite list new versions of some packages without a rebuild, for a limited time. The kind
// is internal, and occurs in no signed statement.
const kindNames attest.ApprovalKind = "name-exemption"

// maxNamesFile bounds a file with names of packages, in bytes.
const maxNamesFile = 1 << 20

// Names are packages that the first admin wants to exempt by name.
type Names struct {
	Suite    string // may be empty if only one suite has indexes
	Packages []string
	File     string // a file with further package names, one per line
}

// IsZero reports whether no field of n is set.
func (n Names) IsZero() bool { return n.Suite == "" && n.Packages == nil && n.File == "" }

// read returns all names, sorted and each once.
func (n Names) read() ([]string, error) {
	all := slices.Clone(n.Packages)
	for _, name := range all {
		if err := attest.CheckPackageName(name); err != nil {
			return nil, failure.Usagef("--package: %w", err)
		}
	}
	if n.File != "" {
		listed, err := readNames(n.File)
		if err != nil {
			return nil, err
		}
		all = append(all, listed...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) == 0 {
		return nil, failure.Usagef("no package is named; pass --package NAME, or --packages-from with a file that has one name in each line")
	}
	if len(all) > attest.MaxExemptNames {
		return nil, failure.Usagef("%d packages are named, and one approval holds %d; split the list", len(all), attest.MaxExemptNames)
	}
	return all, nil
}

// readNames reads one name from each line. It skips empty lines, and comments, which begin with #.
func readNames(path string) (names []string, _ error) {
	data, err := userfile.ReadSaved(path, maxNamesFile)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(data), "\n") {
		uncommented, _, _ := strings.Cut(line, "#")
		name := strings.TrimSpace(uncommented)
		if name == "" {
			continue
		}
		if err := attest.CheckPackageName(name); err != nil {
			return nil, failure.Usagef("%s, line %d: %w", path, i+1, err)
		}
		names = append(names, name)
	}
	return names, nil
}

// suiteIn returns n.Suite or, if that is empty, the only suite of p that has indexes.
func (n Names) suiteIn(p *policy.Version) (string, error) {
	if n.Suite != "" {
		return n.Suite, nil
	}
	var suites []string
	for _, s := range p.Suites {
		if len(s.Indexes) > 0 {
			suites = append(suites, s.Name)
		}
	}
	if len(suites) == 0 {
		return "", failure.Usagef("policy %d has no repository index; add one with reprosign index add", p.Serial)
	}
	if len(suites) > 1 {
		return "", failure.Usagef("several suites have indexes; pass --suite with %s", words.Or(suites))
	}
	return suites[0], nil
}

// ExemptNames is like [Client.Exempt] for the first admin of an exemption by name. The
// other admins pass the file with the approval to Exempt.
func (c Client) ExemptNames(ctx context.Context, names Names, until, reason string, keys []string) (*Approval, error) {
	packages, err := names.read()
	if err != nil {
		return nil, err
	}
	period, err := periodUntil(until, attest.At(time.Now()))
	if err != nil {
		return nil, err
	}
	if err := checkReason(reason); err != nil {
		return nil, err
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	newest, err := c.Newest(ctx, conn)
	if err != nil {
		return nil, err
	}
	suite, err := names.suiteIn(newest)
	if err != nil {
		return nil, err
	}
	a := approvalOfNames(attest.NameExemption{Period: period, Log: newest.Log.Origin, Suite: suite, Packages: packages, Reason: reason})
	if err := a.Names.Check(); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	return a, c.approveNames(ctx, conn, newest, a, keys)
}

func approvalOfNames(x attest.NameExemption) *Approval {
	return &Approval{Approval: attest.Approval{Kind: kindNames, Reason: x.Reason, Until: x.Until}, Names: &x, Effect: "exempt"}
}

// approveNames shows what a, an exemption by name, changes, and signs it after
// confirmation. It submits a if that then has enough signatures. If a is still unsigned,
// it may first move a.Names.At forward.
func (c Client) approveNames(ctx context.Context, conn *bus.Conn, newest *policy.Version, a *Approval, keys []string) error {
	x := a.Names
	if err := newest.AdmitNameExemption(*x); err != nil {
		return err
	}
	earlier, err := fetchNameExemptions(ctx, conn, x.Suite)
	if err != nil {
		return err
	}
	now := attest.At(time.Now())
	var added, changed []string
	for _, name := range x.Packages {
		// For a name without an earlier exemption, this is the zero period.
		before := earlier[name]
		if before.Until > now {
			changed = append(changed, name)
		} else {
			added = append(added, name)
		}
		// x is not signed yet, so date it after the exemption it replaces, even within the
		// same second or with a slow clock.
		if a.Envelope == nil {
			x.At = max(x.At, before.At.Add(time.Second))
		}
	}
	if len(added) > 0 {
		c.showExemptedNames(x.Suite, added)
	}
	if len(changed) > 0 {
		a.Effect = "changed"
		c.Note("this sets a new end for %s in suite %s: %s", words.Count(len(changed), "exempt package"), x.Suite, strings.Join(changed, " "))
	}
	c.warnOfExemptedNames(x)
	if err := c.Ask(ctx, "Sign this exemption?"); err != nil {
		return err
	}
	return a.Approve(ctx, conn, newest, keys)
}

// fetchNameExemptions returns the newest exemption period of each package name that is
// exempt in suite. It may include exemptions that have ended. The result comes from the
// coordinator and is not verified.
func fetchNameExemptions(ctx context.Context, conn *bus.Conn, suite string) (map[string]attest.Period, error) {
	approvals, err := fetchApprovals(ctx, conn, suite)
	if err != nil {
		return nil, err
	}
	periods := map[string]attest.Period{}
	for _, e := range approvals {
		x, err := attest.ParseNameExemption(e.Payload)
		if err != nil || x.Suite != suite {
			continue
		}
		for _, name := range x.Packages {
			if x.Supersedes(periods[name]) {
				periods[name] = x.Period
			}
		}
	}
	return periods, nil
}

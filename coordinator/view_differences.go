package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// BuildView is a rebuilder's build of a release, as its statement describes it.
type BuildView struct {
	Rebuilder string
	Operator  string
	// View classifies the build, for example as agreeing with the others or differing from
	// them.
	View      policy.View
	Statement attest.Digest
	Rebuild   attest.Rebuild
	Log       *bus.LogOf // the end of the build log, if it is stored
}

// ComparisonView is a comparison of two versions of an artifact.
type ComparisonView struct {
	Number        int
	Name          string // of the artifact
	First, Second attest.Digest
	MadeBy        string          // the rebuilder that was last assigned to make it
	Outcome       string          // as in [bus.ComparisonResult]; empty until it is made
	Size          int64           // of the text
	Head          []byte          // the beginning of the text
	Cause         builddiff.Cause // the cause that the text shows; zero without a text
}

// BuildFileView is a file that explains the builds of a release, stored or requested.
type BuildFileView struct {
	Kind   string // as in [bus.BuildFile]
	Name   string // the artifact's name; for a .buildinfo, the rebuilder's name
	SHA256 attest.Digest
	Size   int64 // bytes
	Stored bool
	// Public is true if [Reader.OpenBuildFile] returns it once it is stored.
	Public bool
	// Dropped is true if it was removed to make room.
	Dropped bool
	// Requested is true if the upload is assigned to a rebuilder that has not reported a
	// problem.
	Requested bool
	// Problem is why the rebuilder FailedBy could not upload it.
	Problem, FailedBy string
	// Idle is the time since the upload was assigned or its last piece arrived. Before
	// either, it is the time since the file was listed as wanted.
	Idle time.Duration
}

// Explained is the progress of collecting the files that explain a release's builds.
type Explained struct {
	// Listed is true once the wanted files have been listed, which happens when a rebuilder
	// first polls for them.
	Listed bool
	// Ended is the time since the release ended.
	Ended time.Duration
	// Comparing is true if some rebuilder has recently offered to make comparisons.
	Comparing bool
	Files     []BuildFileView // without logs and the texts of comparisons
}

// DifferencesOf returns how the builds of release differ, and the likely cause if it is
// known.
func DifferencesOf(ctx context.Context, r Reader, release attest.Digest) (*bus.Differences, error) {
	builds, err := r.Builds(ctx, release)
	if err != nil {
		return nil, err
	}
	sets, err := r.Sets(ctx, release)
	if err != nil {
		return nil, err
	}
	published, err := r.Published(ctx, release)
	if err != nil {
		return nil, err
	}
	explained, err := r.Explained(ctx, release)
	if err != nil {
		return nil, err
	}
	// Read the comparisons after explained. Otherwise, if the coordinator listed them
	// between the two reads, they would seem to be missing from a complete list.
	comparisons, err := r.Comparisons(ctx, release)
	if err != nil {
		return nil, err
	}
	out := &bus.Differences{Builds: []bus.BuildOf{}, Environment: environmentRows(builds), Packages: explained.storedFile(bus.FilePackages, "")}
	for _, b := range builds {
		out.Builds = append(out.Builds, bus.BuildOf{
			Rebuilder: b.Rebuilder, Operator: b.Operator, View: string(b.View), Outcome: b.Rebuild.Outcome, Statement: b.Statement, Log: b.Log,
			BuildInfo: explained.storedFile(bus.FileBuildInfo, b.Rebuilder),
		})
	}
	out.Files, out.Alike = differingFiles(builds, sets, published)
	for i, f := range out.Files {
		out.Files[i].Comparisons = comparisonsOf(f, comparisons)
		for j, v := range f.Versions {
			// f.Versions shares its elements with out.Files[i], so this changes out.
			stored := explained.version(f.Name, v.SHA256)
			f.Versions[j].Stored = stored.Stored && stored.Public
		}
	}
	out.NotCompared, out.Pending = explained.notCompared(out.Files)
	// If a build differs but no file does, the difference is in a derived value (data that
	// rebuilders compute from a file and vote on, such as an rpm header), or in a claim
	// whose files are secret.
	if value := differingValue(builds, sets); len(out.Files) == 0 && value != "" {
		out.NotCompared = fmt.Sprintf(valueNotCompared, value)
	} else if len(out.Files) == 0 && anyDiffers(builds) {
		out.NotCompared = claimNotCompared
	}
	setLikelyCause(out, comparisons)
	return out, nil
}

func anyDiffers(builds []BuildView) bool {
	return slices.ContainsFunc(builds, func(b BuildView) bool { return b.View == policy.ViewDiffers })
}

// differingValue returns the alphabetically first name of a derived value that is not the
// same in all builds that produced artifacts, or "".
func differingValue(builds []BuildView, sets map[attest.Digest]attest.Artifacts) string {
	buildsWith, built := map[attest.Artifact]int{}, 0
	for _, b := range builds {
		// Count the builds that have at least one artifact.
		built += min(len(sets[b.Rebuild.Set]), 1)
		for _, a := range sets[b.Rebuild.Set] {
			buildsWith[a]++
		}
	}
	first := ""
	for a, n := range buildsWith {
		if n < built && attest.IsDerived(a.Name) && (first == "" || a.Name < first) {
			first = a.Name
		}
	}
	return first
}

// differingFiles compares the builds with each other and with published, the publisher's
// own files. Each distinct content under one file name is a version of that file. It
// returns the files that have several versions or are missing from a build, sorted by
// name, and the number of the other files. It returns nothing if no build produced a
// file.
//
// The versions of a file are ordered with the agreed one first, and then by descending
// number of rebuilders.
func differingFiles(builds []BuildView, sets map[attest.Digest]attest.Artifacts, published attest.Artifacts) (differing []bus.DifferingFile, alike int) {
	differing = []bus.DifferingFile{}
	agreed := map[attest.Digest]bool{} // files of the agreed set
	files := map[string]*bus.DifferingFile{}
	var built []string // rebuilders that built at least one file
	for _, b := range builds {
		set := sets[b.Rebuild.Set].Files()
		if len(set) == 0 {
			continue
		}
		built = append(built, b.Rebuilder)
		for _, a := range set {
			v := versionOf(files, a)
			v.Rebuilders = append(v.Rebuilders, b.Rebuilder)
			agreed[a.SHA256] = agreed[a.SHA256] || b.View == policy.ViewAgrees
		}
	}
	if len(built) == 0 {
		return differing, 0
	}
	for _, a := range published {
		versionOf(files, a).Published = true
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f := files[name]
		for _, rebuilder := range built {
			if !slices.ContainsFunc(f.Versions, func(v bus.FileVersion) bool { return slices.Contains(v.Rebuilders, rebuilder) }) {
				f.Absent = append(f.Absent, rebuilder)
			}
		}
		if len(f.Versions) == 1 && len(f.Absent) == 0 {
			alike++
			continue
		}
		slices.SortStableFunc(f.Versions, func(a, b bus.FileVersion) int {
			if agreed[a.SHA256] != agreed[b.SHA256] {
				if agreed[a.SHA256] {
					return -1
				}
				return 1
			}
			return cmp.Compare(len(b.Rebuilders), len(a.Rebuilders))
		})
		for i := range f.Versions {
			f.Versions[i].Letter = Letter(i)
		}
		differing = append(differing, *f)
	}
	return differing, alike
}

// versionOf returns the entry of files for the name and digest of a, and adds it if it is
// missing.
func versionOf(files map[string]*bus.DifferingFile, a attest.Artifact) *bus.FileVersion {
	if files[a.Name] == nil {
		files[a.Name] = &bus.DifferingFile{Name: a.Name}
	}
	f := files[a.Name]
	i := slices.IndexFunc(f.Versions, func(v bus.FileVersion) bool { return v.SHA256 == a.SHA256 })
	if i < 0 {
		i = len(f.Versions)
		f.Versions = append(f.Versions, bus.FileVersion{SHA256: a.SHA256, Size: a.Size})
	}
	return &f.Versions[i]
}

// Letter returns the label of the version or build with index i: A to Z, then AA, AB and so
// on.
func Letter(i int) string {
	const letters = 26
	if i < letters {
		return string(rune('A' + i))
	}
	return Letter(i/letters-1) + Letter(i%letters)
}

// comparisonsOf returns the comparisons of a file's versions.
func comparisonsOf(f bus.DifferingFile, all []ComparisonView) []bus.ComparisonOf {
	letters := map[attest.Digest]string{}
	for _, v := range f.Versions {
		letters[v.SHA256] = v.Letter
	}
	var out []bus.ComparisonOf
	for _, c := range all {
		if c.Name != f.Name || letters[c.First] == "" || letters[c.Second] == "" {
			continue
		}
		shown := bus.ComparisonOf{Number: c.Number, First: letters[c.First], Second: letters[c.Second], Outcome: c.Outcome}
		if c.Outcome != "" {
			shown.MadeBy = c.MadeBy
			shown.Size = c.Size
			shown.Head = excerptHead(builddiff.Excerpt(c.Head))
		}
		if c.Outcome == bus.Compared {
			shown.Cause = c.Cause.Sentence
		}
		out = append(out, shown)
	}
	return out
}

// These limit the excerpt of a comparison that lists show.
const (
	headLines = 40
	headBytes = 4 << 10
)

// excerptHead returns the first lines of text, up to headLines lines from its first
// headBytes bytes. It drops an incomplete last line unless that is the only one. It
// sanitizes the lines, because the text is untrusted.
func excerptHead(text []byte) string {
	text = text[:min(len(text), headBytes)]
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		// Stop at an incomplete line that is not the first, or after headLines lines.
		if out.Len() > 0 && !strings.HasSuffix(line, "\n") || strings.Count(out.String(), "\n") == headLines {
			break
		}
		line = strings.TrimRight(line, "\r\n")
		if line != "" {
			line = attest.CleanReason(strings.ReplaceAll(line, "\t", "    "))
		}
		out.WriteString(line + "\n")
	}
	return out.String()
}

// environmentRows returns a table that compares the build environments in the statements,
// with differing rows first. A row differs if two statements have different values. A
// missing value is no difference.
func environmentRows(builds []BuildView) []bus.EnvironmentRow {
	values := map[string][]string{}
	for i, b := range builds {
		reported := maps.Clone(b.Rebuild.Environment)
		if reported == nil {
			reported = map[string]string{}
		}
		reported["isolation"], reported["date"] = string(b.Rebuild.Isolation), b.Rebuild.Started.Time().Format(time.DateOnly)
		if !b.Rebuild.Inputs.IsZero() {
			reported["inputs"] = b.Rebuild.Inputs.String()
		}
		for name, value := range reported {
			if values[name] == nil {
				values[name] = make([]string, len(builds))
			}
			values[name][i] = value
		}
	}
	rows := []bus.EnvironmentRow{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		distinct := slices.Compact(slices.Sorted(slices.Values(values[name])))
		distinct = slices.DeleteFunc(distinct, func(v string) bool { return v == "" })
		rows = append(rows, bus.EnvironmentRow{Name: name, Differs: len(distinct) > 1, Values: values[name]})
	}
	slices.SortStableFunc(rows, func(a, b bus.EnvironmentRow) int {
		switch {
		case a.Differs == b.Differs:
			return 0
		case a.Differs:
			return -1
		}
		return 1
	})
	return rows
}

// These limit how long the upload of a file is still expected.
const (
	// requestWait applies to a file that is not yet assigned to a rebuilder. A rebuilder
	// polls for wanted files within seconds after its build.
	requestWait = 30 * time.Second
	// uploadWait applies to an assigned file. The rebuilder may have to download it first.
	uploadWait = 10 * time.Minute
)

// These are parts of the messages that tell a user why two versions of a differing file
// were not compared with diffoscope.
const (
	valueNotCompared = "The files are equal, but the derived value %s is not. A rebuilder is faulty or was changed; tell the operators."
	claimNotCompared = "The coordinators have only the digests of the publisher's files, so only the publisher can compare the files. " +
		"There, reprosign explain FILE lists the members that differ."
	agentsUpload = "Rebuilders ask every ten minutes what to upload, if they run a current version with the setting explain. " +
		"They keep a build for a week after its deadline; after that, request the release again."
	nobodyCompares = "The files that differ are stored, but no rebuilder compares files. Install the package diffoscope-minimal on a rebuilder's machine. " +
		"reprosign-rebuilder check then says whether its configuration and sandbox allow it."
)

// storedFile returns the digest and size of the stored file with the given kind and name,
// or nil. An empty name matches any name.
func (x Explained) storedFile(kind, name string) *bus.LogOf {
	for _, f := range x.Files {
		if f.Kind == kind && f.Stored && (name == "" || f.Name == name) {
			return &bus.LogOf{SHA256: f.SHA256, Size: f.Size}
		}
	}
	return nil
}

// version returns the entry for the artifact with the given name and digest, preferring a
// stored one. It returns the zero value if that version was not requested.
func (x Explained) version(name string, sha256 attest.Digest) (found BuildFileView) {
	for _, f := range x.Files {
		if f.Name == name && f.SHA256 == sha256 && f.Kind != bus.FileBuildInfo && !found.Stored {
			found = f
		}
	}
	return found
}

// notCompared explains why some versions in files lack a comparison. The versions of a
// file are the different contents that were built or published under its name. Each
// should be compared with the first version.
//
// reason describes one version without a comparison, preferably one whose comparison is
// not expected any more. It is empty if no comparison is missing. pending reports whether
// any comparison is expected soon.
func (x Explained) notCompared(files []bus.DifferingFile) (reason string, pending bool) {
	var waiting string
	for _, f := range files {
		for _, v := range f.Versions[1:] {
			switch why, soon := x.whyNotCompared(f, v); {
			case soon && waiting == "":
				waiting = why
			case !soon && reason == "":
				reason = why
			}
		}
	}
	reason = cmp.Or(reason, waiting)
	return reason, waiting != ""
}

// whyNotCompared returns the reason why version v of f is not compared with the first
// version, and whether the comparison is expected soon. reason is empty if the comparison
// is available.
func (x Explained) whyNotCompared(f bus.DifferingFile, v bus.FileVersion) (reason string, soon bool) {
	pair := []bus.FileVersion{f.Versions[0], v}
	prefix := artifactname.Short(f.Name) + " is not compared. "
	if i := slices.IndexFunc(pair, hasBadSize); i >= 0 {
		return prefix + fmt.Sprintf("Its version %s has %d bytes; rebuilders compare files of 1 byte to %d MiB. An operator can run diffoscope on the file in the rebuilder's spool.",
			pair[i].Letter, pair[i].Size, bus.MaxOutput>>20), false
	}
	i := slices.IndexFunc(f.Comparisons, func(c bus.ComparisonOf) bool { return c.First == v.Letter || c.Second == v.Letter })
	switch {
	// The comparison has finished.
	case i >= 0 && f.Comparisons[i].Outcome != "":
		return whyNoText(prefix, f.Comparisons[i]), false
	// The comparison is listed as wanted, but has not been made yet.
	case i >= 0:
		return x.whyPending(f.Name, pair)
	// The wanted comparisons have been listed, and this one exceeded the limits.
	case x.Listed:
		return prefix + fmt.Sprintf("A release gets at most %d comparisons, of %d GiB together.", maxPairs, MaxReleaseFiles>>30), false
	// Nothing is listed until a rebuilder polls. The release has just ended, so one may
	// still do that.
	case x.Ended < requestWait:
		return "Waiting for the rebuilders to upload " + artifactname.Short(f.Name) + ".", true
	}
	return prefix + "No rebuilder has offered its build. " + agentsUpload, false
}

// whyNoText returns prefix followed by the reason why the finished comparison c has no
// usable text, or "" if it has one.
func whyNoText(prefix string, c bus.ComparisonOf) string {
	switch {
	case c.Outcome == bus.ComparisonTimeout:
		return prefix + "diffoscope did not end in time on rebuilder " + c.MadeBy + ". Run it yourself on both versions."
	case c.Outcome == bus.ComparisonFailed && c.Size > 0:
		return prefix + "diffoscope failed on rebuilder " + c.MadeBy + "; its output says why."
	case c.Outcome == bus.ComparisonFailed:
		return prefix + "Rebuilders tried it three times without a result; the log of rebuilder " + c.MadeBy + " says why."
	case c.Size == 0:
		return prefix + "Its comparison was removed to make room for newer ones."
	}
	return ""
}

// whyPending returns the reason why the listed comparison of pair has not been made yet,
// and whether it is expected soon.
func (x Explained) whyPending(name string, pair []bus.FileVersion) (reason string, soon bool) {
	prefix, waiting := artifactname.Short(name)+" is not compared. ", ""
	for _, v := range pair {
		which := "version " + v.Letter
		if len(v.Rebuilders) == 0 {
			which = "the published file"
		}
		switch f := x.version(name, v.SHA256); {
		case f.Stored:
		case f.Dropped:
			return prefix + "It was removed to make room for newer files.", false
		// The upload is assigned and still expected, or may be assigned soon.
		case f.Requested && f.Idle < uploadWait, f.Problem == "" && f.Idle < requestWait:
			waiting = "Waiting for a rebuilder to upload " + which + " of " + artifactname.Short(name) + "."
		case f.Problem != "":
			return prefix + fmt.Sprintf("Rebuilder %s could not upload %s: %s.", f.FailedBy, which, strings.TrimSuffix(words.Plain(f.Problem), ".")), false
		default:
			return prefix + "No rebuilder has uploaded " + which + ". " + agentsUpload, false
		}
	}
	switch {
	case waiting != "":
		return waiting, true
	// Both versions are stored, and a rebuilder has recently offered to compare files.
	case x.Comparing:
		return fmt.Sprintf("Waiting for a rebuilder to compare %s. A large file takes minutes, and an interrupted comparison is repeated after %d hours.",
			name, comparisonLease/time.Hour), true
	}
	return prefix + nobodyCompares, false
}

// setLikelyCause draws a conclusion for the user from d, the differences between the builds
// of a release, and from the comparisons that diffoscope has made of its files. It sets
// d.RetryUseless and, as far as they are known, d.Cause, d.CauseCode and d.Advice.
func setLikelyCause(d *bus.Differences, comparisons []ComparisonView) {
	var kind builddiff.CauseKind
	// Prefer a cause that diffoscope has found. c has the cause only as text, so its kind
	// is looked up in comparisons.
	if f, c := leadingComparison(d.Files); c.Cause != "" {
		kind = comparisons[slices.IndexFunc(comparisons, func(v ComparisonView) bool { return v.Number == c.Number })].Cause.Kind
		d.Cause, d.Advice = causeOf(d.Files, f, c), kind.Advice(slices.ContainsFunc(f.Versions, onlyPublished))
		// A cause without a known kind gets the general code.
		d.CauseCode = cmp.Or(bus.Code(kind), bus.CodeOther)
	} else if i := slices.IndexFunc(d.Files, func(f bus.DifferingFile) bool { return len(f.Versions) == 1 }); i >= 0 {
		// No comparison has a cause, but this file has one version, so it differs only in
		// that some builds lack it.
		f := d.Files[i]
		d.Cause = artifactname.Short(f.Name) + " was not built by " + strings.Join(reason.OperatorsOf(d.Builds).Names(f.Absent), ", ") + "."
	}
	d.RetryUseless = retryUseless(d, kind)
}

// leadingComparison returns the first comparison that has a cause, and its file. It picks a
// package of debug symbols only if no other file has a cause, because debug symbols differ
// whenever their package does, and are less informative.
func leadingComparison(files []bus.DifferingFile) (file bus.DifferingFile, found bus.ComparisonOf) {
	for _, f := range files {
		for _, c := range f.Comparisons {
			if c.Cause != "" && (found.Cause == "" || isDebug(file.Name) && !isDebug(f.Name)) {
				file, found = f, c
			}
		}
	}
	return file, found
}

func isDebug(name string) bool {
	return strings.Contains(name, "-dbgsym_") || strings.Contains(name, "-debug-")
}

// causeOf phrases the cause of comparison c for the whole release. If there are other
// differences, the text names the file f and, if necessary, the two compared versions.
func causeOf(files []bus.DifferingFile, f bus.DifferingFile, c bus.ComparisonOf) string {
	text, which := c.Cause, f.Name
	if len(f.Versions) > 2 {
		which += ", versions " + c.First + " and " + c.Second
	}
	if len(files) > 1 || len(f.Versions) > 2 || len(f.Absent) > 0 {
		text = which + ": " + text
	}
	if len(files) > 1 {
		text += " The release has " + words.Count(len(files)-1, "more differing file") + "."
	}
	return text
}

// onlyPublished reports whether no rebuilder built v, one variant of a file's content, so
// that only the publisher has it.
func onlyPublished(v bus.FileVersion) bool { return len(v.Rebuilders) == 0 }

// retryUseless reports whether the same request would probably end in the same way. kind is
// the leading cause of the differences, if known. A retry uses the same source and the same
// build environment, so it helps only against faults of machines.
func retryUseless(d *bus.Differences, kind builddiff.CauseKind) bool {
	var built, failed, differ int
	for _, b := range d.Builds {
		switch {
		case b.Outcome == attest.BuildFailed:
			failed++
		case b.Outcome == attest.Built && b.View == string(policy.ViewDiffers):
			built, differ = built+1, differ+1
		case b.Outcome == attest.Built:
			built++
		}
	}
	switch {
	// Nobody built files. A retry is useless if each rebuilder that reported says that
	// the build itself failed, and not its machine.
	case built == 0:
		return failed > 0 && failed == len(d.Builds)
	case len(d.Files) == 0: // the builds are equal, so they can differ only from the publisher's own build
		return differ > 0
	// No rebuilder reproduced a file that is already published.
	case slices.ContainsFunc(d.Files, func(f bus.DifferingFile) bool { return slices.ContainsFunc(f.Versions, onlyPublished) }):
		return true
	}
	// An operator can change a machine's tools, but not what the source records about its build.
	return kind == builddiff.CauseDate || kind == builddiff.CauseFileOrder || kind == builddiff.CauseLineOrder
}

package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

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

package repoindex

import "github.com/reprosign/reprosign/attest"

// Limits of a whole index. They bound the memory of callers that keep its entries. All
// architectures of Debian 12 together have 600,000 entries, with 60 MB of names, versions,
// architectures and file names.
const (
	maxEntries = 2 << 20
	maxFiles   = 1 << 20   // different file names
	maxText    = 128 << 20 // bytes in names, versions, architectures and file names
)

// indexTally enforces the rules that span all entries of an index: the limits above, and
// that each file name has only one digest.
type indexTally struct {
	entries, text int
	digests       map[string]attest.Digest // by file name
}

// newTally returns a tally whose map is preallocated for the entries of the longest list,
// because growing the map takes twice the time.
func newTally(lists []List) indexTally {
	const typicalEntrySize = 768 // bytes
	var longest int64
	for _, l := range lists {
		longest = max(longest, l.Size)
	}
	return indexTally{digests: make(map[string]attest.Digest, min(longest, MaxList)/typicalEntrySize)}
}

// addEntry counts an entry, and returns an error if the index now breaks a rule.
func (t *indexTally) addEntry(e Entry) error {
	if err := t.count(e); err != nil {
		return err
	}
	return t.addFile(e)
}

// count adds e to the totals and checks their limits. Unlike [indexTally.addEntry] it does
// not check the file's digest, so use it alone only for a repetition of an entry that
// addEntry has accepted.
func (t *indexTally) count(e Entry) error {
	t.entries++
	t.text += len(e.Name) + len(e.Version) + len(e.Architecture) + len(e.File)
	if e.Source != e.Name || e.SourceVersion != e.Version {
		t.text += len(e.Source) + len(e.SourceVersion)
	}
	if t.entries > maxEntries || t.text > maxText {
		return malformed("index has more than %d entries, or more than %d bytes of names and versions", maxEntries, maxText)
	}
	return nil
}

// addFile records the digest of e's file. It returns an error if the file was listed with
// another digest, or if there are too many files.
func (t *indexTally) addFile(e Entry) error {
	if t.digests == nil {
		t.digests = make(map[string]attest.Digest)
	}
	key := e.File
	if key == "" {
		// Key an entry without a file name by its digest. The NUL prevents a collision with
		// a real name.
		key = "\x00" + e.SHA256.String()
	}
	if earlier, known := t.digests[key]; known && earlier != e.SHA256 {
		return malformed("file %.80q is listed with two different SHA256 values", e.File)
	}
	t.digests[key] = e.SHA256
	if len(t.digests) > maxFiles {
		return malformed("index has more than %d files", maxFiles)
	}
	return nil
}

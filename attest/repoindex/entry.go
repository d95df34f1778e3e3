package repoindex

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// ErrMalformed indicates that an index is damaged, or that clients could parse it in
// different ways. Retrying with the same index does not help.
var ErrMalformed = errors.New("malformed repository index")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrMalformed, fmt.Errorf(format, args...))
}

// Entry is one package in an index. A client installs the file with this digest, even if the
// entry gives it the name of another package. So check all fields, not only the digest.
type Entry struct {
	List          string // name of the Packages file, as in the Release file; empty for pacman
	Name          string
	Version       string
	Architecture  string
	Source        string // source package, or pacman's pkgbase
	SourceVersion string
	File          string // path below the root of the repository
	Size          int64  // bytes
	SHA256        attest.Digest
	SHA512        attest.Digest512 // zero if the entry has none

	// Served is set only in an index for dnf and zypper, whose packages have an embedded
	// signature. It is the digest of the signed file that clients download, while SHA256 is
	// the digest of the file as it was built.
	Served attest.Digest
	// HasSignature is true if the entry contains a signature of the package. pacman then
	// checks this signature instead of SHA256.
	HasSignature bool
	// HasFileList is true if the entry of a pacman database lists the package's files, as
	// in NAME.files.
	HasFileList bool
	// Irregular is empty for a normal entry. Otherwise it gives the reason why the entry
	// cannot match any file that the log has decided to sign: for example, its name has
	// capital letters, or its file name has an escape such as %3a. The other fields may
	// then contain any text, so do not use them as a path or as an argument of a program.
	Irregular string
	// Relations is the entry's dependency fields in the text form of
	// docs/spec/relations.md. If the entry is correct, packaging.Relations returns the same
	// text for the package file.
	Relations string
	// Text is the hash of the entry's text, which is its cache key for [Recall].
	// [Release.ReadAgain] sets it. An entry whose Text is zero cannot be cached.
	Text TextID
}

// Limits of the text in an entry, in bytes.
const (
	maxWord = 512  // name, version, architecture, source and its version
	maxPath = 4096 // PATH_MAX
)

// markIrregular sets e.Irregular to the field name what followed by reason. It does nothing
// if reason is nil or e is already irregular.
func (e *Entry) markIrregular(what string, reason error) {
	if reason != nil && e.Irregular == "" {
		e.Irregular = what + " " + reason.Error()
	}
}

// setSize parses text into e.Size. An invalid size is not an error but makes the entry
// irregular, because clients install the file with the listed digest even without a size.
func (e *Entry) setSize(text []byte) {
	size, err := parseSize(text)
	if err == nil && size == 0 {
		err = errors.New("is missing or zero")
	}
	e.Size = size
	e.markIrregular("size", err)
}

// setSHA512 parses the optional SHA-512. An invalid value makes the entry irregular.
func (e *Entry) setSHA512(text []byte) {
	if len(text) == 0 {
		return
	}
	if err := e.SHA512.UnmarshalText(text); err != nil {
		e.SHA512 = attest.Digest512{}
		e.markIrregular("SHA512", errors.New("is not 128 hexadecimal digits in lower case"))
	}
}

// setSHA256 parses text into e.SHA256. A digest with capitals makes the entry irregular. A
// missing or otherwise invalid digest is an error, because the caller could not check
// whether the file has been withdrawn.
func (e *Entry) setSHA256(text []byte) error {
	if err := e.SHA256.UnmarshalText(text); err != nil {
		// A digest with capitals is still read, so that the caller can compare it with withdrawals.
		if err := e.SHA256.UnmarshalText(bytes.ToLower(text)); err != nil {
			e.SHA256 = attest.Digest{}
		}
		e.markIrregular("SHA256", errors.New("has capitals, so it matches no file for clients"))
	}
	if e.SHA256.IsZero() {
		return fmt.Errorf("package %.80q has no SHA256 of 64 hexadecimal digits, so withdrawals cannot be checked", e.Name)
	}
	return nil
}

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

// alphabet is a set of ASCII characters that are allowed in a name, version or path.
type alphabet [128]bool

func alphabetOf(characters string) *alphabet {
	var a alphabet
	for _, c := range characters {
		a[c] = true
	}
	return &a
}

const (
	lowerAlphanumeric = "0123456789abcdefghijklmnopqrstuvwxyz"
	alphanumeric      = lowerAlphanumeric + "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

var (
	firstCharacters = alphabetOf(alphanumeric)
	debianName      = alphabetOf(lowerAlphanumeric + "+-.")  // dpkg treats Foo as foo
	underscoredName = alphabetOf(lowerAlphanumeric + "+-._") // Debian names as clients accept them, with underscores
	debianVersion   = alphabetOf(alphanumeric + "+-.:~")
	pacmanName      = alphabetOf(alphanumeric + "+-._@")
	pacmanVersion   = alphabetOf(alphanumeric + "+-._:~")
	architecture    = alphabetOf(lowerAlphanumeric + "-_") // pacman has x86_64
	pathCharacters  = alphabetOf(alphanumeric + "+-.:~_@^=,/")
)

// checkWord returns an error unless text consists of characters of a and begins with a
// letter or digit. The message has no subject; the caller prefixes the field's name.
func (a *alphabet) checkWord(text string) error {
	if text == "" {
		return errors.New("is missing")
	}
	for i, c := range text {
		if c >= 128 || !a[c] {
			return fmt.Errorf("%.80q has the character %q", text, c)
		}
		if i == 0 && !firstCharacters[c] {
			return fmt.Errorf("%.80q begins with %q", text, c)
		}
	}
	return nil
}

// checkPath returns an error unless name is a plain relative path. It may contain only
// pathCharacters, must begin with a letter or digit, and may have no element that is empty
// or begins with a dot. This rules out parent directories, percent escapes and URLs with a
// host, which could lead a client to another place.
func checkPath(name string) error {
	if err := pathCharacters.checkWord(name); err != nil {
		return err
	}
	if strings.Contains(name, "//") || strings.Contains(name, "/.") || strings.HasSuffix(name, "/") {
		return fmt.Errorf("%.80q has a part that is empty or begins with a dot", name)
	}
	return nil
}

// parseSize reads a count of bytes in decimal digits. An empty text is 0.
func parseSize(text []byte) (int64, error) {
	const tooLarge = 1e15 // no file is this large, and n cannot overflow below it
	var n int64
	for _, c := range text {
		isDigit := c >= '0' && c <= '9'
		n = 10*n + int64(c-'0')
		if !isDigit || n >= tooLarge {
			return 0, fmt.Errorf("%.80q is not a number of bytes", text)
		}
	}
	return n, nil
}

// isBlank reports whether r is ASCII white space, which apt skips.
func isBlank(r rune) bool { return r == ' ' || r >= '\t' && r <= '\r' }

// isControl reports whether r is a control character of ASCII.
func isControl(r rune) bool { return r < ' ' || r == 0x7f }

// toLower converts ASCII letters to lower case in place. Like the clients, it leaves other
// letters unchanged.
func toLower(text []byte) []byte {
	for i, c := range text {
		if c >= 'A' && c <= 'Z' {
			text[i] += 'a' - 'A'
		}
	}
	return text
}

package apt

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
)

// maxSourcesFile is the size limit of a file of apt's sources, in bytes.
const maxSourcesFile = 16 << 20

// sourcesEntry is the position at which an apt source is configured. It is used to find the
// source's Signed-By option, which selects the keys that apt accepts for it. apt 2 does not
// report that option, but it reports this position, and has checked the syntax there.
type sourcesEntry struct {
	file   string
	number int // of the line, or of the stanza in a .sources file; it begins with 1
}

// parseSourcesEntry parses apt's form FILE:NUMBER. A malformed number becomes 0, which
// [findSignedBy] rejects.
func parseSourcesEntry(text string) sourcesEntry {
	colon := strings.LastIndexByte(text, ':')
	number, _ := strconv.Atoi(text[colon+1:])
	return sourcesEntry{file: text[:max(colon, 0)], number: number}
}

// signedBy is the option Signed-By of a source, see sources.list(5). It is the zero value if the source has none.
type signedBy struct {
	embedded string // an armored keyring
	// keyring files
	paths []string
	keys  []pgpissuer.KeyID // the keys that are listed by fingerprint
}

func readSignedBy(file string, number int) (signedBy, error) {
	text, err := userfile.ReadFile(file, maxSourcesFile)
	if err != nil {
		return signedBy{}, err
	}
	return findSignedBy(string(text), filepath.Ext(file) == ".sources", number)
}

// findSignedBy returns the Signed-By of the entry with the given number in text, the
// content of a sources file. isDeb822 is true for the stanza format of .sources files, and
// false for the one-line format.
func findSignedBy(text string, isDeb822 bool, number int) (signedBy, error) {
	entries := strings.Split(text, "\n")
	valueIn := valueInLine
	if isDeb822 {
		entries = splitStanzas(text)
		valueIn = valueInStanza
	}
	if number < 1 || number > len(entries) {
		return signedBy{}, fmt.Errorf("apt's sources have no entry %d", number)
	}
	return parseSignedBy(valueIn(entries[number-1])), nil
}

var (
	// optionsOfLine matches the options in brackets after the type of a one-line source.
	optionsOfLine = regexp.MustCompile(`^\s*\S+\s+\[((?:"[^"]*"|[^]"])*)\]`)
	optionWord    = regexp.MustCompile(`(?:"[^"]*"|[^\s"])+`)
	// fieldOfStanza matches a Signed-By field with its continuation lines.
	fieldOfStanza = regexp.MustCompile(`(?im)^Signed-By[ \t]*:(.*(?:\n[ \t].*)*)`)
)

// valueInLine returns the value of signed-by in a one-line source. As in apt, the last value counts.
func valueInLine(line string) (value string) {
	options := optionsOfLine.FindStringSubmatch(line)
	if options == nil {
		return ""
	}
	for _, word := range optionWord.FindAllString(options[1], -1) {
		name, given, _ := strings.Cut(unescape(strings.ReplaceAll(word, `"`, "")), "=")
		if name == "signed-by" {
			value = given
		}
	}
	return value
}

// splitStanzas returns the stanzas of a .sources file without their comments. Like apt, it does not count a
// stanza that has only comments, and takes a line of blanks for a continuation line.
func splitStanzas(text string) (stanzas []string) {
	var stanza strings.Builder
	for line := range strings.Lines(text + "\n\n") {
		line = strings.TrimRight(line, "\r\n")
		switch {
		case strings.HasPrefix(line, "#"):
		case line != "":
			stanza.WriteString(line + "\n")
		case stanza.Len() > 0:
			stanzas = append(stanzas, stanza.String())
			stanza.Reset()
		}
	}
	return stanzas
}

// valueInStanza returns the value of Signed-By. As in apt, the last value counts.
func valueInStanza(stanza string) (value string) {
	for _, field := range fieldOfStanza.FindAllStringSubmatch(stanza, -1) {
		value = field[1]
	}
	return value
}

// emptyLine matches a line with only a dot, which stands for an empty line of an embedded
// keyring.
var emptyLine = regexp.MustCompile(`(?m)^\s*\.\s*$`)

func parseSignedBy(value string) (s signedBy) {
	if strings.Contains(value, "-----BEGIN PGP PUBLIC KEY BLOCK-----") {
		return signedBy{embedded: emptyLine.ReplaceAllString(value, "")}
	}
	isSeparator := func(r rune) bool { return r == ',' || unicode.IsSpace(r) }
	for word := range strings.FieldsFuncSeq(value, isSeparator) {
		if filepath.IsAbs(word) {
			s.paths = append(s.paths, word)
			continue
		}
		// A final "!" tells apt to exclude the key's subkeys. It is not part of the
		// fingerprint.
		fingerprint := strings.ToUpper(strings.TrimSuffix(word, "!"))
		s.keys = append(s.keys, pgpissuer.KeyIDOf(fingerprint))
	}
	return s
}

package lint

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
)

const (
	// maxAptWord is the longest name, version or section that fits into apt's cache, in bytes.
	maxAptWord = 1<<16 - 2
	md5Digits  = 32
	// longestField is the longest name for which checkField has a rule.
	longestField = "triggers-pending"
)

var (
	nameCharacters     = alphabetOf(lettersAndDigits + "+-._")
	versionCharacters  = alphabetOf(lettersAndDigits + "+-.:~")
	revisionCharacters = alphabetOf(lettersAndDigits + "+.~")
)

// InControl returns the faults in text, the control file of a Debian package. A [Fault] is
// a field that apt or dpkg cannot parse. The result includes the faults that an index entry
// with these fields would have.
func InControl(text string) []Fault {
	var faults []Fault
	for fields := range paragraphs(text) {
		faults = slices.Concat(faults, faultsInEntry(fields), faultsInArchiveFields(fields), faultsInEnding(text, fields[len(fields)-1]))
	}
	return faults
}

// faultsInEnding returns a fault if dpkg would reject the end of the control file text,
// whose last field is last.
func faultsInEnding(text string, last deb822.Field) []Fault {
	// rest is the white space that follows the line feed of the last non-blank line.
	_, rest, hasLineFeed := strings.Cut(text[len(blanks.trimRight(text)):], "\n")
	hasLineOfBlanks := len(strings.TrimLeft(rest, "\n")) > 1 // dpkg overlooks the last byte.
	switch {
	case !hasLineFeed || hasLineOfBlanks:
		return []Fault{{Client: "dpkg", Field: last.Name, Value: last.Value, Rule: "end the control file with one line feed"}}
	// The last field is empty, and the file ends directly after its line.
	case last.Value == "\n" && rest == "":
		return []Fault{{Client: "dpkg", Field: last.Name, Rule: "leave the empty field out"}}
	}
	return nil
}

// paragraphs yields the paragraphs of text. Each is valid only until the next is yielded.
// Unlike package deb822, it copies nothing, and keeps the line feeds around a value, which
// matter to dpkg.
func paragraphs(text string) iter.Seq[deb822.Paragraph] {
	return func(yield func(deb822.Paragraph) bool) {
		var fields deb822.Paragraph
		var end, valueBegin int // offsets in text
		for line := range strings.Lines(text) {
			end += len(line)
			switch {
			case !blanks.matchesFirst(line):
				name, value, _ := strings.Cut(line, ":")
				value = lineBlanks.trimLeft(value)
				valueBegin = end - len(value)
				fields = append(fields, deb822.Field{Name: blanks.trimRight(name), Value: value})
			// Skip blank lines between paragraphs.
			case len(fields) == 0:
			case line == "\n" || line == "\r\n":
				if !yield(fields) {
					return
				}
				fields = fields[:0]
			// A continuation line extends the last field's value.
			default:
				fields[len(fields)-1].Value = text[valueBegin:end]
			}
		}
		if len(fields) > 0 {
			yield(fields)
		}
	}
}

// valueOf is a faster [deb822.Paragraph.Get] that also trims trailing white space,
// including the line feed.
func valueOf(fields deb822.Paragraph, name string) string {
	for _, f := range fields {
		if equalFoldASCII(f.Name, name) {
			return blanks.trimRight(f.Value)
		}
	}
	return ""
}

// faultsInEntry returns the faults in the fields that an index copies from a package.
func faultsInEntry(fields deb822.Paragraph) []Fault {
	var faults []Fault
	for _, f := range fields {
		if fault := checkField(f, fields); fault != nil {
			fault.Field = f.Name
			faults = append(faults, *fault)
		}
	}
	return faults
}

// checkField returns the fault in f, or nil. all is the paragraph that contains f. The
// caller must set the fault's Field.
func checkField(f deb822.Field, all deb822.Paragraph) *Fault {
	if len(f.Name) > len(longestField) {
		return nil
	}
	value := blanks.trimRight(f.Value)
	if len(f.Name) == 1 {
		return &Fault{Client: "dpkg", Value: value, Rule: "give the field a name of at least two characters"}
	}
	var buffer [len(longestField)]byte // strings.ToLower would allocate for each line of a list.
	switch string(appendLower(buffer[:0], f.Name)) {
	case "package":
		return checkName(value)
	case "version":
		return checkVersion(value)
	case "depends", "pre-depends", "recommends", "suggests", "enhances":
		return relationField{hasAlternatives: true}.check(value)
	case "conflicts", "breaks", "replaces":
		return relationField{}.check(value)
	case "provides":
		return checkProvides(value)
	// These are obsolete names for Recommends and Suggests.
	case "recommended", "optional":
		return relationField{hasAlternatives: true, isUnknownToApt: true}.check(value)
	case "essential", "protected":
		return checkChoice(value, "yes", "no")
	case "multi-arch":
		return checkMultiArch(value, valueOf(all, "Architecture"))
	case "priority", "class":
		return checkPriority(value)
	case "section":
		return checkLength(value)
	case "description-md5":
		return checkDescriptionDigest(value)
	case "conffiles":
		return checkConffiles(value)
	case "status", "config-version", "triggers-pending", "triggers-awaited":
		return &Fault{Client: "dpkg", Value: value, Rule: "leave the field out, because only dpkg may write it"}
	}
	return nil
}

func appendLower(to []byte, text string) []byte {
	for _, c := range []byte(text) {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		to = append(to, c)
	}
	return to
}

// equalFoldASCII reports whether text equals the ASCII string word, ignoring case.
// Comparing the lengths excludes non-ASCII letters such as ſ, which Unicode folds to s.
func equalFoldASCII(text, word string) bool {
	return len(text) == len(word) && strings.EqualFold(text, word)
}

func isName(text string) bool {
	return alphanumeric.matchesFirst(text) && nameCharacters.matchesAll(text)
}

func checkName(name string) *Fault {
	if isName(name) {
		return nil
	}
	return &Fault{
		Client: "dpkg", Value: name, Rule: "write a name of letters, digits and +-.",
		Spelling: strings.TrimLeft(nameCharacters.joinWords(name, "-"), "+-._"),
	}
}

// isVersion follows parseversion in dpkg's parsehelp.c.
func isVersion(text string) bool {
	if epoch, rest, found := strings.Cut(text, ":"); found {
		if n, err := strconv.ParseInt(epoch, 10, 32); err != nil || n < 0 {
			return false
		}
		text = rest
	}
	if hyphen := strings.LastIndexByte(text, '-'); hyphen >= 0 && !revisionCharacters.matchesAll(text[hyphen+1:]) {
		return false
	}
	return digits.matchesFirst(text) && versionCharacters.matchesAll(text)
}

func checkVersion(version string) *Fault {
	if isVersion(version) {
		return nil
	}
	return &Fault{
		Client: "dpkg", Value: version, Spelling: respellVersion(version),
		Rule: "write a version that begins with a digit, such as 1.0 or 2:1.0~rc1-3",
	}
}

// respellVersion returns a valid version that resembles a text, or "".
func respellVersion(text string) string {
	version := versionCharacters.joinWords(strings.TrimLeft(text, "vV"), ".")
	version = strings.TrimRight(version, "-")
	if !isVersion(version) {
		return ""
	}
	return version
}

func checkChoice(value string, choices ...string) *Fault {
	if value == "" || slices.ContainsFunc(choices, func(choice string) bool { return equalFoldASCII(value, choice) }) {
		return nil
	}
	return &Fault{Client: "dpkg", Value: value, Rule: "write " + strings.Join(choices, " or ")}
}

func checkMultiArch(value, architecture string) *Fault {
	if architecture == "all" {
		return checkChoice(value, "no", "foreign", "allowed")
	}
	return checkChoice(value, "no", "foreign", "allowed", "same")
}

// checkPriority accepts any text, as dpkg does, unless something follows a priority that dpkg knows.
func checkPriority(value string) *Fault {
	for _, known := range [...]string{"required", "important", "standard", "optional", "extra", "unknown"} {
		if len(value) > len(known) && equalFoldASCII(value[:len(known)], known) {
			return &Fault{Client: "dpkg", Value: value, Spelling: known}
		}
	}
	return nil
}

func checkLength(word string) *Fault {
	if len(word) <= maxAptWord {
		return nil
	}
	return &Fault{Client: "apt", Value: word, Rule: fmt.Sprintf("write at most %d bytes", maxAptWord)}
}

func checkDescriptionDigest(value string) *Fault {
	if value == "" || len(blanks.trimLeft(value)) == md5Digits {
		return nil
	}
	return &Fault{Client: "apt 2.6", Value: value, Rule: "write 32 hexadecimal digits, or leave the field out"}
}

// conffileLines matches a valid Conffiles value: continuation lines that each have a path
// and a digest.
var conffileLines = regexp.MustCompile(`\A(\n ..+ .*[^ \n])*\z`)

func checkConffiles(value string) *Fault {
	if conffileLines.MatchString(value) {
		return nil
	}
	return &Fault{Client: "dpkg", Value: value, Rule: "leave the field out, and list the paths in the file conffiles"}
}

// faultsInArchiveFields checks the fields in which dpkg expects one word for each part of a
// split package. An index replaces these fields, so only the control file shows what dpkg
// will read.
func faultsInArchiveFields(fields deb822.Paragraph) []Fault {
	parts := 0
	for _, name := range []string{"Filename", "Size", "MD5sum", "MSDOS-Filename"} {
		if !fields.Has(name) {
			continue
		}
		value := valueOf(fields, name)
		words := len(strings.FieldsFunc(value, blanks.has))
		// The field is empty, or has another number of words than an earlier one of these
		// fields.
		if words == 0 || parts != 0 && words != parts {
			return []Fault{{Client: "dpkg", Field: name, Value: value, Rule: "leave the field out, because it belongs in the index"}}
		}
		parts = words
	}
	return nil
}

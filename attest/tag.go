package attest

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// MaxTagText is the size limit of a tag's text in bytes.
const MaxTagText = 16 << 10

// Tag is an annotated Git tag of a commit, without a signature. Its syntax is stricter than
// git's, so that people and all versions of git interpret the text in the same way.
type Tag struct {
	Commit  string // 40 or 64 lower-case hexadecimal digits
	Name    string // see [CheckTagName]
	Tagger  string // the name of a person or team
	Email   string
	At      Time
	Zone    string // the tagger's offset from UTC, such as +0100
	Message string // ends with a line feed
}

var (
	tagLines  = regexp.MustCompile(`^object (.*)\ntype commit\ntag (.*)\ntagger (.*) <(.*)> ([1-9][0-9]{0,9}) (.*)\n\n`)
	tagCommit = regexp.MustCompile(`^([0-9a-f]{40}|[0-9a-f]{64})$`)
	tagZone   = regexp.MustCompile(`^[+-](0[0-9]|1[0-4])[0-5][0-9]$`)
)

// ParseTag parses the text of a tag object. It accepts exactly the output of [Tag.Text].
// Errors wrap [ErrMalformed].
func ParseTag(text string) (Tag, error) {
	if err := checkTagSize(text); err != nil {
		return Tag{}, err
	}
	m := tagLines.FindStringSubmatch(text)
	if m == nil {
		return Tag{}, malformed("the tag does not start with the lines object, type commit, tag and tagger, and an empty line")
	}
	at, _ := strconv.ParseInt(m[5], 10, 64) // cannot fail: tagLines allows at most ten digits
	t := Tag{Commit: m[1], Name: m[2], Tagger: m[3], Email: m[4], At: Time(at), Zone: m[6], Message: text[len(m[0]):]}
	if err := t.check(); err != nil {
		return Tag{}, err
	}
	return t, nil
}

// Text returns the tag object up to its signature: the bytes that are signed. Errors wrap
// [ErrMalformed].
func (t Tag) Text() (string, error) {
	if err := t.check(); err != nil {
		return "", err
	}
	text := fmt.Sprintf("object %s\ntype commit\ntag %s\ntagger %s <%s> %d %s\n\n%s", t.Commit, t.Name, t.Tagger, t.Email, t.At, t.Zone, t.Message)
	if err := checkTagSize(text); err != nil {
		return "", err
	}
	return text, nil
}

func checkTagSize(text string) error {
	if len(text) > MaxTagText {
		return malformed("the tag has %d bytes, at most %d allowed", len(text), MaxTagText)
	}
	return nil
}

func (t Tag) check() error {
	if err := CheckTagName(t.Name); err != nil {
		return err
	}
	switch {
	case !tagCommit.MatchString(t.Commit):
		return malformed("commit %q is not 40 or 64 lower-case hexadecimal digits", clip(t.Commit))
	case !isTaggerPart(t.Tagger) || !isTaggerPart(t.Email):
		return malformed("tagger %q with address %q: each needs 1 to %d bytes, without angle brackets, control characters and outer spaces",
			clip(t.Tagger), clip(t.Email), MaxText)
	case t.At < 1 || t.At > math.MaxUint32:
		return malformed("the tag has no time between 1970 and 2106")
	case !tagZone.MatchString(t.Zone):
		return malformed("time zone %q is not of the form +0100", clip(t.Zone))
	}
	return checkTagMessage(t.Message)
}

func isTaggerPart(s string) bool {
	return s != "" && len(s) <= MaxText && isPrintable(s) && !strings.ContainsAny(s, "<>") && s == strings.Trim(s, " ")
}

func checkTagMessage(message string) error {
	lines, ended := strings.CutSuffix(message, "\n")
	if !ended {
		return malformed("the tag's message does not end with a line feed")
	}
	for line := range strings.SplitSeq(lines, "\n") {
		if !isPrintable(strings.ReplaceAll(line, "\t", " ")) {
			return malformed("the tag's message is not UTF-8 or contains a control character")
		}
		// Git recognizes four different lines with this prefix as the start of a signature.
		// Later versions may add more, so every such line is refused.
		if strings.HasPrefix(line, "-----BEGIN ") {
			return malformed("the tag's message has the line %q, which git could take for the start of a signature", clip(line))
		}
	}
	return nil
}

// CheckTagName returns an error unless s can name an approved tag: it follows
// git-check-ref-format(1), does not start with a hyphen, and is printable ASCII of at most
// [MaxText] bytes.
func CheckTagName(s string) error {
	if err := checkText("tag name", s); err != nil {
		return err
	}
	if !isGitTagName(s) {
		return malformed("git does not allow the tag name %q", s)
	}
	return nil
}

// isGitTagName reports whether git allows s as the name of a tag. s must have passed
// checkText.
func isGitTagName(s string) bool {
	if strings.ContainsAny(s, `~^:?*[\`) || strings.Contains(s, "..") || strings.Contains(s, "@{") {
		return false
	}
	if strings.HasPrefix(s, "-") || strings.HasSuffix(s, ".") {
		return false
	}
	for part := range strings.SplitSeq(s, "/") {
		if part == "" || strings.HasPrefix(part, ".") || strings.HasSuffix(part, ".lock") {
			return false
		}
	}
	return true
}

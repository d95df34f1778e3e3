package lookalike

import (
	"bufio"
	"bytes"
	"errors"
	"regexp"
)

// gitObject matches the first line of a tag, a commit or the certificate of a signed push.
var gitObject = regexp.MustCompile(`^(?:(?:object|tree) (?:[0-9a-fA-F]{40}|[0-9a-fA-F]{64})|certificate version 0\.1)\n`)

// checkGit rejects a file whose signature Git could accept as that of a tag, a commit or a
// push.
//
// Checking the first line is not enough, because git verify-tag does not parse a tag that
// is given by its hash. It only searches for a "tagger" line before the first empty line
// and the first zero byte.
func checkGit(r *bufio.Reader) error {
	refuse := func(why string) error {
		return &Error{"Git would read it as a signed object: " + why, "begin the file with an empty line, or compress it"}
	}
	if head, _ := r.Peek(len("object \n") + 64); gitObject.Match(head) {
		return refuse("its first line looks like the first line of a tag, a commit or a push")
	}
	for !begins(r, "\n") {
		tagger := begins(r, "tagger ")
		// A line that is longer than the buffer arrives in several parts.
		for continues := true; continues; {
			part, err := r.ReadSlice('\n')
			if tagger && bytes.IndexByte(part, '<') >= 0 {
				return refuse(`a line of its first paragraph is like "tagger NAME <ADDRESS>"`)
			}
			continues = errors.Is(err, bufio.ErrBufferFull)
			// The search ends at a zero byte, or at the end of the file.
			if bytes.IndexByte(part, 0) >= 0 || !continues && !bytes.HasSuffix(part, []byte("\n")) {
				return nil
			}
		}
	}
	return nil
}

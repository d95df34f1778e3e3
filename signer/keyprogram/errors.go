package keyprogram

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/signer/key"
)

const (
	// maxMessage is how many bytes of the program's standard error an error keeps.
	maxMessage = 600
	// minSecretWord is the length of the shortest word of a secret that is removed from messages. The
	// shorter words of a credentials file, such as "default", also occur in ordinary sentences.
	minSecretWord = 8
)

// errorsByExitStatus maps the exit statuses of a key program, the external program that
// signs through a key service, to errors (docs/spec/key-program.md). Any other failure of
// the program is [key.ErrUnavailable].
var errorsByExitStatus = map[int]error{
	2:  key.ErrMisconfigured,
	10: key.ErrLocked,
	11: key.ErrUnauthorized,
	12: failure.Mark(key.ErrMisconfigured, ErrNoKey),
}

// runError converts err, the failure of request r, into an error that wraps a sentinel of
// package key. message is the program's sanitized standard error, and may be empty.
func runError(r request, err error, message string) error {
	kind, found := errorsByExitStatus[process.ExitStatus(err)]
	if !found {
		kind = key.ErrUnavailable
	}
	if message == "" {
		message = err.Error()
	}
	return fmt.Errorf("%w: key program, %s %s: %s", kind, r.operation, r.id, message)
}

// withoutSecrets returns the end of a program's standard error as one line. It redacts the
// [secretWords] of each secret, because a script prints them as soon as somebody debugs it
// with set -x.
func withoutSecrets(stderr []byte, secrets ...[]byte) string {
	message := string(stderr)
	for _, secret := range secrets {
		for _, word := range secretWords(string(secret)) {
			message = strings.ReplaceAll(message, word, "[secret]")
		}
	}
	message = strings.Join(strings.Fields(message), " ")
	if len(message) > maxMessage {
		message = "…" + strings.ToValidUTF8(message[len(message)-maxMessage:], "")
	}
	return words.Plain(message)
}

// secretWords returns the strings to redact for secret: the whole secret, and its long
// words, in case it is a file such as JSON or INI.
func secretWords(secret string) []string {
	if secret == "" {
		return nil
	}
	all := []string{secret}
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`="',:[]`, r) }
	for word := range strings.FieldsFuncSeq(secret, isSeparator) {
		if len(word) >= minSecretWord {
			all = append(all, word)
		}
	}
	return all
}

package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

const (
	// MaxSecret is the largest size of a secret file, in bytes.
	MaxSecret = 64 << 10

	// credentialScheme marks a systemd credential in the place of a path.
	credentialScheme = "credential:"
	// credentialsDirectory is the variable by which systemd names the
	// directory of a unit's credentials.
	credentialsDirectory = "CREDENTIALS_DIRECTORY"

	ownerOnly    os.FileMode = 0o077 // bits that a secret file must not have
	notForOthers os.FileMode = 0o007 // bits that a systemd credential must not have
)

// ErrExposed reports that the mode of a secret file lets other users access it.
var ErrExposed = errors.New("others can read it")

// ReadSecretFile returns the content of a file with a key or a similar secret, normalized
// by [input.CleanSecret]. path is one of these:
//
//   - a regular file or a pipe that only its owner can access
//   - "-" for standard input, which must be such a file or pipe
//   - "credential:ID" for a credential that systemd passed to this unit (LoadCredential= or
//     LoadCredentialEncrypted=)
//
// The content must have 1 to MaxSecret bytes. Errors never contain it.
func ReadSecretFile(path string) ([]byte, error) {
	return readCleaned(path, neverPublic)
}

// ReadPassphraseFile is like [ReadSecretFile], but does not normalize the content, because
// every byte of a passphrase or PIN may matter. Pass the result to [input.Passphrases]
// or [input.PIN]. It refuses the same files as [savedtext.Normalize].
func ReadPassphraseFile(path string) ([]byte, error) {
	saved, err := readSecret(path, neverPublic)
	if err != nil {
		return nil, err
	}
	text, err := savedtext.Normalize(saved)
	clear(text)
	if err != nil {
		clear(saved)
		return nil, fmt.Errorf("reading a secret: %s: %w", path, err)
	}
	return saved, nil
}

func neverPublic([]byte) bool { return false }

// readCleaned is [readSecret] followed by [input.CleanSecret].
func readCleaned(path string, isPublic func([]byte) bool) ([]byte, error) {
	saved, err := readSecret(path, isPublic)
	if err != nil {
		return nil, err
	}
	defer clear(saved)
	text, err := input.CleanSecret(saved)
	if err != nil {
		return nil, fmt.Errorf("reading a secret: %s: %w", path, err)
	}
	if len(text) == 0 {
		return nil, fmt.Errorf("reading a secret: %s %w", path, errEmpty)
	}
	return text, nil
}

// readSecret returns the unmodified content of a secret file. It refuses a file that other
// users can access, unless isPublic returns true for the content.
func readSecret(path string, isPublic func([]byte) bool) ([]byte, error) {
	forbidden := ownerOnly
	if strings.HasPrefix(path, credentialScheme) {
		// systemd gives the unit's user access through an access list, which appears in the mode as group
		// bits. These bits are harmless, because nobody else can enter the directory.
		forbidden = notForOthers
	}
	path, err := SecretFile(path)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("reading a secret: %w", err)
	}
	defer f.Close()
	// The checks use the open file and not its path, so that nobody can swap the file before it is read.
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("reading a secret: %w", err)
	}
	isPipe := info.Mode()&os.ModeNamedPipe != 0
	if !info.Mode().IsRegular() && !isPipe {
		return nil, fmt.Errorf("reading a secret: %s is not a regular file", path)
	}
	data, err := io.ReadAll(io.LimitReader(f, MaxSecret+1))
	if err != nil {
		return nil, fmt.Errorf("reading a secret: %w", err)
	}
	if len(data) > MaxSecret {
		return nil, fmt.Errorf("reading a secret: %s has more than %d bytes", path, MaxSecret)
	}
	mode := info.Mode().Perm()
	isExposed := mode&forbidden != 0
	if isExposed && !isPublicText(data, isPublic) {
		clear(data)
		return nil, fmt.Errorf("reading a secret: %s has mode %04o, %w: replace the secret, or if you are sure that nobody has read it, run chmod 600 %s", path, mode, ErrExposed, path)
	}
	// A file with nothing but a line break counts as empty.
	if len(input.WholeSecret(data)) == 0 {
		return nil, fmt.Errorf("reading a secret: %s %w", path, errEmpty)
	}
	return data, nil
}

// isPublicText reports whether isPublic accepts saved after [input.CleanSecret].
func isPublicText(saved []byte, isPublic func([]byte) bool) bool {
	text, err := input.CleanSecret(saved)
	return err == nil && isPublic(text)
}

// ReadOptionalSecret is [ReadPassphraseFile] for a secret that may be absent. It returns nil for an
// empty path and for an empty file.
func ReadOptionalSecret(path string) ([]byte, error) { return readOptional(path, ReadPassphraseFile) }

// ReadOptionalKey is like [ReadOptionalSecret], but uses [ReadSecretFile], so the secret may
// be binary.
func ReadOptionalKey(path string) ([]byte, error) { return readOptional(path, ReadSecretFile) }

func readOptional(path string, read func(path string) ([]byte, error)) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	data, err := read(path)
	if errors.Is(err, errEmpty) {
		return nil, nil
	}
	return data, err
}

var errEmpty = errors.New("is empty")

// SecretFile returns the file that path refers to: /dev/stdin for "-", the credential's
// file for "credential:ID", and otherwise path itself.
func SecretFile(path string) (string, error) {
	if path == "-" {
		return "/dev/stdin", nil
	}
	id, ok := strings.CutPrefix(path, credentialScheme)
	if !ok {
		return path, nil
	}
	dir := os.Getenv(credentialsDirectory)
	if dir == "" {
		return "", fmt.Errorf("reading %s: systemd passed no credentials; the unit needs LoadCredential=%s:/path", path, id)
	}
	// The name must not lead out of the directory of the credentials.
	if !isFileName(id) {
		return "", fmt.Errorf("reading %s: the name of a credential must not contain a slash", path)
	}
	return filepath.Join(dir, id), nil
}

// isFileName reports whether name is the name of a file directly in a directory.
func isFileName(name string) bool {
	if name == "" || name == "." || name == ".." {
		return false
	}
	return name == filepath.Base(name)
}

// CheckSecretFlag returns an error if one of values, the arguments of a flag that takes a
// secret file, is not an existing file. The error does not repeat the value, which may be
// the secret itself. Empty values, "-" and credentials are accepted.
func CheckSecretFlag(flag string, values ...string) error {
	for i, path := range values {
		if path == "" || path == "-" || strings.HasPrefix(path, credentialScheme) {
			continue
		}
		if _, err := os.Stat(path); err != nil {
			which := "its value"
			if len(values) > 1 {
				which = fmt.Sprintf("value %d of %d", i+1, len(values))
			}
			return fmt.Errorf("--%s takes a file, but %s names none (%w); if you gave the secret itself, change it: others can see arguments",
				flag, which, errors.Unwrap(err))
		}
	}
	return nil
}

// WriteSecretFile writes a new file of mode 0600 and returns when it is on the
// disk. An existing file is never replaced: it may be the only copy of a key.
func WriteSecretFile(path string, data []byte) error {
	err := durable.File{Path: path, Data: data, Mode: 0o600, NoReplace: true}.Write()
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("writing a secret: %s exists already and is not replaced; rename or remove it first if it is not needed", path)
	}
	if err != nil {
		return fmt.Errorf("writing a secret: %w", err)
	}
	return nil
}

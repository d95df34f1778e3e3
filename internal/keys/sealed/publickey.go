package sealed

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/plugin"
	"filippo.io/age/tag"
	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// MaxKeyFile is the size of the largest file with a holder's public keys, in bytes.
const MaxKeyFile = 256 << 10

const keyAdvice = "encryption requires an age key (age-keygen), or an SSH key of type ssh-ed25519 or ssh-rsa"

// keyStart matches the beginning of a public key.
var keyStart = regexp.MustCompile(`(^|\s)age1\w{50}|ssh-(ed25519|rsa) AAAA`)

// unusableError is the error for a well-formed SSH key that cannot be used to encrypt a
// share.
type unusableError struct{ error }

// ReadHolder reads the public keys of a holder, a person to whom a share of a sealed file's
// key is encrypted. keyFile has one key on each line: age recipients, and SSH keys as in
// authorized_keys. SSH keys that age cannot encrypt to are left out with a warning, if
// others remain. Errors do not quote the file's lines, because the file may be a private
// key.
func ReadHolder(name, keyFile string, warn func(format string, args ...any)) (Holder, error) {
	if looksLikePrivateKey(keyFile) || looksLikePrivateKey(name) {
		return Holder{}, failure.Usagef("a private key was given in place of a holder's file; replace that key, because others can see arguments")
	}
	if _, err := parseKey(keyFile); err == nil {
		return Holder{}, failure.Usagef("the key of %s was given in place of a file; write it to a file, and name that", name)
	}
	text, err := userfile.ReadText(keyFile, MaxKeyFile)
	if err != nil {
		return Holder{}, failure.Usagef("the key of %s: %w", name, err)
	}
	keys, unusable, err := parseKeys(string(text))
	if err != nil {
		return Holder{}, failure.Usagef("the key of %s in %s: %w", name, keyFile, err)
	}
	for _, reason := range unusable {
		warn("a key of %s in %s is left out: %v", name, keyFile, reason)
	}
	h := Holder{Name: name, Keys: keys}
	if err := h.check(); err != nil {
		return Holder{}, failure.New(failure.Usage, err)
	}
	// Encrypt once now, so that a missing plugin or keys that age cannot combine are
	// detected before anyone enters a share.
	if _, err := h.Encrypt(nil); err != nil {
		return Holder{}, failure.Usagef("encrypting to the keys of %s in %s: %w", name, keyFile, err)
	}
	return h, nil
}

// Encrypt returns an armored age file that each of the holder's keys decrypts.
func (h Holder) Encrypt(plain []byte) ([]byte, error) {
	var recipients []age.Recipient
	for _, key := range h.Keys {
		r, err := recipient(key)
		if err != nil {
			return nil, err
		}
		recipients = append(recipients, r)
	}
	return encrypt(plain, recipients...)
}

// EncryptTo encrypts plain to key, a public key in a form that [ReadHolder] accepts, and
// returns an armored age file. An error about a malformed key does not quote it.
func EncryptTo(key string, plain []byte) ([]byte, error) {
	keys, _, err := parseKeys(key)
	if err != nil {
		return nil, err
	}
	return Holder{Keys: keys}.Encrypt(plain)
}

func looksLikePrivateKey(text string) bool {
	return slices.ContainsFunc([]string{"AGE-SECRET-KEY-", "AGE-PLUGIN-", "PRIVATE KEY", "PuTTY-User-Key-File"},
		func(mark string) bool { return strings.Contains(text, mark) })
}

// parseKeys returns the distinct public keys in text, and an error in unusable for each SSH
// key that it skips.
func parseKeys(text string) (keys []string, unusable []error, err error) {
	switch {
	case strings.Contains(text, "-----BEGIN PGP"):
		return nil, nil, failure.Advise(errors.New("it is an OpenPGP key"), keyAdvice)
	case looksLikePrivateKey(text):
		return nil, nil, failure.Advise(errors.New("it is a private key, which must stay with its holder"),
			"ask for the public key: the file that ends in .pub, or the output of age-keygen -y")
	case strings.Contains(text, "BEGIN SSH2 PUBLIC KEY"):
		return nil, nil, failure.Advise(errors.New("it is not in OpenSSH's format"), "convert it with ssh-keygen -i -f FILE")
	}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		switch key, err := parseKey(line); {
		case errors.As(err, new(unusableError)):
			unusable = append(unusable, fmt.Errorf("line %d: %w", i+1, err))
		case err != nil:
			return nil, nil, failure.Advise(fmt.Errorf("line %d: %w", i+1, err), keyAdvice)
		case !slices.Contains(keys, key):
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, nil, failure.Advise(errors.Join(append([]error{errors.New("no usable key")}, unusable...)...), keyAdvice)
	}
	return keys, unusable, nil
}

// parseKey returns the public key in line, in the canonical form in which it is stored and
// compared.
func parseKey(line string) (string, error) {
	line = strings.TrimPrefix(line, "Public key: ") // as age-keygen prints it
	if len(keyStart.FindAllString(line, 2)) > 1 {   // the second would be taken for a comment
		return "", errors.New("several keys; put each on its own line")
	}
	if strings.HasPrefix(line, "age1") {
		key := strings.Fields(line)[0]
		if _, err := recipient(key); err != nil {
			return "", errors.New("the age key is mistyped or incomplete")
		}
		return key, nil
	}
	public, _, options, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return "", errors.New("not a public key of age or SSH")
	}
	if certificate, ok := public.(*ssh.Certificate); ok {
		public = certificate.Key
	}
	switch kind := public.Type(); {
	case slices.Contains(options, "cert-authority"):
		return "", unusableError{errors.New("it belongs to a certificate authority, not to the holder")}
	case strings.HasPrefix(kind, "sk-"):
		return "", unusableError{fmt.Errorf("a key of type %s is on a FIDO token, which can only sign", kind)}
	case kind != ssh.KeyAlgoED25519 && kind != ssh.KeyAlgoRSA:
		return "", unusableError{fmt.Errorf("age cannot encrypt to a key of type %s", kind)}
	}
	key := sshLine(public)
	if _, err := recipient(key); err != nil {
		return "", unusableError{errors.New("it is an RSA key of less than 2048 bits, or not valid")}
	}
	return key, nil
}

func sshLine(key ssh.PublicKey) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

// recipient parses a public key, distinguishing the key types as the age program does. For
// a plugin's key, the plugin runs only when something is encrypted.
func recipient(key string) (age.Recipient, error) {
	switch {
	case strings.HasPrefix(key, "ssh-"):
		return agessh.ParseRecipient(key)
	case strings.HasPrefix(key, "age1pq1"):
		return age.ParseHybridRecipient(key)
	case strings.HasPrefix(key, "age1tag1"), strings.HasPrefix(key, "age1tagpq1"):
		return tag.ParseRecipient(key)
	// A plugin's key has the form age1NAME1DATA. In a native key, 1 occurs only once, as
	// Bech32's separator.
	case strings.Count(key, "1") > 1:
		return plugin.NewRecipient(key, &plugin.ClientUI{})
	}
	return age.ParseX25519Recipient(key)
}

// DescribeKey returns a short form of a holder's key: for SSH the fingerprint that ssh-keygen -l
// prints, for age the key or, if it is long, its two ends.
func DescribeKey(key string) string {
	if public, _, _, _, err := ssh.ParseAuthorizedKey([]byte(key)); err == nil {
		return public.Type() + " " + ssh.FingerprintSHA256(public)
	}
	const end = 40
	if len(key) > 2*end {
		return key[:end] + "..." + key[len(key)-end:]
	}
	return key
}

package pgexternal

import (
	"bytes"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/jackc/pgpassfile"

	"github.com/reprosign/reprosign/internal/base/config"
)

// Passwords are the passwords with which the processes log in.
type Passwords struct {
	Coordinator string `json:"coordinator"`
	Dashboard   string `json:"dashboard"`
}

// NewPasswords generates passwords.
func NewPasswords() Passwords { return Passwords{rand.Text(), rand.Text()} }

func (p Passwords) byLogin() map[string]string {
	return map[string]string{CoordinatorLogin: p.Coordinator, DashboardLogin: p.Dashboard}
}

// marker returns the role comment by which an installation recognizes its own roles. It is
// derived from the passwords, because the installation's name would not do: a second init
// with the same name has other keys. Every login can read the comment.
func (p Passwords) marker() string {
	return fmt.Sprintf("reprosign installation %.8x", mac([]byte(p.Coordinator), p.Dashboard))
}

// Passfile returns the content of a passfile. It names no host, so it also serves after a failover.
func Passfile(login, password string) []byte {
	return fmt.Appendf(nil, "*:*:%s:%s:%s\n", database, escapeField(login), escapeField(password))
}

func escapeField(s string) string { return strings.NewReplacer(`\`, `\\`, `:`, `\:`).Replace(s) }

// ReadPassword returns the first password of a login in a passfile.
func ReadPassword(file, login string) (string, error) {
	text, err := config.ReadSecretFile(file)
	if err != nil {
		return "", err
	}
	parsed, err := pgpassfile.ParsePassfile(bytes.NewReader(text))
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	for _, e := range parsed.Entries {
		if e.Username == login || e.Username == "*" {
			return e.Password, nil
		}
	}
	return "", fmt.Errorf("%s has no password for %s", file, login)
}

// scramVerifier returns the SCRAM-SHA-256 verifier of password, as the server stores it
// (RFC 5803). Like psql's \password, we send only the verifier, because servers may log
// statements.
func scramVerifier(password string) (string, error) {
	const iterations = 4096 // PostgreSQL's default
	salt := []byte(rand.Text())
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return "", err
	}
	stored := sha256.Sum256(mac(salted, "Client Key"))
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", iterations, encode(salt), encode(stored[:]), encode(mac(salted, "Server Key"))), nil
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

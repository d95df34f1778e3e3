package anchor

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// Log is a log of a Rekor v2 server. Public logs accept entries for some months. Then a new
// log with another address and key follows.
type Log struct {
	URL   string             // entries are sent to <URL>/api/v2/log/entries
	Key   attest.VerifierKey // Ed25519; its name is the log's origin
	Start time.Time          // the log accepts entries from then on
	End   time.Time          // the log accepts no entries from then on; zero if not known
}

// trustedRoot holds the needed fields of a Sigstore trusted root. Other fields are ignored.
type trustedRoot struct {
	Logs []struct {
		BaseURL   string `json:"baseUrl"`
		PublicKey struct {
			KeyDetails string `json:"keyDetails"`
			RawBytes   []byte `json:"rawBytes"`
			ValidFor   struct {
				Start time.Time `json:"start"`
				End   time.Time `json:"end"`
			} `json:"validFor"`
		} `json:"publicKey"`
	} `json:"tlogs"`
}

// ParseTrustedRoot returns the Rekor v2 logs in a Sigstore trusted root, the JSON file that
// lists Sigstore's logs and their keys. It recognizes these logs by their Ed25519 key. A
// log's origin is the host name in its address.
func ParseTrustedRoot(data []byte) ([]Log, error) {
	var root trustedRoot
	if err := json.Unmarshal(data, &root); err != nil {
		return nil, fmt.Errorf("reading trusted root: %w", savedtext.PlainJSONError(err))
	}
	var logs []Log
	for _, l := range root.Logs {
		if l.PublicKey.KeyDetails != "PKIX_ED25519" {
			continue
		}
		u, err := url.Parse(l.BaseURL)
		if err != nil {
			return nil, fmt.Errorf("reading trusted root: %w", err)
		}
		public, err := x509.ParsePKIXPublicKey(l.PublicKey.RawBytes)
		if err != nil {
			return nil, fmt.Errorf("reading trusted root: key of log %s: %w", l.BaseURL, err)
		}
		key, err := attest.NewVerifierKey(u.Hostname(), public)
		if err != nil {
			return nil, fmt.Errorf("reading trusted root: key of log %s: %w", l.BaseURL, err)
		}
		logs = append(logs, Log{l.BaseURL, key, l.PublicKey.ValidFor.Start, l.PublicKey.ValidFor.End})
	}
	return logs, nil
}

// currentLog returns the log that accepts entries at the time now. If several do, it
// returns the one that started last.
func currentLog(logs []Log, now time.Time) (Log, error) {
	var found *Log
	for i, l := range logs {
		open := !now.Before(l.Start) && (l.End.IsZero() || now.Before(l.End))
		if open && (found == nil || l.Start.After(found.Start)) {
			found = &logs[i]
		}
	}
	if found == nil {
		return Log{}, errors.New("the trusted root has no Rekor v2 log that accepts entries now; get a newer trusted root from the log's operators")
	}
	return *found, nil
}

package webhook

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/httpclient"
)

// Limits of a request.
const (
	requestTimeout  = 15 * time.Second
	connectTimeout  = 5 * time.Second
	idleTimeout     = time.Minute
	maxHeader       = 16 << 10
	maxResponseBody = 4 << 10 // bytes that are read and discarded, so that the connection can be reused
)

// sender posts notices, the JSON messages about events, to one URL. It signs them according
// to the Standard Webhooks specification.
type sender struct {
	http     *http.Client
	url      string
	host     string // the only part of the URL that is logged; the rest may contain a secret
	endpoint string // hash of the URL; identifies the receiver in signatures and in the database
	key      attest.SigningKey
	verifier string   // the public key, in the format of the Standard Webhooks libraries
	public   *url.URL // the dashboard's base URL; nil if there is none
}

func newSender(r Receiver, public *url.URL) (*sender, error) {
	u, err := checkURL(r.URL)
	if err != nil {
		return nil, err
	}
	verifier, ok := r.Key.Public().(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("its key is not an Ed25519 key; create one with `openssl genpkey -algorithm ed25519`")
	}
	const idBytes = 8
	id := sha256.Sum256([]byte(r.URL))
	return &sender{
		// The client follows no redirects, so only the configured receiver can accept a
		// notice.
		http: httpclient.New(httpclient.Options{
			Proxy: true, DialTimeout: connectTimeout, HandshakeTimeout: connectTimeout, Timeout: requestTimeout, IdleTimeout: idleTimeout,
			MaxConns: maxInFlight, MaxHeader: maxHeader,
		}),
		url: r.URL, host: u.Host, endpoint: hex.EncodeToString(id[:idBytes]), public: public,
		key: r.Key, verifier: "whpk_" + base64.StdEncoding.EncodeToString(verifier),
	}, nil
}

// checkURL parses and validates a receiver's URL. It allows plain http only for a loopback
// address. Notices are public, but without TLS anybody on the network path could suppress
// them.
func checkURL(s string) (*url.URL, error) {
	u, err := url.Parse(s)
	if err != nil || u.Host == "" || u.User != nil || u.Fragment != "" {
		return nil, errors.New("its URL is not of the form https://host/path")
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !httpclient.IsLoopback(u)) {
		return nil, fmt.Errorf("its URL, at %s, must begin with https://; http is for addresses of this machine", u.Host)
	}
	return u, nil
}

// send posts one notice. It returns nil if the receiver responds with a 2xx status.
func (s *sender) send(ctx context.Context, n coordinator.Notice) error {
	about, b := s.bodyOf(n)
	data, err := json.Marshal(b, json.Deterministic(true))
	if err != nil {
		return err
	}
	// The id is the same in every attempt, so that receivers can detect duplicates.
	id := fmt.Sprintf("%v-%d", about, n.Sequence)
	at := strconv.FormatInt(time.Now().Unix(), 10)
	signatures, err := s.sign(id, at, data)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(data))
	if err != nil {
		return errors.New("its URL is invalid")
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "reprosign")
	request.Header.Set("Webhook-Id", id)
	request.Header.Set("Webhook-Timestamp", at)
	request.Header.Set("Webhook-Signature", signatures)
	response, err := s.http.Do(request)
	if err != nil {
		return httpclient.WithoutURL(err)
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxResponseBody) // only the status matters
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	return nil
}

// sign returns the value of the header Webhook-Signature. It contains both asymmetric
// schemes of Standard Webhooks: v1a from specification 1.0.0, and v2a, which is bound to
// the endpoint and which newer libraries verify.
func (s *sender) sign(id, at string, data []byte) (string, error) {
	content := append([]byte(id+"."+at+"."), data...)
	first, err := s.key.Sign(content)
	if err != nil {
		return "", err
	}
	digest := sha256.Sum256(append([]byte(s.endpoint+"."), content...))
	second, err := s.key.Sign(digest[:])
	if err != nil {
		return "", err
	}
	encode := base64.StdEncoding.EncodeToString
	return "v1a," + encode(first) + " v2a," + encode(second), nil
}

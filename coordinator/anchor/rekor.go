package anchor

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/go-json-experiment/json"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/httpclient"
)

// Timeouts and size limits for the requests to the server.
const (
	// requestTime is the timeout for adding an entry. The server responds only when a
	// checkpoint covers the entry, and tells clients to wait at least 20 seconds.
	requestTime = time.Minute
	connectTime = 10 * time.Second
	idleTime    = 2 * time.Minute

	maxResponse = translog.MaxCheckpoint * 4
	maxReason   = 200 // bytes of an error response that are quoted in the error
)

// Paths and names of the Rekor v2 API.
const (
	addPath     = "api/v2/log/entries"
	tilesPath   = "api/v2/"
	indexHeader = "X-Log-Index" // header of a 409 response with the index of the existing entry
)

// The classes of errors. They determine the metric and the backoff.
var (
	// errUnavailable means that the server did not respond, or that the request should be
	// retried later.
	errUnavailable = errors.New("log server unavailable")
	// errRefused means that the server has rejected the request.
	errRefused = errors.New("refused by the log server")
	// errUntrusted means that the server's response does not prove the entry.
	errUntrusted = errors.New("answer of the log server does not prove the entry")
)

// server is a client for a Rekor v2 server, the external transparency log to which
// decisions are added.
//
// That log is a Merkle tree, whose leaves are the entries. It publishes checkpoints
// (signed tree heads), which key verifies, and tiles, the files that hold the tree's
// hashes.
type server struct {
	http  *http.Client
	base  string // URL, as it was given
	add   string // URL for adding entries
	tiles string // URL below which the log is read, with a slash at its end
	key   attest.VerifierKey
}

// newServer returns a client for the server at the URL base. tiles is the URL from which
// the log is read; if it is empty, the log is read from the same server.
func newServer(base, tiles string, key attest.VerifierKey) (*server, error) {
	write, err := checkURL(base)
	if err != nil {
		return nil, err
	}
	read := write.JoinPath(tilesPath)
	if tiles != "" {
		if read, err = checkURL(tiles); err != nil {
			return nil, err
		}
		read = read.JoinPath("/")
	}
	if key.Algorithm() != attest.Ed25519 {
		return nil, fmt.Errorf("key of log %q is %v, must be %v", key.Name(), key.Algorithm(), attest.Ed25519)
	}
	if err := translog.CheckOrigin(key.Name()); err != nil {
		return nil, err
	}
	return &server{
		// The client follows no redirects, because only the configured server's responses
		// count.
		http: httpclient.New(httpclient.Options{
			Proxy: true, DialTimeout: connectTime, HandshakeTimeout: connectTime, IdleTimeout: idleTime, MaxConns: inFlight,
		}),
		base: base, add: write.JoinPath(addPath).String(), tiles: read.String(), key: key,
	}, nil
}

// checkURL parses and validates a server's URL. It allows plain HTTP, because the requests
// are public and the responses are signed.
func checkURL(s string) (*url.URL, error) {
	u, err := url.Parse(s)
	// Require an http or https URL with a host, and without a user, query or fragment.
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, fmt.Errorf("log server %q is not a URL of the form https://host/path", s)
	}
	return u, nil
}

// addRequest is a request to log a hashedrekord entry.
type addRequest struct {
	Entry struct {
		Digest    []byte       `json:"digest"`
		Signature addSignature `json:"signature"`
	} `json:"hashedRekordRequestV002"`
}

type addSignature struct {
	Content  []byte `json:"content"`
	Verifier struct {
		KeyDetails string `json:"keyDetails"`
		PublicKey  struct {
			RawBytes []byte `json:"rawBytes"`
		} `json:"publicKey"`
	} `json:"verifier"`
}

// addResponse holds the needed fields of a TransparencyLogEntry. The other fields repeat
// the signed checkpoint, or follow from the entry.
type addResponse struct {
	Index          int64  `json:"logIndex,string"`
	Body           []byte `json:"canonicalizedBody"`
	InclusionProof struct {
		Hashes     [][]byte `json:"hashes"`
		Checkpoint struct {
			Envelope string `json:"envelope"`
		} `json:"checkpoint"`
	} `json:"inclusionProof"`
}

// prove submits decision to the server, and returns the inclusion proof of leaf, the
// decision's log entry, verified with the log's key. signerKey is the key that signed the
// decision. If the log already has the entry, prove builds the proof from the log's tiles.
func (s *server) prove(ctx context.Context, decision *attest.Envelope, signerKey attest.VerifierKey, leaf []byte) (translog.Proof, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	var q addRequest
	digest := translog.BodyDigest(decision)
	q.Entry.Digest, q.Entry.Signature.Content = digest[:], decision.Signatures[0].Sig
	q.Entry.Signature.Verifier.KeyDetails = "PKIX_ECDSA_P256_SHA_256"
	q.Entry.Signature.Verifier.PublicKey.RawBytes = signerKey.SPKI()
	body, err := json.Marshal(q)
	if err != nil {
		return translog.Proof{}, err
	}
	answer, err := s.do(ctx, http.MethodPost, s.add, body, maxResponse)
	if err != nil {
		return translog.Proof{}, err
	}
	var proof translog.Proof
	switch answer.status {
	case http.StatusCreated:
		proof, err = proofOf(answer.body, leaf)
	case http.StatusConflict:
		proof, err = s.proveExisting(ctx, answer.header.Get(indexHeader))
	default:
		return translog.Proof{}, answer.refusal()
	}
	if err != nil {
		return translog.Proof{}, err
	}
	if _, err := proof.Verify(leaf, s.key); err != nil {
		return translog.Proof{}, fmt.Errorf("%w: %w", errUntrusted, err)
	}
	return proof, nil
}

// proofOf extracts the unverified inclusion proof from the body of an addResponse, which
// must be about leaf.
func proofOf(body, leaf []byte) (translog.Proof, error) {
	var resp addResponse
	if err := json.Unmarshal(body, &resp); err != nil {
		return translog.Proof{}, fmt.Errorf("%w: reading its entry: %w", errUntrusted, err)
	}
	if !bytes.Equal(resp.Body, leaf) {
		return translog.Proof{}, fmt.Errorf("%w: it is for another entry than the one that was sent", errUntrusted)
	}
	proof := translog.Proof{Index: resp.Index, Checkpoint: []byte(resp.InclusionProof.Checkpoint.Envelope)}
	for _, h := range resp.InclusionProof.Hashes {
		if len(h) != tlog.HashSize {
			return translog.Proof{}, fmt.Errorf("%w: hash of %d bytes in its inclusion proof", errUntrusted, len(h))
		}
		proof.Hashes = append(proof.Hashes, tlog.Hash(h))
	}
	return proof, nil
}

// proveExisting builds the inclusion proof of an existing entry from the log's newest
// checkpoint and tiles. reportedIndex is the entry's index as the server reported it. This
// is needed if the response to an earlier request was lost.
func (s *server) proveExisting(ctx context.Context, reportedIndex string) (translog.Proof, error) {
	index, err := strconv.ParseInt(reportedIndex, 10, 64)
	if err != nil || index < 0 || index >= translog.MaxTreeSize {
		return translog.Proof{}, fmt.Errorf("%w: it knows the entry, at index %.20q", errUntrusted, reportedIndex)
	}
	answer, err := s.do(ctx, http.MethodGet, s.tiles+"checkpoint", nil, translog.MaxCheckpoint)
	if err != nil {
		return translog.Proof{}, err
	}
	if answer.status != http.StatusOK {
		return translog.Proof{}, fmt.Errorf("reading the checkpoint at %s: %w", s.tiles, answer.refusal())
	}
	c, err := translog.OpenCheckpoint(answer.body, s.key)
	if err != nil {
		return translog.Proof{}, fmt.Errorf("%w: %w", errUntrusted, err)
	}
	if index >= c.Size {
		return translog.Proof{}, fmt.Errorf("%w: entry %d is not published yet, checkpoint of size %d", errUnavailable, index, c.Size)
	}
	hashes, err := tlog.ProveRecord(c.Size, index, tlog.TileHashReader(tlog.Tree{N: c.Size, Hash: c.Root}, tileReader{ctx, s}))
	if err != nil {
		return translog.Proof{}, fmt.Errorf("proving entry %d from the tiles at %s: %w", index, s.tiles, classifyTileError(err))
	}
	return translog.Proof{Index: index, Hashes: hashes, Checkpoint: answer.body}, nil
}

// classifyTileError returns err if it is errUnavailable or errRefused, and otherwise wraps
// it in errUntrusted, because the server has then sent invalid tiles.
func classifyTileError(err error) error {
	if errors.Is(err, errUnavailable) || errors.Is(err, errRefused) {
		return err
	}
	return fmt.Errorf("%w: %w", errUntrusted, err)
}

// tileReader reads the log's tiles; package tlog verifies them.
type tileReader struct {
	ctx context.Context // stored here because the methods of tlog.TileReader take no context
	*server
}

func (r tileReader) Height() int                     { return translog.TileHeight }
func (r tileReader) SaveTiles([]tlog.Tile, [][]byte) {}

func (r tileReader) ReadTiles(tiles []tlog.Tile) ([][]byte, error) {
	data := make([][]byte, len(tiles))
	for i, t := range tiles {
		answer, err := r.do(r.ctx, http.MethodGet, r.tiles+translog.TilePath(t.L, t.N, t.W), nil, t.W*tlog.HashSize)
		if err != nil {
			return nil, err
		}
		if answer.status != http.StatusOK {
			return nil, answer.refusal()
		}
		data[i] = answer.body
	}
	return data, nil
}

// response is an HTTP response whose body has been read completely.
type response struct {
	status int
	header http.Header
	body   []byte
}

// do sends a request and reads the response, whatever its status. A response body of more
// than limit bytes is an error.
func (s *server) do(ctx context.Context, method, url string, body []byte, limit int) (*response, error) {
	q, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		q.Header.Set("Content-Type", "application/json")
	}
	resp, err := s.http.Do(q)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnavailable, err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, int64(limit)+1))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnavailable, err)
	}
	if len(data) > limit {
		return nil, fmt.Errorf("%w: more than %d bytes", errUntrusted, limit)
	}
	return &response{resp.StatusCode, resp.Header, data}, nil
}

// refusal returns the error for an unsuccessful response: errUnavailable if a retry may
// help, and otherwise errRefused. The server uses the status 499 for a request that ended
// early.
func (a *response) refusal() error {
	class := errRefused
	const closedRequest = 499
	if a.status >= 500 || a.status == http.StatusTooManyRequests || a.status == http.StatusRequestTimeout || a.status == closedRequest {
		class = errUnavailable
	}
	return fmt.Errorf("%w: status %d: %s", class, a.status, attest.CleanReason(string(a.body[:min(len(a.body), maxReason)])))
}

// statementKey extracts the signer's public key from leaf, and names it after the signer in
// decision. It returns an error unless leaf is the log leaf of decision.
func statementKey(decision *attest.Envelope, leaf []byte) (attest.VerifierKey, error) {
	d, err := attest.ParseDecision(decision.Payload)
	if err != nil {
		return attest.VerifierKey{}, err
	}
	var body struct {
		Spec struct {
			HashedRekord struct {
				Signature addSignature `json:"signature"`
			} `json:"hashedRekordV002"`
		} `json:"spec"`
	}
	if err := json.Unmarshal(leaf, &body); err != nil {
		return attest.VerifierKey{}, fmt.Errorf("reading log leaf: %w", err)
	}
	public, err := x509.ParsePKIXPublicKey(body.Spec.HashedRekord.Signature.Verifier.PublicKey.RawBytes)
	if err != nil {
		return attest.VerifierKey{}, fmt.Errorf("reading log leaf: %w", err)
	}
	key, err := attest.NewVerifierKey(d.Signer, public)
	if err != nil {
		return attest.VerifierKey{}, err
	}
	expected, err := translog.Leaf(decision, key)
	if err != nil {
		return attest.VerifierKey{}, err
	}
	if !bytes.Equal(expected, leaf) {
		return attest.VerifierKey{}, errors.New("log leaf belongs to another decision")
	}
	return key, nil
}

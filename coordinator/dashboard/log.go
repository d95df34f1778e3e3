package dashboard

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

// Log holds the contents of the page about the log.
type Log struct {
	Schema     string             `json:"schema"`
	Origin     string             `json:"origin"`
	Key        attest.VerifierKey `json:"key"` // verifier key of the checkpoints
	Size       int64              `json:"size"`
	Root       tlog.Hash          `json:"root"`
	Checkpoint string             `json:"checkpoint"` // the signed note
	Policy     uint64             `json:"policy"`     // serial of the newest policy
	Insecure   bool               `json:"insecure"`
	Level      *policy.Level      `json:"level,omitzero"` // what the policy signs and which safeguards it lacks; nil unless Insecure
	// Witnesses are the witnesses in the policy. Quorum is how many of them must cosign.
	Witnesses   []LogWitness `json:"witnesses"`
	Quorum      int          `json:"quorum"`
	Unwitnessed bool         `json:"unwitnessed"` // the log's operator and one other operator could reach Quorum
	// Records shows how reliably each witness has cosigned the recent checkpoints.
	Records []WitnessRecord `json:"witnessRecords,omitzero"`
	Newest  []LogLine       `json:"newest"` // newest first; the URL parameter "before" selects older entries
	Chart   Chart           `json:"chart"`
}

// Older returns the query string of the page with the preceding entries, or "" if there are
// none.
func (l Log) Older() string {
	if n := len(l.Newest); n > 0 && l.Newest[n-1].Index > 0 {
		return fmt.Sprintf("?before=%d", l.Newest[n-1].Index)
	}
	return ""
}

// LogWitness is a witness of the log. At is when it cosigned the checkpoint, or zero if it
// has not.
type LogWitness struct {
	Name     string      `json:"name"`
	Operator string      `json:"operator"`
	At       attest.Time `json:"at,omitzero"`
}

func (b *Board) logPage(r *http.Request) (any, error) {
	newest, err := b.policies.newest(r.Context())
	if err != nil {
		return nil, err
	}
	signed, err := b.reader.Checkpoint(r.Context())
	if err != nil {
		return nil, err
	}
	// Never show a checkpoint that does not verify with the log's key.
	c, err := translog.OpenCheckpoint(signed, newest.Log.Key)
	if err != nil {
		return nil, err
	}
	witnesses, err := witnessesOf(newest.Witnesses, signed)
	if err != nil {
		return nil, err
	}
	before, err := entriesBefore(r, c.Size)
	if err != nil {
		return nil, err
	}
	entries, err := b.newestEntries(r.Context(), before)
	if err != nil {
		return nil, err
	}
	records, err := b.witnessRecords(r.Context(), newest.Witnesses)
	if err != nil {
		return nil, err
	}
	chart, err := b.chartOfLog(r.Context())
	if err != nil {
		return nil, err
	}
	return Log{
		Records: records, Newest: entries, Chart: chart,
		Schema: "reprosign.log.v1", Origin: c.Origin, Key: newest.Log.Key, Size: c.Size, Root: c.Root,
		Checkpoint: string(signed), Policy: newest.Serial, Insecure: newest.Insecure, Level: ifInsecure(newest, policy.LevelOf(newest)),
		Witnesses: witnesses, Quorum: newest.Witnesses.Quorum, Unwitnessed: !newest.Witnessed(),
	}, nil
}

// witnessesOf returns the witnesses of w, each with the time at which it cosigned
// checkpoint, if it did.
func witnessesOf(w policy.Witnesses, checkpoint []byte) ([]LogWitness, error) {
	cosignatures, err := translog.WitnessesOf(w).Cosignatures(checkpoint)
	if err != nil {
		return nil, err
	}
	out := make([]LogWitness, len(w.Keys))
	for i, k := range w.Keys {
		out[i] = LogWitness{Name: k.Key.Name(), Operator: k.Operator}
		if at := slices.IndexFunc(cosignatures, func(c translog.Cosignature) bool { return c.Witness == k.Key.Name() }); at >= 0 {
			out[i].At = cosignatures[at].At
		}
	}
	return out, nil
}

// Entry is one entry of the log.
type Entry struct {
	Schema string         `json:"schema"`
	Index  int64          `json:"index"`
	Hash   tlog.Hash      `json:"hash"` // SHA-256(0x00 ‖ leaf)
	Leaf   jsontext.Value `json:"leaf"`
	// Statement is the digest of the statement. Its envelope is at /body/<digest>.
	Statement attest.Digest `json:"statement"`
	Bundle    string        `json:"bundle"` // URL of the tile of entries that holds it
	What      string        `json:"what"`   // a short description of the statement
	Link      string        `json:"link"`   // URL of the statement's subject, or else of its envelope
}

// Entries returns Size as an int, for templates.
func (l Log) Entries() int { return int(l.Size) }

// Last is the index of the newest entry.
func (l Log) Last() int64 { return l.Size - 1 }

// logIndexIn reads the index of an entry from the path.
func logIndexIn(r *http.Request) (int64, error) {
	const decimal, bits = 10, 63
	text := r.PathValue("index")
	index, err := strconv.ParseUint(text, decimal, bits)
	if err != nil || strconv.FormatUint(index, decimal) != text || index >= translog.MaxTreeSize {
		return 0, badRequest("A log index is a whole number, without leading zeros.")
	}
	return int64(index), nil
}

func (b *Board) entry(r *http.Request) (any, error) {
	index, err := logIndexIn(r)
	if err != nil {
		return nil, err
	}
	// Read the tile of entries with the width that makes this entry its last.
	n, width := index>>translog.TileHeight, int(index%translog.TileWidth)+1
	bundle, err := b.reader.Tile(r.Context(), tlog.Tile{H: translog.TileHeight, L: translog.EntriesLevel, N: n, W: width})
	if err != nil {
		return nil, err
	}
	leaves, err := translog.ParseEntries(bundle)
	if err != nil {
		return nil, err
	}
	leaf := leaves[len(leaves)-1]
	statement, err := statementOf(leaf)
	if err != nil {
		return nil, err
	}
	line, err := b.describeEntry(r.Context(), leaf)
	if err != nil {
		return nil, err
	}
	return Entry{
		What: line.What, Link: line.Link,
		Schema: "reprosign.entry.v1", Index: index, Hash: translog.LeafHash(leaf), Leaf: leaf, Statement: statement,
		Bundle: "/" + translog.EntriesPath(n, width),
	}, nil
}

// statementOf returns the digest of the statement that a leaf is about. A leaf is JSON in
// the form of a Rekor hashedrekord entry, and has only the statement's digest, not its
// text.
func statementOf(leaf []byte) (attest.Digest, error) {
	var body struct {
		Spec struct {
			HashedRekord struct {
				Data struct {
					Digest []byte `json:"digest"`
				} `json:"data"`
			} `json:"hashedRekordV002"`
		} `json:"spec"`
	}
	if err := json.Unmarshal(leaf, &body); err != nil {
		return attest.Digest{}, fmt.Errorf("parsing log leaf: %w", err)
	}
	digest := body.Spec.HashedRekord.Data.Digest
	if len(digest) != len(attest.Digest{}) {
		return attest.Digest{}, fmt.Errorf("parsing log leaf: digest of %d bytes", len(digest))
	}
	return attest.Digest(digest), nil
}

// Previous returns the number of the entry before this one.
func (e Entry) Previous() int64 { return e.Index - 1 }

// Following returns the number of the next entry, which may not exist yet.
func (e Entry) Following() int64 { return e.Index + 1 }

// Pretty returns the leaf with line breaks.
func (e Entry) Pretty() (string, error) {
	leaf := e.Leaf.Clone()
	if err := leaf.Indent(jsontext.WithIndent("  ")); err != nil {
		return "", fmt.Errorf("log entry %d: %w", e.Index, err)
	}
	return string(leaf), nil
}

// checkpoint serves the newest signed note.
func (b *Board) checkpoint(r *http.Request) (any, error) {
	signed, err := b.reader.Checkpoint(r.Context())
	return response.File{Data: signed, ContentType: response.TypeText, Cache: response.CacheShort}, err
}

// These errors distinguish a tile that the log does not have yet from a malformed path.
var (
	errNoTile = &problem{
		http.StatusNotFound, "No such tile",
		"The published log is too short for this tile, or for this width of it. The newest checkpoint has the size of the log.",
	}
	errNoTilePath = &problem{
		http.StatusNotFound, "No such tile",
		"This is not the path of a tile. Such paths have the form tile/<level>/<number>[.p/<width>] or tile/entries/<number>[.p/<width>], see C2SP tlog-tiles.",
	}
)

// tile serves a tile of hashes or an entry bundle. It rejects a malformed path without
// querying the database.
func (b *Board) tile(r *http.Request) (any, error) {
	t, err := translog.ParseTilePath(strings.TrimPrefix(r.URL.EscapedPath(), "/"))
	if err != nil {
		return nil, errNoTilePath
	}
	data, err := b.reader.Tile(r.Context(), t)
	if errors.Is(err, coordinator.ErrNotFound) {
		return nil, errNoTile
	}
	if err != nil {
		return nil, err
	}
	f := response.File{Data: data, ContentType: response.TypeBinary, Cache: response.CacheForever}
	if t.L != translog.EntriesLevel {
		return f, nil // hashes do not compress
	}
	return f.Compressed(r)
}

// body serves an envelope that a log entry refers to by digest.
func (b *Board) body(r *http.Request) (any, error) {
	d, err := attest.ParseDigest(r.PathValue("digest")) // only the canonical spelling, because the response is cached indefinitely
	if err != nil {
		return nil, errNotFound
	}
	data, err := b.reader.Body(r.Context(), d)
	if err != nil {
		return nil, err
	}
	return response.File{Data: data, ContentType: response.TypeJSON, Cache: response.CacheForever}.Compressed(r)
}

// readDigest parses a SHA-256 leniently, as people copy it from other programs: in upper
// case, with spaces or colons, or with the prefix "sha256:".
func readDigest(text string) (attest.Digest, error) {
	text = strings.Join(strings.Fields(strings.ToLower(text)), "")
	return attest.ParseDigest(strings.ReplaceAll(strings.TrimPrefix(text, "sha256:"), ":", ""))
}

// digestIn parses the path wildcard with the given name as a digest. The error for a
// malformed digest wraps [coordinator.ErrNotFound].
func digestIn(r *http.Request, name string) (attest.Digest, error) {
	d, err := readDigest(r.PathValue(name))
	if err != nil {
		return d, fmt.Errorf("%w: %w", coordinator.ErrNotFound, err)
	}
	return d, nil
}

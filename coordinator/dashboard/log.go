package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/base/words"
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

// watchedCheckpoints is the number of recent checkpoints that a [WitnessRecord] covers.
const watchedCheckpoints = 20

// WitnessRecord shows how reliably a witness has cosigned the newest checkpoints.
type WitnessRecord struct {
	Name        string         `json:"name"`
	Operator    string         `json:"operator"`
	Last        attest.Time    `json:"last,omitzero"` // time of its newest cosignature on these checkpoints
	Cosigned    int            `json:"cosigned"`      // how many of Checkpoints it cosigned
	Checkpoints int            `json:"checkpoints"`   // the number of checkpoints examined
	Delay       policy.Seconds `json:"delaySeconds"`  // median time by which it cosigned later than the fastest witness
}

// Late reports whether at least three checkpoints were examined, and the witness cosigned
// none of them.
func (w WitnessRecord) Late() bool {
	const enough = 3
	return w.Cosigned == 0 && w.Checkpoints >= enough
}

func (b *Board) witnessRecords(ctx context.Context, witnesses policy.Witnesses) ([]WitnessRecord, error) {
	if witnesses.IsZero() {
		return nil, nil
	}
	checkpoints, err := b.reader.Checkpoints(ctx, watchedCheckpoints)
	if err != nil {
		return nil, err
	}
	records := make([]WitnessRecord, len(witnesses.Keys))
	delays := make([][]policy.Seconds, len(witnesses.Keys))
	for i, k := range witnesses.Keys {
		records[i] = WitnessRecord{Name: k.Key.Name(), Operator: k.Operator, Checkpoints: len(checkpoints)}
	}
	for _, c := range checkpoints {
		cosignatures, err := translog.WitnessesOf(witnesses).Cosignatures(c.Note)
		if err != nil {
			return nil, err
		}
		if len(cosignatures) == 0 {
			continue
		}
		first := slices.MinFunc(cosignatures, func(a, b translog.Cosignature) int { return int(a.At - b.At) }).At
		for _, s := range cosignatures {
			i := slices.IndexFunc(witnesses.Keys, func(k policy.Witness) bool { return k.Key.Name() == s.Witness })
			if i < 0 {
				continue
			}
			records[i].Cosigned++
			records[i].Last = max(records[i].Last, s.At)
			delays[i] = append(delays[i], policy.Seconds(s.At-first))
		}
	}
	for i := range records {
		records[i].Delay, _ = percentiles(delays[i])
	}
	return records, nil
}

// Delays returns a chart of each witness's median delay behind the fastest witness.
func (l Log) Delays() Chart {
	c := Chart{Title: "Seconds behind the fastest witness", Named: true, Series: []ChartSeries{{"seconds", "near"}}}
	for _, w := range l.Records {
		c.Columns = append(c.Columns, ChartColumn{w.Name, []int{int(w.Delay)}})
	}
	return c
}

// entriesOfPage is how many entries the page about the log lists.
const entriesOfPage = 25

// LogLine is a short description of a log entry.
type LogLine struct {
	Index int64  `json:"index"`
	What  string `json:"what"`
	Link  string `json:"link"` // URL of the entry's subject

	release    attest.Digest // the release that the entry is about, or zero
	withdrawal attest.Digest // the withdrawal that the entry records, or zero
	approval   attest.Digest // the admins' approval that the entry records, or zero
}

// newestEntries describes up to entriesOfPage entries below beforeIndex, newest first.
func (b *Board) newestEntries(ctx context.Context, beforeIndex int64) ([]LogLine, error) {
	lines := []LogLine{}
	// Walk back through the tiles of entries. n is a tile's number, and first is the index
	// of its first entry.
	for end := beforeIndex; end > 0 && len(lines) < entriesOfPage; {
		n := (end - 1) >> translog.TileHeight
		first := n << translog.TileHeight
		bundle, err := b.reader.Tile(ctx, tlog.Tile{H: translog.TileHeight, L: translog.EntriesLevel, N: n, W: int(end - first)})
		if err != nil {
			return nil, err
		}
		leaves, err := translog.ParseEntries(bundle)
		if err != nil {
			return nil, err
		}
		for i := len(leaves) - 1; i >= 0 && len(lines) < entriesOfPage; i-- {
			line, err := b.readEntry(ctx, leaves[i])
			if err != nil {
				return nil, err
			}
			line.Index = first + int64(i)
			lines = append(lines, line)
		}
		end = first
	}
	return lines, b.nameReleases(ctx, lines)
}

// describeEntry describes the entry leaf, including the name of its release.
func (b *Board) describeEntry(ctx context.Context, leaf []byte) (LogLine, error) {
	line, err := b.readEntry(ctx, leaf)
	if err != nil {
		return line, err
	}
	lines := []LogLine{line}
	err = b.nameReleases(ctx, lines)
	return lines[0], err
}

// nameReleases adds to lines the names of the releases that they are about.
func (b *Board) nameReleases(ctx context.Context, lines []LogLine) error {
	var ids []attest.Digest
	for _, l := range lines {
		if !l.release.IsZero() {
			ids = append(ids, l.release)
		}
	}
	found, err := b.reader.ReleasesOf(ctx, ids)
	for _, v := range found {
		for i := range lines {
			if lines[i].release == v.Release {
				lines[i].What += fmt.Sprintf(": %s %s (%s)", v.Source, v.Version, v.Architecture)
			}
		}
	}
	return err
}

// readEntry loads the statement of leaf and describes it, without the name of its release.
func (b *Board) readEntry(ctx context.Context, leaf []byte) (LogLine, error) {
	digest, err := statementOf(leaf)
	if err != nil {
		return LogLine{}, err
	}
	link := "/body/" + digest.String()
	body, err := b.reader.Body(ctx, digest)
	if errors.Is(err, coordinator.ErrNotFound) {
		return LogLine{What: "A statement that is not public", Link: link}, nil
	}
	if err != nil {
		return LogLine{}, err
	}
	e, err := attest.ParseEnvelope(body)
	if err != nil {
		return LogLine{}, err
	}
	// Complete the line with the details that need the database. An error of
	// describeStatement is returned at the end.
	line, policyDigest, err := describeStatement(e)
	if !policyDigest.IsZero() {
		p, err := b.policies.byDigest(ctx, policyDigest)
		if errors.Is(err, coordinator.ErrNotFound) {
			return LogLine{What: "A policy", Link: "/body/" + policyDigest.String()}, nil
		}
		if err != nil {
			return line, err
		}
		line = LogLine{What: fmt.Sprintf("Policy %d", p.Serial), Link: fmt.Sprintf("/policies/%d", p.Serial)}
	}
	if !line.withdrawal.IsZero() {
		line.What, err = b.describeWithdrawal(ctx, line.withdrawal)
	}
	if !line.approval.IsZero() {
		line.What, err = b.describeAdminsApproval(ctx, line.approval)
	}
	line.Link = cmp.Or(line.Link, link)
	return line, err
}

// describeStatement describes the logged statement e as far as it can without the
// database. The caller completes the description in these cases:
//
//   - For the record of a policy, line is empty and policyDigest names the policy. For
//     other statements policyDigest is zero.
//   - For the record of a withdrawal or of the admins' approval, line.What is only a
//     general text. line.withdrawal or line.approval names the statement that has the
//     details.
//   - For a statement about a release, line.What lacks the name of line.release.
//   - If the statement has no page to link to, line.Link is empty.
func describeStatement(e *attest.Envelope) (line LogLine, policyDigest attest.Digest, err error) {
	release := func(d attest.Digest, format string, args ...any) LogLine {
		return LogLine{What: fmt.Sprintf(format, args...), Link: "/releases/" + d.String(), release: d}
	}
	switch t := attest.PredicateType(e.Payload); t {
	case attest.OpeningType:
		o, err := attest.ParseOpening(e.Payload)
		return release(e.Digest(), "%s opened attempt %d of a release", o.Coordinator, o.Attempt), policyDigest, err
	case attest.DecisionType:
		d, err := attest.ParseDecision(e.Payload)
		files := words.Count(len(d.Files()), "file")
		return release(d.Release, "%s decided that enough operators built the same %s", d.Signer, files), policyDigest, err
	case attest.SignaturesMadeType:
		s, err := attest.ParseSignaturesMade(e.Payload)
		return release(s.Release, "%s signed %s", s.Signer, words.Count(len(s.Signatures), "file")), policyDigest, err
	case attest.RecordType:
		r, err := attest.ParseRecord(e.Payload)
		if err != nil {
			return line, policyDigest, err
		}
		if r.Kind == attest.RecordPolicy {
			return line, r.Bodies[0], nil
		}
		line = LogLine{What: wordsOfRecord[r.Kind], Link: "/body/" + r.Bodies[0].String()}
		if r.Kind == attest.RecordWithdrawal {
			line.withdrawal = r.Bodies[0]
		}
		if r.Kind == attest.RecordApproval {
			line.approval = r.Bodies[0]
		}
		return line, policyDigest, nil
	case attest.RevocationType:
		return describeRevocation(e)
	case attest.LossType:
		l, err := attest.ParseLoss(e.Payload)
		names := words.Count(len(l.Lost.Names), "name")
		withdrawals := words.Count(len(l.Lost.Withdrawals), "withdrawal")
		return LogLine{What: fmt.Sprintf("%s logged what a restore has lost: %s and %s", l.Coordinator, names, withdrawals)}, policyDigest, err
	case attest.IndexDecisionType:
		return LogLine{What: "The signer decided about a repository index", Link: "/indexes"}, policyDigest, nil
	case attest.IndexSignedType:
		return LogLine{What: "A repository index was signed", Link: "/indexes"}, policyDigest, nil
	case attest.ApprovedDecisionType:
		d, err := attest.ParseApprovedDecision(e.Payload)
		if err != nil {
			return line, policyDigest, err
		}
		what := fmt.Sprintf("%s decided to sign %s: %s", d.Signer, d.Approved().Subject(), d.Sentence())
		return LogLine{What: what, Link: approvalURL(d.Approval.Digest())}, policyDigest, nil
	case attest.ApprovedSignedType:
		s, err := attest.ParseApprovedSigned(e.Payload)
		what := fmt.Sprintf("%s signed the file or tag of entry %d: approved, not rebuilt", s.Signer, s.LogIndex)
		return LogLine{What: what, Link: fmt.Sprintf("/log/%d", s.LogIndex)}, policyDigest, err
	default:
		return LogLine{What: "A statement of type " + t}, policyDigest, nil
	}
}

// describeRevocation is the part of describeStatement for the revocation of a signing key.
// policyDigest is always zero.
func describeRevocation(e *attest.Envelope) (line LogLine, policyDigest attest.Digest, err error) {
	r, err := attest.ParseRevocation(e.Payload)
	if err != nil {
		return line, policyDigest, err
	}
	certificate, err := openpgp.ParseCertificate(r.Certificate)
	if err != nil {
		return line, policyDigest, err
	}
	return LogLine{What: "Signing key " + certificate.Fingerprint() + " was revoked"}, policyDigest, nil
}

// wordsOfRecord has the default description of each kind of record.
var wordsOfRecord = map[attest.RecordKind]string{
	attest.RecordWithdrawal:   "A release was withdrawn",
	attest.RecordEquivocation: "Two builds of one operator differ",
	attest.RecordComplaint:    "A rebuilder complained about a decision",
	attest.RecordApproval:     "The admins approved an exception",
}

// entriesBefore returns the parameter "before" of r. If that is absent, it returns size,
// the size of the log.
func entriesBefore(r *http.Request, size int64) (int64, error) {
	text := r.URL.Query().Get("before")
	if text == "" {
		return size, nil
	}
	before, err := strconv.ParseInt(text, 10, 64)
	if err != nil || before < 1 || before > size {
		return 0, badRequest("The log has entries 0 to %d. Choose a number in that range to list the entries before it.", size-1)
	}
	return before, nil
}

// chartOfLog shows by how many entries the log grew each day.
func (b *Board) chartOfLog(ctx context.Context) (Chart, error) {
	const days = 30
	// "near" is the series' color, a class of the style sheet.
	c := Chart{Title: "New entries by day", Series: []ChartSeries{{"entries", "near"}}}
	lastOfDays, err := b.reader.LastOfDays(ctx, days+1) // newest first
	if err != nil {
		return c, err
	}
	today := time.Now().UTC()
	for i := days - 1; i >= 0; i-- {
		c.Columns = append(c.Columns, ChartColumn{today.AddDate(0, 0, -i).Format(time.DateOnly), []int{int(logSizeAt(lastOfDays, i) - logSizeAt(lastOfDays, i+1))}})
	}
	return c, nil
}

// logSizeAt returns the size of the log at the end of the day that was daysAgo days
// before today. lastOfDays has the last checkpoint of each day, starting with today. The
// result is 0 if lastOfDays does not reach back that far.
func logSizeAt(lastOfDays []coordinator.CheckpointView, daysAgo int) int64 {
	if daysAgo < len(lastOfDays) {
		return lastOfDays[daysAgo].Size
	}
	return 0
}

package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/words"
)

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

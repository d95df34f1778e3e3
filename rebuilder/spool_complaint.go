package rebuilder

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/bus"
)

// If a logged decision omits a statement that the coordinator confirmed with a signed
// receipt, the rebuilder publishes a complaint in the log. The spool, the rebuilder's
// directory of state, records each step in a file of the release: the decision, the
// complaint, and the complaint's publication. logPositionFile is at the top of the spool.
const (
	decisionFile    = "decision.json"
	complaintFile   = "complaint.json"
	publishedFile   = "published.json"
	logPositionFile = "place.json"

	// maxLogPosition is the maximum size of logPositionFile, in bytes.
	maxLogPosition = 16 << 10
)

// logPosition records how far the rebuilder has read the log. It describes the Merkle tree
// of the entries read so far, which was verified against a checkpoint.
type logPosition struct {
	Origin string          `json:"origin"`
	Size   int64           `json:"size"`
	Edge   []attest.Digest `json:"edge"` // the subtree hashes needed to append further entries
}

// published is the content of publishedFile: a complaint's digest and its index in the log.
type published struct {
	Complaint attest.Digest `json:"complaint"`
	Index     int64         `json:"index"`
}

// loadComplaint restores the in-memory state of release: either a complaint that is not in
// the log yet, or a decision that omits the spool's statement and has no complaint yet.
func (s *Spool) loadComplaint(release attest.Digest) error {
	exists := map[string]bool{}
	for _, name := range []string{decisionFile, complaintFile, publishedFile} {
		var err error
		if exists[name], err = s.has(release, name); err != nil {
			return err
		}
	}
	switch {
	// A published complaint needs no more work.
	case exists[publishedFile]:
	case exists[complaintFile]:
		if _, err := s.Complaint(release); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unpublished[release] = true
	case exists[decisionFile]:
		v, err := s.Vote(release)
		if err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.omitted[v.Envelope.Digest()] = release
	}
	return nil
}

func (s *Spool) hasUnpublishedComplaint(release attest.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unpublished[release]
}

// Unheard returns the releases whose complaint has not been seen in the log yet, sorted by
// id.
func (s *Spool) Unheard() []attest.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	releases := slices.Collect(maps.Keys(s.unpublished))
	attest.SortDigests(releases)
	return releases
}

// Lacking returns the statements that a stored decision omits and that have no complaint
// yet, each mapped to its release. [Spool.PutDecision] adds a statement, and
// [Spool.PutComplaint] and [Spool.DropDecision] remove it.
func (s *Spool) Lacking() map[attest.Digest]attest.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.omitted)
}

func (s *Spool) clearOmitted(release attest.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.omitted, func(_, r attest.Digest) bool { return r == release })
}

// PutDecision stores the decision e about release, which omits the spool's statement. The
// decision must be kept because a complaint needs the statement's receipt, which may arrive
// later.
func (s *Spool) PutDecision(release, statement attest.Digest, e *attest.Envelope) error {
	data, err := e.Encode()
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	if err := s.write(release, decisionFile, data); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.omitted[statement] = release
	return nil
}

// Decision returns the decision that [Spool.PutDecision] stored, or fs.ErrNotExist.
func (s *Spool) Decision(release attest.Digest) (*attest.Envelope, error) {
	return read(s, release, decisionFile, attest.ParseEnvelope)
}

// DropDecision removes a stored decision that gives no cause for a complaint.
func (s *Spool) DropDecision(release attest.Digest) error {
	if err := errors.Join(os.Remove(s.path(release, decisionFile)), durable.SyncDirectory(s.path(release))); err != nil {
		return fmt.Errorf("clearing spool: %w", err)
	}
	s.clearOmitted(release)
	return nil
}

// Receipt returns the receipt or rejection of a release's statement, or fs.ErrNotExist if
// there is none.
func (s *Spool) Receipt(release attest.Digest) (*attest.Envelope, error) {
	return read(s, release, receiptFile, attest.ParseEnvelope)
}

// PutComplaint durably stores a signed complaint. It returns an error if the release
// already has one.
func (s *Spool) PutComplaint(release attest.Digest, q bus.ComplainRequest) error {
	made, err := s.has(release, complaintFile)
	if err != nil {
		return err
	}
	if made {
		return fmt.Errorf("release %s already has a complaint", release)
	}
	data, err := attest.MarshalCanonical(q)
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	if err := s.write(release, complaintFile, data); err != nil {
		return err
	}
	s.clearOmitted(release)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unpublished[release] = true
	return nil
}

// Complaint returns the complaint about a release, or fs.ErrNotExist if there is none.
func (s *Spool) Complaint(release attest.Digest) (bus.ComplainRequest, error) {
	return read(s, release, complaintFile, func(data []byte) (bus.ComplainRequest, error) {
		q, err := bus.DecodeComplaint(data)
		if err != nil {
			return q, err
		}
		c, err := attest.ParseComplaint(q.Complaint.Payload)
		if err == nil && c.Release != release {
			err = errors.New("it holds a complaint about another release")
		}
		return q, err
	})
}

// Heard records that the complaint about release is in the log at index.
func (s *Spool) Heard(release, complaint attest.Digest, index int64) error {
	data, err := attest.MarshalCanonical(published{complaint, index})
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	if err := s.write(release, publishedFile, data); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.unpublished, release)
	return nil
}

// logPosition returns how far the log has been read, or fs.ErrNotExist if no position is
// stored.
func (s *Spool) logPosition() (logPosition, error) {
	path := filepath.Join(s.dir, logPositionFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return logPosition{}, err
	}
	var p logPosition
	if err == nil {
		err = attest.UnmarshalStrict(data, maxLogPosition, &p)
	}
	if err != nil {
		return logPosition{}, fmt.Errorf("%s is damaged: %w; restore it, or remove it: the rebuilder then starts at the newest log entry and skips the decisions in between", path, err)
	}
	return p, nil
}

func (s *Spool) putLogPosition(p logPosition) error {
	data, err := attest.MarshalCanonical(p)
	if err == nil {
		err = durable.Replace(filepath.Join(s.dir, logPositionFile), data, fileMode)
	}
	if err != nil {
		return fmt.Errorf("storing the log position in the spool: %w", err)
	}
	return nil
}

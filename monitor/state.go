package monitor

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// Limits for the stored state of a log.
const (
	// maxState is the maximum size of the state file, in bytes.
	maxState = 64 << 20
	// maxAlarms is the number of stored alarms above which old ones are dropped; see
	// forgetOldest.
	maxAlarms = 1000
)

// The files in a log's state directory.
const (
	stateFile = "state.json"
	// factsFile holds one line for each log entry, in log order. The line is a
	// [translog.Fact], the result of verifying the entry, so that a restart need not read
	// the log again.
	factsFile = "facts"
	lockFile  = "lock"

	dirMode  = 0o750
	fileMode = 0o640
)

// stateSchema identifies the format of the state file and of the facts. It must change when
// the content of facts or the interpretation of entries changes. If the stored state has
// one of [earlierSchemas], the log is read again from the start.
const stateSchema = "reprosign/monitor-state/v8"

var earlierSchemas = []string{
	"reprosign/monitor-state/v1", "reprosign/monitor-state/v2", "reprosign/monitor-state/v3", "reprosign/monitor-state/v4",
	"reprosign/monitor-state/v5", "reprosign/monitor-state/v6", "reprosign/monitor-state/v7",
}

// state is the content of the state file: everything that the monitor stores about a log
// apart from the facts. Writing the file commits the progress of a pass, one round of
// checking the log.
type state struct {
	Schema string        `json:"schema"`
	Trust  attest.Digest `json:"trust"` // the policy that was pinned when the facts file was started
	// Older is unused. It lets a state file with an earlier schema pass strict decoding.
	Older []*attest.Envelope `json:"older,omitzero"`
	// Seen is the newest signed checkpoint that was accepted, and First is when it was
	// first seen. Answered is the time of the last pass in which the log was fully
	// available, or of the first failure if there was no such pass.
	Seen     []byte      `json:"seen,omitzero"`
	First    attest.Time `json:"first,omitzero"`
	Answered attest.Time `json:"answered,omitzero"`
	// Rival is a checkpoint that contradicts Seen. Together they prove a fork.
	Rival   []byte    `json:"rival,omitzero"`
	Facts   int64     `json:"facts"`   // committed length of the facts file, in bytes
	Entries int64     `json:"entries"` // number of committed facts
	Pending []pending `json:"pending"`
	// Complaints holds the rebuilders' complaints that were read and not judged yet.
	Complaints []complaint             `json:"complaints,omitzero"`
	Alarms     []alarmRecord           `json:"alarms"`
	Device     map[string]deviceRecord `json:"device,omitzero"`  // the HSM's signature counts, by certificate
	Signers    []signerRecord          `json:"signers,omitzero"` // in the order of the settings
	// Restoring is when the current restore of the HSM from a backup began, or zero if
	// there is none.
	Restoring attest.Time `json:"restoring,omitzero"`
}

// forgetEntries resets s so that the log is read again from the start. The last checkpoint
// and the alarms are kept.
func (s *state) forgetEntries() {
	s.Facts = 0
	s.Entries = 0
	s.Pending = nil
	s.Complaints = nil
}

// pending is a decision whose evidence still has to be checked.
type pending struct {
	subject

	// Signed is true if the log has signatures for the decision.
	Signed     bool         `json:"signed"`
	Signatures []signatures `json:"signatures,omitzero"` // the signatures that the evidence must contain
	Since      attest.Time  `json:"since"`               // when the decision, or its latest signatures, were seen in the log
	Next       attest.Time  `json:"next"`                // when to request its evidence again
}

// alarmRecord is a stored alarm with its status.
type alarmRecord struct {
	Alarm

	Stands   bool `json:"stands"`            // its condition holds
	Told     bool `json:"told"`              // it was delivered, or there is no webhook
	Happened bool `json:"happened,omitzero"` // it reports an event, not a condition that could end
}

// stateDir is the state directory of one log.
//
// The state is in two files. The facts file grows by one line for each log entry. The state
// file is replaced atomically, and records how much of the facts file is valid.
type stateDir struct {
	dir   string
	lock  *durable.Locked
	facts *os.File
}

// openStateDir opens or creates the state directory dir, and locks it until it is closed.
// It calls learn for each stored fact, in order. trust is recorded if the state is new.
func openStateDir(dir string, trust attest.Digest, learn func(translog.Fact) error) (*stateDir, *state, error) {
	d := &stateDir{dir: dir}
	s, err := d.open(trust, learn)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("opening the monitor's state directory %s: %w", dir, err), d.close())
	}
	return d, s, nil
}

func (d *stateDir) open(trust attest.Digest, learn func(translog.Fact) error) (*state, error) {
	if err := os.MkdirAll(d.dir, dirMode); err != nil {
		return nil, err
	}
	var err error
	if d.lock, err = durable.OpenAppend(d.path(lockFile), fileMode); err != nil {
		return nil, err
	}
	s, err := d.load(trust)
	if err != nil {
		return nil, err
	}
	if d.facts, err = os.OpenFile(d.path(factsFile), os.O_RDWR|os.O_CREATE, fileMode); err != nil {
		return nil, err
	}
	return s, d.replay(s, learn)
}

func (d *stateDir) path(file string) string { return filepath.Join(d.dir, file) }

// load reads the state file. If there is none, it returns a new state that records trust.
func (d *stateDir) load(trust attest.Digest) (*state, error) {
	data, err := os.ReadFile(d.path(stateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return &state{Schema: stateSchema, Trust: trust, Device: map[string]deviceRecord{}}, nil
	}
	if err != nil {
		return nil, err
	}
	s, err := parseState(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", stateFile, err)
	}
	return s, nil
}

// parseState decodes a state file strictly, and migrates one that has an earlier schema.
func parseState(data []byte) (*state, error) {
	var s state
	if err := attest.UnmarshalStrict(data, maxState, &s); err != nil {
		return nil, err
	}
	if slices.Contains(earlierSchemas, s.Schema) {
		// Drop the progress through the entries, but keep the checkpoints, the alarms and
		// the devices' counts.
		s = state{
			Schema: stateSchema, Trust: s.Trust, Seen: s.Seen, First: s.First, Answered: s.Answered, Rival: s.Rival,
			Alarms: s.Alarms, Device: s.Device, Signers: s.Signers, Restoring: s.Restoring,
		}
	}
	if s.Schema != stateSchema {
		return nil, fmt.Errorf("schema %.80q, expected %q", s.Schema, stateSchema)
	}
	if s.Facts < 0 || s.Entries < 0 {
		return nil, fmt.Errorf("%d entries in %d bytes of facts", s.Entries, s.Facts)
	}
	if s.Device == nil {
		s.Device = map[string]deviceRecord{}
	}
	return &s, nil
}

// replay calls visit for every committed fact. Any lines after the first s.Facts bytes come
// from an interrupted save, and the next save overwrites them.
func (d *stateDir) replay(s *state, visit func(translog.Fact) error) error {
	lines := bufio.NewReader(io.NewSectionReader(d.facts, 0, s.Facts))
	if err := eachFact(lines, s.Entries, visit); err != nil {
		return err
	}
	if _, err := lines.ReadByte(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s: more than %d lines", factsFile, s.Entries)
	}
	return nil
}

// readFacts calls visit for the facts of the first size entries, all of which must be
// stored.
func (d *stateDir) readFacts(size int64, visit func(translog.Fact) error) error {
	return eachFact(bufio.NewReader(io.NewSectionReader(d.facts, 0, math.MaxInt64)), size, visit)
}

// root computes the Merkle root of the first size entries from the stored facts.
func (d *stateDir) root(size int64) (tlog.Hash, error) {
	var edge translog.Range
	err := d.readFacts(size, func(f translog.Fact) error {
		return edge.Append(tlog.Hash(f.Leaf))
	})
	return edge.Root(), err
}

// eachFact parses n facts from lines, and calls visit for each.
func eachFact(lines *bufio.Reader, n int64, visit func(translog.Fact) error) error {
	for i := range n {
		line, err := durable.ReadLine(lines, translog.MaxFact)
		if err != nil {
			return fmt.Errorf("%s: line %d of %d: %w", factsFile, i+1, n, err)
		}
		fact, err := translog.ParseFact(line[:len(line)-1])
		if err == nil {
			err = visit(fact)
		}
		if err != nil {
			return fmt.Errorf("%s: line %d: %w", factsFile, i+1, err)
		}
	}
	return nil
}

// save appends facts to the facts file and syncs it, and then atomically replaces the state
// file, which commits both. It updates the counters in s.
func (d *stateDir) save(s *state, facts []translog.Fact) error {
	if err := d.write(s, facts); err != nil {
		return fmt.Errorf("saving the monitor's state in %s: %w", d.dir, err)
	}
	return nil
}

func (d *stateDir) write(s *state, facts []translog.Fact) error {
	var lines bytes.Buffer
	for i := range facts {
		line, err := facts[i].Encode()
		if err != nil {
			return err
		}
		lines.Write(append(line, '\n'))
	}
	if lines.Len() > 0 {
		if _, err := d.facts.WriteAt(lines.Bytes(), s.Facts); err != nil {
			return err
		}
		if err := d.facts.Sync(); err != nil {
			return err
		}
	}
	next := *s
	next.Facts, next.Entries = s.Facts+int64(lines.Len()), s.Entries+int64(len(facts))
	next.Alarms = forgetOldest(next.Alarms)
	data, err := attest.MarshalCanonical(next)
	if err != nil {
		return err
	}
	if err := durable.Replace(d.path(stateFile), data, fileMode); err != nil {
		return err
	}
	*s = next
	return nil
}

// forgetOldest drops the oldest alarms that are delivered and not standing, until at most
// maxAlarms remain or no such alarm is left.
func forgetOldest(alarms []alarmRecord) []alarmRecord {
	excess := len(alarms) - maxAlarms
	if excess <= 0 {
		return alarms
	}
	// The capacity of zero makes append copy, so the caller's slice stays intact if saving
	// fails.
	kept := alarms[:0:0]
	for _, a := range alarms {
		if excess > 0 && !a.Stands && a.Told {
			excess--
			continue
		}
		kept = append(kept, a)
	}
	return kept
}

// keepCopy copies the state and facts files into the subdirectory name, and returns its
// path.
func (d *stateDir) keepCopy(name string) (string, error) {
	dir := d.path(name)
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return "", err
	}
	for _, file := range []string{stateFile, factsFile} {
		f, err := os.Open(d.path(file))
		if err != nil {
			return "", err
		}
		if err := errors.Join(durable.Copy(filepath.Join(dir, file), f, fileMode), f.Close()); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// stateDirPath returns a log's state directory below parent. sourceDigest is the digest of
// the location from which the log is read. The directory is named after the log's origin
// (its name in the policy) and that digest. A later policy may have changed the origin, so
// an existing directory for the same digest is used even if its origin differs.
func stateDirPath(parent, origin string, sourceDigest attest.Digest) string {
	suffix := "-" + sourceDigest.Short()
	dir := filepath.Join(parent, origin+suffix)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	others, _ := os.ReadDir(parent) // an error is reported later, when the directory is opened
	var newest time.Time
	for _, e := range others {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), suffix) && info.ModTime().After(newest) {
			dir, newest = filepath.Join(parent, e.Name()), info.ModTime()
		}
	}
	return dir
}

// close closes the files and releases the lock.
func (d *stateDir) close() error {
	var errs []error
	if d.facts != nil {
		errs = append(errs, d.facts.Close())
	}
	if d.lock != nil {
		errs = append(errs, d.lock.Close())
	}
	return errors.Join(errs...)
}

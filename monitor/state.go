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

// Limits of a log's memory.
const (
	// maxState bounds the file of what is not in the facts, in bytes.
	maxState = 64 << 20
	// maxAlarms bounds the alarms that are kept; the oldest that are over go first.
	maxAlarms = 1000
)

// Files of a log's memory.
const (
	stateFile = "state.json"
	// factsFile holds what each entry means, a line each, in their order.
	factsFile = "facts"
	lockFile  = "lock"

	dirMode  = 0o750
	fileMode = 0o640
)

// stateSchema names the form of the state file and of the facts. It changes with
// what facts hold or with what entries mean; after one of [earlierSchemas] the log is read anew.
const stateSchema = "reprosign/monitor-state/v8"

var earlierSchemas = []string{
	"reprosign/monitor-state/v1", "reprosign/monitor-state/v2", "reprosign/monitor-state/v3", "reprosign/monitor-state/v4",
	"reprosign/monitor-state/v5", "reprosign/monitor-state/v6", "reprosign/monitor-state/v7",
}

// state is what a monitor remembers of a log beside the meaning of its entries.
// Writing it is what makes a pass happen.
type state struct {
	Schema string        `json:"schema"`
	Trust  attest.Digest `json:"trust"` // of the policy that was pinned when the facts were begun
	// Older is only in earlier schemas.
	Older []*attest.Envelope `json:"older,omitzero"`
	// Seen is the newest checkpoint that continues all before it, a signed note;
	// First is when it was first seen, and Answered when the log answered last.
	Seen     []byte      `json:"seen,omitzero"`
	First    attest.Time `json:"first,omitzero"`
	Answered attest.Time `json:"answered,omitzero"`
	// Rival is the checkpoint that does not continue it.
	Rival   []byte    `json:"rival,omitzero"`
	Facts   int64     `json:"facts"`   // bytes of the facts file that count
	Entries int64     `json:"entries"` // and the lines in them
	Pending []pending `json:"pending"`
	// Complaints were read and not judged yet.
	Complaints []complaint             `json:"complaints,omitzero"`
	Alarms     []alarmRecord           `json:"alarms"`
	Device     map[string]deviceRecord `json:"device,omitzero"`  // by certificate
	Signers    []signerRecord          `json:"signers,omitzero"` // in the order of the settings
	// Restoring is since when the device is being restored; zero if it is not.
	Restoring attest.Time `json:"restoring,omitzero"`
}

// forgetEntries has the log read again. What was seen and told stays.
func (s *state) forgetEntries() {
	s.Facts = 0
	s.Entries = 0
	s.Pending = nil
	s.Complaints = nil
}

// pending is a decision whose evidence was not checked yet.
type pending struct {
	subject

	Signed     bool         `json:"signed"`
	Signatures []signatures `json:"signatures,omitzero"` // that the evidence must have
	Since      attest.Time  `json:"since"`               // when the decision, or that it is signed, was seen in the log
	Next       attest.Time  `json:"next"`                // when to ask for its evidence again
}

// alarmRecord is an alarm with what became of it.
type alarmRecord struct {
	Alarm

	Stands   bool `json:"stands"`            // its condition holds
	Told     bool `json:"told"`              // the webhook took it
	Happened bool `json:"happened,omitzero"` // it has no condition that could end
}

// stateDir is the directory of one log.
type stateDir struct {
	dir   string
	lock  *durable.Locked
	facts *os.File
}

// openStateDir opens or makes the memory of a log, which stays locked until it is
// closed, and has the facts that it holds learned.
func openStateDir(dir string, trust attest.Digest, learn func(translog.Fact) error) (*stateDir, *state, error) {
	m := &stateDir{dir: dir}
	s, err := m.open(trust, learn)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("opening the monitor's state directory %s: %w", dir, err), m.close())
	}
	return m, s, nil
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

// parseState reads a state in the one spelling that it is written in.
func parseState(data []byte) (*state, error) {
	var s state
	if err := attest.UnmarshalStrict(data, maxState, &s); err != nil {
		return nil, err
	}
	if slices.Contains(earlierSchemas, s.Schema) {
		// The checkpoint that was seen, alarms and the devices' counts stay.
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

// replay reads the facts that count. Lines behind them were written by a pass
// that did not happen; the next one writes over them.
func (d *stateDir) replay(s *state, each func(translog.Fact) error) error {
	lines := bufio.NewReader(io.NewSectionReader(d.facts, 0, s.Facts))
	if err := eachFact(lines, s.Entries, each); err != nil {
		return err
	}
	if _, err := lines.ReadByte(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s: more than %d lines", factsFile, s.Entries)
	}
	return nil
}

// readFacts reads the facts of the first entries. There are at least so many.
func (d *stateDir) readFacts(size int64, each func(translog.Fact) error) error {
	return eachFact(bufio.NewReader(io.NewSectionReader(d.facts, 0, math.MaxInt64)), size, each)
}

// root returns the root of the tree of the first entries.
func (d *stateDir) root(size int64) (tlog.Hash, error) {
	var edge translog.Range
	err := d.readFacts(size, func(f translog.Fact) error {
		return edge.Append(tlog.Hash(f.Leaf))
	})
	return edge.Root(), err
}

// eachFact reads so many lines of facts.
func eachFact(lines *bufio.Reader, n int64, each func(translog.Fact) error) error {
	for i := range n {
		line, err := durable.ReadLine(lines, translog.MaxFact)
		if err != nil {
			return fmt.Errorf("%s: line %d of %d: %w", factsFile, i+1, n, err)
		}
		fact, err := translog.ParseFact(line[:len(line)-1])
		if err == nil {
			err = each(fact)
		}
		if err != nil {
			return fmt.Errorf("%s: line %d: %w", factsFile, i+1, err)
		}
	}
	return nil
}

// save makes facts and then the state durable: afterwards the pass has happened,
// before it has not.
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

// forgetOldest drops alarms that are over and told, the oldest first, above a number.
func forgetOldest(alarms []alarmRecord) []alarmRecord {
	excess := len(alarms) - maxAlarms
	if excess <= 0 {
		return alarms
	}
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

// keepCopy copies the state and the facts into a directory beside them, and returns its path.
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

// stateDirPath returns the directory of the log that is read at a place. Its name begins with the
// origin that was pinned when it was made, which a later policy may have changed.
func stateDirPath(parent, origin string, sourceDigest attest.Digest) string {
	suffix := "-" + sourceDigest.Short()
	dir := filepath.Join(parent, origin+suffix)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	others, _ := os.ReadDir(parent) // opening the directory says what is wrong
	var newest time.Time
	for _, e := range others {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), suffix) && info.ModTime().After(newest) {
			dir, newest = filepath.Join(parent, e.Name()), info.ModTime()
		}
	}
	return dir
}

// close lets another process have the memory.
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

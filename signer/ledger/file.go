package ledger

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

const (
	fileMode = 0o600
	// maxLine bounds a line of the file, in bytes. It is large because older formats stored
	// a chain of policies in the first line.
	maxLine = 64 << 20
	// fileForm is the version of the file's format. Raise it when facts gain members, or
	// entries change their meaning. Raise oldestKeptForm too if older files must be
	// discarded.
	fileForm = 7
	// oldestKeptForm is the oldest format that is not discarded outright. It differs from
	// fileForm only in knowing fewer kinds of entries, and records the unknown kinds as
	// [translog.KindForeign]. After the log was restored from a backup, such a file may be
	// the only copy of some entries. So this format makes the ledger read the log again
	// only if the file has an entry of that kind.
	oldestKeptForm = 6
)

// line is one line of the ledger's file, in JSON. Exactly one of its members is set. The
// file begins with a head. It continues with one fact (an entry's meaning) for each entry
// of the log, and a proof after each run of facts.
type line struct {
	Head  *head          `json:"head,omitzero"`
	Fact  *translog.Fact `json:"fact,omitzero"`
	Proof *proof         `json:"proof,omitzero"`
}

// head is the first line.
type head struct {
	Form   int           `json:"form"`
	Pinned attest.Digest `json:"pinned"` // the policy that the operator had pinned when the file was begun
}

// proof ends a run of facts. It holds the checkpoint under which the ledger verified them,
// and the digest of the whole file before this line.
type proof struct {
	Checkpoint []byte        `json:"checkpoint"`
	File       attest.Digest `json:"file"`
}

// file is the ledger's file, held by one process.
type file struct {
	f   *durable.Locked
	w   *bufio.Writer
	sum hash.Hash // of all bytes so far
}

// openFile opens the file, or makes it, and takes its lock.
func openFile(path string) (*file, error) {
	f, err := durable.OpenAppend(path, fileMode)
	if err != nil {
		return nil, err
	}
	return &file{f: f, w: bufio.NewWriterSize(f, 1<<20), sum: sha256.New()}, nil
}

// load calls visit for each line up to the last proof, and verifies each proof's digest of
// the lines before it. It then truncates the rest of the file, and returns how many bytes
// it removed.
func (c *file) load(visit func(line) error) (cut int64, err error) {
	proven, _, err := c.lastProof()
	if err != nil {
		return 0, err
	}
	if _, err := c.f.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	lines := bufio.NewReaderSize(io.LimitReader(c.f, proven), 1<<20)
	for n := 1; ; n++ {
		data, err := durable.ReadLine(lines, maxLine)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		var l line
		if err := json.Unmarshal(data, &l, json.RejectUnknownMembers(true)); err != nil {
			return 0, fmt.Errorf("line %d is damaged: %w", n, err)
		}
		if l.Proof != nil && l.Proof.File != attest.Digest(c.sum.Sum(nil)) {
			return 0, fmt.Errorf("line %d: the lines before it are not those that were written", n)
		}
		if err := visit(l); err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		c.sum.Write(data)
	}
	end, err := c.f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	return end - proven, c.f.Truncate(proven)
}

// lastProof returns the offset at which the last complete proof line ends, and that line.
// Both are zero if there is none.
func (c *file) lastProof() (proven int64, proof []byte, err error) {
	if _, err := c.f.Seek(0, io.SeekStart); err != nil {
		return 0, nil, err
	}
	var at int64
	lines := bufio.NewReaderSize(c.f, 1<<20)
	for {
		data, err := durable.ReadLine(lines, maxLine)
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
			return proven, proof, nil
		}
		if err != nil {
			return 0, nil, err
		}
		at += int64(len(data))
		if bytes.HasPrefix(data, []byte(`{"proof":`)) {
			proven = at
			proof = append(proof[:0], data...)
		}
	}
}

// write appends a line to the buffer. The line is durable only after [file.commit] returns.
func (c *file) write(l line) error {
	data, err := json.Marshal(l, json.Deterministic(true))
	if err != nil {
		return err
	}
	if len(data) >= maxLine {
		return fmt.Errorf("line of %d bytes, at most %d allowed", len(data), maxLine-1)
	}
	data = append(data, '\n')
	c.sum.Write(data)
	_, err = c.w.Write(data)
	return err
}

// commit appends a [proof] with the checkpoint under which the ledger verified the
// preceding facts, and syncs the file to disk.
func (c *file) commit(checkpoint []byte) error {
	p := proof{Checkpoint: checkpoint, File: attest.Digest(c.sum.Sum(nil))}
	if err := c.write(line{Proof: &p}); err != nil {
		return err
	}
	if err := c.w.Flush(); err != nil {
		return err
	}
	return c.f.Sync()
}

// empty removes all lines, including those that are still buffered.
func (c *file) empty() error {
	c.w.Reset(c.f)
	c.sum.Reset()
	return c.f.Truncate(0)
}

func (c *file) close() error { return c.f.Close() }

// ReadFacts calls visit for each fact (the stored meaning of a log entry) in the ledger in
// directory, oldest first, and stops at the first error. It works while a signer has the
// ledger open. It verifies nothing, so use it only for reports.
func ReadFacts(directory string, visit func(translog.Fact) error) error {
	f, err := os.Open(filepath.Join(directory, logName))
	if err != nil {
		return fmt.Errorf("reading the signer's copy of the log: %w", err)
	}
	defer f.Close()
	lines := bufio.NewReader(f)
	for n := 1; ; n++ {
		data, err := durable.ReadLine(lines, maxLine)
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
			return nil
		}
		var l line
		if err == nil {
			err = json.Unmarshal(data, &l)
		}
		if err == nil && l.Fact != nil {
			err = visit(*l.Fact)
		}
		if err != nil {
			return fmt.Errorf("reading %s, line %d: %w", f.Name(), n, err)
		}
	}
}

// End returns how many entries the ledger in a directory has, and the leaf hash of the last one.
// Both are zero if there is no ledger. Like [ReadFacts], it is only for reports.
func End(directory string) (entries int64, leaf attest.Digest, err error) {
	begun, err := Begun(directory)
	if err != nil {
		return 0, leaf, err
	}
	if !begun {
		return 0, leaf, nil
	}
	err = ReadFacts(directory, func(f translog.Fact) error {
		entries++
		leaf = f.Leaf
		return nil
	})
	return entries, leaf, err
}

// RecallPolicies reads the policies from the ledger (the signer's copy of the log) in
// directory, and adds them to trust, a chain that ends with the policy that the operator
// has pinned. It does nothing if there is no ledger. Use it only for reports, because
// [ReadFacts] does not verify the ledger.
func RecallPolicies(directory string, trust *policy.Chain) error {
	begun, err := Begun(directory)
	if err != nil {
		return err
	}
	if !begun {
		return nil
	}
	err = ReadFacts(directory, func(f translog.Fact) error {
		if f.Record == nil || f.Record.Policy == nil {
			return nil
		}
		_, err := trust.Adopt(f.Record.Policy)
		return err
	})
	return withAdvice(err)
}

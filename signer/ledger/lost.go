package ledger

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

// lost is what the ledger has verified in logs that have ended, and the present log lacks. Copies of
// such logs exist only if the operator has confirmed a next log, so a coordinator alone cannot
// have anything count as lost.
type lost struct {
	openings  map[attest.Digest]*translog.OpeningFact
	decisions map[attest.Digest]bool
	names     lostnames.Set
}

// Lost reports whether a decision was in a log that has ended, and is not in this one.
func (v View) Lost(decision attest.Digest) bool { return v.lost != nil && v.lost.decisions[decision] }

// CheckLostName is [translog.Follower.CheckName] for the log together with its lost decisions.
func (v View) CheckLostName(suite, source, name string, sha256 attest.Digest) error {
	return cmp.Or(v.lost, &lost{}).names.CheckName(v.Follower, suite, source, name, sha256)
}

// CheckLostTag refuses a tag whose name has another text in a lost decision.
func (v View) CheckLostTag(a attest.SigningApproval) error {
	return cmp.Or(v.lost, &lost{}).names.CheckTag(v.Follower, a)
}

// findLost compares the copies of ended logs with the present one, which must be read to its end.
func (l *Ledger) findLost() error {
	present := l.follower.Confirmed()
	if l.lost != nil || present.Size == 0 {
		return nil
	}
	found := &lost{openings: map[attest.Digest]*translog.OpeningFact{}, decisions: map[attest.Digest]bool{}}
	copies, _ := fs.Glob(os.DirFS(l.directory), lostnames.EndedLog("*")) // the pattern is valid
	for _, name := range copies {
		if name == lostnames.EndedLog(present.Origin) { // what a shorter copy of that log hides is not lost
			continue
		}
		path := filepath.Join(l.directory, name)
		if err := found.read(path, l.follower); err != nil {
			return fmt.Errorf("reading the copy of an ended log: %s: %w; take it from a backup, or move it away, which frees the names that only it has", path, err)
		}
	}
	l.lost = found
	return nil
}

func (x *lost) read(path string, present *translog.Follower) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	lines := bufio.NewReader(f)
	for {
		data, err := durable.ReadLine(lines, maxLine)
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
			return nil
		}
		var n line
		if err == nil {
			err = json.Unmarshal(data, &n)
		}
		if err == nil && n.Fact != nil && n.Fact.Problem == "" {
			err = x.compare(n.Fact, present)
		}
		if err != nil {
			return err
		}
	}
}

// compare keeps a fact of an ended log, unless the present log has it.
func (x *lost) compare(f *translog.Fact, present *translog.Follower) error {
	switch {
	case f.Opening != nil:
		if _, kept := present.Release(f.Statement); !kept {
			x.openings[f.Statement] = f.Opening
		}
	case f.Decision != nil:
		r, _ := present.Release(f.Decision.Release)
		if r.Decision != nil && r.Decision.Statement == f.Statement {
			return nil
		}
		x.decisions[f.Statement] = true
		opening := cmp.Or(x.openings[f.Decision.Release], &translog.OpeningFact{Suite: r.Suite, Source: r.Source})
		for _, a := range f.Decision.Artifacts {
			x.names.Add(lostnames.Name{Suite: opening.Suite, Source: opening.Source, Name: a.Name, SHA256: a.SHA256})
		}
	case f.Kind == translog.KindIndexDecision:
		if _, kept := present.IndexDecision(f.Statement); !kept {
			x.decisions[f.Statement] = true
		}
	case f.Kind == translog.KindApprovedDecision:
		if _, kept := present.ApprovedDecision(f.Statement); kept {
			return nil
		}
		d, err := f.ApprovedDecision()
		if err != nil {
			return err
		}
		x.decisions[f.Statement] = true
		x.names.Add(lostnames.OfApproval(d.Approved())...)
	}
	return nil
}

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// voteOf reads a rebuilder's signed statement about r from its spool, the directory in
// which it keeps its work. The demo can do that because all parties run on one machine.
func (d *demo) voteOf(rebuilder string, r *release) (bus.Vote, error) {
	data, err := os.ReadFile(filepath.Join(d.rebuilderSettings(rebuilder).Spool, r.id.String(), "vote.json"))
	if err != nil {
		return bus.Vote{}, fmt.Errorf("reading a vote: %w", err)
	}
	return bus.DecodeVote(data)
}

func (d *demo) statementOf(rebuilder string, r *release) (attest.Rebuild, error) {
	vote, err := d.voteOf(rebuilder, r)
	if err != nil {
		return attest.Rebuild{}, err
	}
	return attest.ParseRebuild(vote.Envelope.Payload)
}

// whyNotBuilt returns a message with the path of the rebuilder's log, preceded by the cause
// and the remedy if its statement about r reports them.
func (d *demo) whyNotBuilt(rebuilder string, r *release) string {
	see := "see " + d.workspace.resultPath(logsDir, rebuilder+".log")
	report, err := d.statementOf(rebuilder, r)
	if err != nil {
		return see
	}
	var parts []string
	for _, key := range []string{attest.EnvironmentCause, attest.EnvironmentFound, attest.EnvironmentRemedy} {
		if text := report.Environment[key]; text != "" {
			parts = append(parts, key+": "+oneLine(text))
		}
	}
	return strings.Join(append(parts, see), "; ")
}

// builtTheSame reports whether the spools of all rebuilders record a successful build of r
// with the same files.
func (d *demo) builtTheSame(r *release) bool {
	sets := map[attest.Digest]bool{}
	for _, name := range rebuilderNames {
		statement, err := d.statementOf(name, r)
		if err != nil || statement.Outcome != attest.Built {
			return false
		}
		sets[statement.Set] = true
	}
	return len(sets) == 1
}

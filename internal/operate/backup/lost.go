package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/operate/logkey"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// witnessTimeout is how long a restore waits for one witness.
const witnessTimeout = 10 * time.Second

// Lost is what a restored installation is known to lack. More may be lost that nobody has shown.
type Lost struct {
	// Size is that of the largest checkpoint of the ended log that SeenBy has, a witness or an
	// evidence file. It is zero if nobody has shown one.
	Size   int64  `json:"size,omitzero"`
	SeenBy string `json:"seen_by,omitzero"`
	// Evidence are files whose decisions are not in the restored log.
	Evidence []string `json:"evidence,omitempty"`
	// Unsigned are the ids of releases that were decided in the ended log, and now get no signature.
	Unsigned []string `json:"unsigned,omitempty"`
}

func (l *Lost) saw(c translog.Checkpoint, by string) {
	if c.Size > l.Size {
		l.Size = c.Size
		l.SeenBy = by
	}
}

func checkExist(paths []string) error {
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			return failure.Usagef("--evidence: %w", err)
		}
	}
	return nil
}

// findLost compares the database with what others have.
func (o RestoreOptions) findLost(ctx context.Context, in setup.Existing, db database, newest *policy.Version) (lost Lost, err error) {
	for _, w := range newest.Witnesses.Keys {
		name := w.Key.Name()
		if c, err := askWitness(ctx, newest, cmp.Or(in.Witnesses[name], w.URL)); err != nil {
			o.Warn("witness %s does not say how large the log was: %v", name, err)
		} else {
			lost.saw(c, "witness "+name)
		}
	}
	var files []string
	var decisions []attest.Digest
	for _, file := range o.evidenceFiles() {
		decision, err := readDecision(file)
		if err != nil {
			o.Warn("%s: %v", file, err)
			continue
		}
		files = append(files, file)
		decisions = append(decisions, translog.BodyDigest(decision.Envelope))
		if c, err := checkpointOf(decision, newest); err == nil { // older evidence may be of another log
			lost.saw(c, file)
		}
	}
	logged, err := db.logged(ctx, decisions)
	if err != nil {
		return lost, err
	}
	for i, file := range files {
		if !logged[decisions[i].String()] {
			lost.Evidence = append(lost.Evidence, file)
		}
	}
	lost.Unsigned, err = db.unsigned(ctx)
	return lost, err
}

// keepNames has the signer refuse another content for the names in lost evidence.
func (o RestoreOptions) keepNames(in setup.Existing, files []string, chain *policy.Chain) error {
	if !osfile.Exists(in.Data.Signer) { // it runs elsewhere
		return nil
	}
	var all []lostnames.Name
	policies := chain.Since(0)
	for _, file := range files {
		names, err := lostnames.InEvidence(file, policies)
		if err != nil {
			o.Warn("the names in %s can get a second content: %v", file, err)
		}
		all = append(all, names...)
	}
	return lostnames.Add(in.Data.Signer, all)
}

func askWitness(ctx context.Context, p *policy.Version, address string) (translog.Checkpoint, error) {
	if !strings.Contains(address, "://") {
		return translog.Checkpoint{}, errors.New("its address is not known")
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	return logkey.SeenBy(ctx, p, address)
}

// evidenceFiles returns the files that were named, and the evidence in the directories.
func (o RestoreOptions) evidenceFiles() (files []string) {
	for _, top := range o.Evidence {
		if info, err := os.Stat(top); err != nil || !info.IsDir() {
			files = append(files, top)
			continue
		}
		_ = fs.WalkDir(os.DirFS(top), ".", func(path string, e fs.DirEntry, err error) error {
			if err != nil {
				o.Warn("%s: %v", top, err)
			} else if e.Type().IsRegular() && strings.HasSuffix(path, ".evidence.json") {
				files = append(files, filepath.Join(top, path))
			}
			return nil
		})
	}
	return files
}

// readDecision returns the decision in the evidence of a release, an index or an approval. Nothing is verified.
func readDecision(file string) (*evidence.Sigstore, error) {
	data, err := userfile.ReadFile(file, evidence.MaxBundle)
	if err != nil {
		return nil, err
	}
	data = bytes.TrimSpace(data)
	if index, err := evidence.ParseIndex(data); err == nil {
		return index.Decision, nil
	}
	if approved, err := evidence.ParseApproved(data); err == nil {
		return approved.Decision, nil
	}
	bundle, err := evidence.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("not evidence: %w", err)
	}
	return bundle.Decision, nil
}

func checkpointOf(decision *evidence.Sigstore, p *policy.Version) (translog.Checkpoint, error) {
	text, err := decision.TLogProof()
	if err != nil {
		return translog.Checkpoint{}, err
	}
	proof, err := translog.ParseTLogProof(text)
	if err != nil {
		return translog.Checkpoint{}, err
	}
	return translog.OpenCheckpoint(proof.Checkpoint, p.Log.Key)
}

package logkey

import (
	"bytes"
	"context"
	_ "embed" // the README
	"fmt"
	"path/filepath"
	"strings"
	"text/template"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
)

//go:embed readme.tmpl
var readmeText string

var readme = template.Must(template.New(fileReadme).Parse(readmeText))

// record documents a change of the log's key, and is published as proof that the log
// continued. Last is the last checkpoint under the old key, and First is the first
// checkpoint under the new key.
type record struct {
	Last, First translog.Checkpoint
	// LastBy and FirstBy name the witnesses that cosigned them.
	LastBy, FirstBy string
	// Continues is true if the tree of Last is a prefix of the tree of First.
	Continues bool
	// Unconfirmed lists the checkpoints after Last that lack a quorum of witnesses, and
	// that First does not continue. It is set only if Continues is true.
	Unconfirmed []translog.Checkpoint

	// proof is the consistency proof from Last to First, and first is First as a signed
	// note.
	proof []tlog.Hash
	first []byte
}

// compare verifies s.last, the last checkpoint under the old key, and first, the first
// under the new key. It returns their record, with a consistency proof if first continues
// s.last. If it does not, the record's Continues is false, which is not an error here.
func (s *change) compare(ctx context.Context, first []byte) (*record, error) {
	r := &record{first: first}
	var err error
	if r.Last, r.LastBy, err = openCosigned(s.before, s.last); err != nil {
		return nil, err
	}
	if r.First, r.FirstBy, err = openCosigned(s.next, first); err != nil {
		return nil, err
	}
	if r.Last.Size > r.First.Size {
		return r, nil
	}
	tree := s.Tree(r.First)
	root, err := tree.Root(ctx, r.Last.Size)
	if err != nil {
		return nil, err
	}
	r.Continues = root == r.Last.Root
	if !r.Continues {
		return r, nil
	}

	// s.seen has the checkpoints from files and witnesses, and the log may not continue all of
	// them. If such a checkpoint is no larger than Last, the old key has signed two histories.
	// A larger one lacked a quorum of witnesses, and is only reported and recorded.
	dropped, err := droppedCheckpoints(ctx, tree, r.First.Size, s.seen)
	if err != nil {
		return nil, err
	}
	for _, c := range dropped {
		if c.Size <= r.Last.Size {
			return nil, failure.Advise(failure.Newf(failure.Unverified, "%s: the newer checkpoint does not continue this tree of %d entries, root %v", c.where, c.Size, c.Root),
				twoHistories)
		}
		s.report(Lost, "%s has a later checkpoint of %d entries, which the log does not continue; too few of the named witnesses show it", c.where, c.Size)
		r.Unconfirmed = append(r.Unconfirmed, c.Checkpoint)
	}
	r.proof, err = tree.Consistency(ctx, r.Last.Size)
	return r, err
}

// openCosigned is like [openUnder], but also returns the names of the cosigning witnesses,
// separated by commas.
func openCosigned(p *policy.Version, signed []byte) (c translog.Checkpoint, by string, err error) {
	if c, err = openUnder(p, signed); err != nil {
		return c, "", err
	}
	cosigned, err := translog.WitnessesOf(p.Witnesses).Cosignatures(signed)
	names := make([]string, len(cosigned))
	for i, w := range cosigned {
		names[i] = w.Witness
	}
	return c, strings.Join(names, ", "), err
}

// writeRecord writes the checkpoints, the consistency proof if there is one, both policies
// and a README to s.Dir.
func (s *change) writeRecord(r *record) error {
	files := []file{{fileLast, s.last}, {fileFirst, r.first}}
	if r.Continues {
		proof := translog.AddCheckpoint{Old: r.Last.Size, Proof: r.proof, Checkpoint: r.first}
		files = append(files, file{fileContinuation, proof.Marshal()})
	}
	for _, p := range []*policy.Version{s.before, s.next} {
		data, err := p.Envelope.Encode()
		if err != nil {
			return err
		}
		files = append(files, file{fmt.Sprintf("policy-%d.json", p.Serial), data})
	}
	var text bytes.Buffer
	if err := readme.Execute(&text, struct {
		*record

		Ends         bool
		Before, Next *policy.Version
	}{r, s.ends(), s.before, s.next}); err != nil {
		return err
	}
	files = append(files, file{fileReadme, text.Bytes()})
	if err := s.write(files...); err != nil {
		return err
	}
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = filepath.Join(s.Dir, f.name)
	}
	s.report(Done, "recorded in %s", strings.Join(names, ", "))
	return nil
}

// file is a file of the record. All of them are public.
type file struct {
	name string
	data []byte
}

// write writes files into the directory of the record, in their order.
func (s *change) write(files ...file) error {
	const dirMode, mode = 0o755, 0o644
	if err := durable.InstallDirectory(s.Dir, dirMode); err != nil {
		return fmt.Errorf("creating the directory: %w", err)
	}
	list := make([]durable.File, len(files))
	for i, f := range files {
		list[i] = durable.File{Path: filepath.Join(s.Dir, f.name), Data: f.data, Mode: mode, IgnoreUmask: true}
	}
	return durable.ReplaceAll(list...)
}

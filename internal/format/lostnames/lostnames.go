// Package lostnames recovers and stores what a restore from backup has lost from the log,
// but what signers must still enforce: the names of signed files and Git tags, and
// withdrawals.
//
// Users already have these files, so their names must not be signed again with different
// content, and withdrawn files must not be signed. After such a restore, the admins end the
// log, and a next log continues it. Published evidence and the signers' copies of the ended
// log still contain the lost names and withdrawals. The coordinator adds them to the next
// log, where every signer reads them.
package lostnames

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

const (
	// FileName is the name of the file of lost names in a signer's state directory.
	FileName = "lost-names.json"
	// fileMode lets the signer's user read a file that root has written. The names are
	// public.
	fileMode = 0o644
	maxFile  = 256 << 20 // bytes; more than a million names
)

// Name binds the name of a file or a tag to its content.
type Name = attest.LostName

// key identifies a name as the log does. A file name is unique in its suite, and a tag name in its project.
type key struct{ suite, project, name string }

func keyOf(n Name) key {
	if n.Tag {
		return key{n.Suite, policy.NormalName(n.Source), n.Name}
	}
	return key{suite: n.Suite, name: n.Name}
}

// ofTag returns the name that the approval of a tag reserves.
func ofTag(a attest.SigningApproval) Name {
	return Name{Suite: a.Suite, Source: a.Source, Name: a.Name, Tag: true, SHA256: a.SHA256}
}

// OfApproval returns the names that a reserves: the tag's name for a tag, and none for a
// file.
func OfApproval(a attest.SigningApproval) []Name {
	if a.Kind != attest.ApprovedTag {
		return nil
	}
	return []Name{ofTag(a)}
}

// EndedLog returns the file name, within the signer's state directory, of its copy of the
// ended log with this origin. The signer finds further lost names there.
func EndedLog(origin string) string { return "ended-" + origin + ".jsonl" }

// Set holds lost names. Its zero value has none.
type Set struct {
	all   []Name
	byKey map[key][]Name // a key can have several names, as when a withdrawn tag is replaced
}

// Read returns the names in a signer's state directory. If there is no such file, the set is empty.
func Read(directory string) (Set, error) {
	path := filepath.Join(directory, FileName)
	var names []Name
	data, err := userfile.ReadFile(path, maxFile)
	if err == nil {
		err = json.Unmarshal(data, &names, json.RejectUnknownMembers(true))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Set{}, fmt.Errorf("reading the names that a restore has lost: %s: %w; copy the file from a backup", path, err)
	}
	var s Set
	s.Add(names...)
	return s, nil
}

// Add adds names to the file in a signer's state directory. The signer must be stopped.
func Add(directory string, names []Name) error {
	if len(names) == 0 {
		return nil
	}
	s, err := Read(directory)
	if err != nil {
		return err
	}
	s.Add(names...)
	data, err := json.Marshal(s.all)
	if err != nil {
		return err
	}
	if len(data) > maxFile {
		return fmt.Errorf("%d lost names take %d bytes, at most %d allowed; restore a newer backup", len(s.all), len(data), maxFile)
	}
	return durable.Replace(filepath.Join(directory, FileName), data, fileMode)
}

// Add adds names that the set does not have yet.
func (s *Set) Add(names ...Name) {
	if s.byKey == nil {
		s.byKey = map[key][]Name{}
	}
	for _, n := range names {
		k := keyOf(n)
		if !slices.Contains(s.byKey[k], n) {
			s.byKey[k] = append(s.byKey[k], n)
			s.all = append(s.all, n)
		}
	}
}

// All returns the names in the order in which they were added.
func (s Set) All() []Name { return slices.Clone(s.all) }

// findLost returns the lost names with the same key as n, from the log and from the set. It
// leaves out the names that the admins have lifted, that is, freed for other content.
func (s Set) findLost(log *translog.Follower, n Name) []Name {
	lifted := func(lost Name) bool { return log.Lifted(lost.ID()) }
	return slices.DeleteFunc(slices.Concat(log.LostNames(n), s.byKey[keyOf(n)]), lifted)
}

// CheckName is like [translog.Follower.CheckName], but also checks the lost names in log
// and in s.
func (s Set) CheckName(log *translog.Follower, suite, source, name string, sha256 attest.Digest) error {
	if err := log.CheckName(suite, source, name, sha256); err != nil {
		return err
	}
	// A decision in the log takes precedence over lost names. A lost name may come from an
	// index whose rule only reports undecided packages, and such an index can list other
	// content than was decided.
	if _, decided := log.DecidedFile(suite, name); decided {
		return nil
	}
	// The status of a release hides digests such as the lost name's ID, so the advice
	// points to the signer's log.
	const advice = "(signed before a restore); publish it under another name or version, or, if that is false, " +
		"have the admins lift the ID in the signer's log: reprosign withdraw lift"
	for _, n := range s.findLost(log, Name{Suite: suite, Name: name}) {
		switch {
		// n.Source is empty if the name is known only from an index.
		case n.Source != "" && n.Source != source:
			return fmt.Errorf("file name %s %w, %s %s %v", name, translog.ErrNameSource, n.Source, advice, n.ID())
		case n.SHA256 != sha256:
			return fmt.Errorf("file name %s %w %s %v", name, translog.ErrNameContent, advice, n.ID())
		}
	}
	return nil
}

// CheckTag returns an error that wraps [translog.ErrTagTaken] if a approves a tag whose
// name a lost name binds to other content. It ignores lost tags whose text is withdrawn in
// log. The caller must check the log's own decisions with [translog.Follower.CheckTag].
func (s Set) CheckTag(log *translog.Follower, a attest.SigningApproval) error {
	if a.Kind != attest.ApprovedTag {
		return nil
	}
	for _, n := range s.findLost(log, ofTag(a)) {
		_, withdrawn := log.WithdrawnFile(n.SHA256)
		if withdrawn {
			continue // the withdrawal of a text frees the name of its tag
		}
		if n.SHA256 != a.SHA256 {
			return fmt.Errorf("%w: %s was signed with other content before a restore; choose another name, or have an admin withdraw file %s",
				translog.ErrTagTaken, a.Subject(), n.SHA256)
		}
	}
	return nil
}

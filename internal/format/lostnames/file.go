package lostnames

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path/filepath"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// LostFile is the name of the file that records signed names and withdrawals whose log
// entries a restore from backup has lost. A coordinator has the file beside the policy that
// it trusts, and a signer in its state directory.
const LostFile = "lost.json"

// pageBytes limits the encoded items in one part from [Pages]. It is well below the size
// limits of a statement and of a message.
const pageBytes = 256 << 10

// ReadLost returns the names and withdrawals that [AddLost] has stored in directory. If
// there was no restore, the file does not exist and the result is empty.
func ReadLost(directory string) (attest.Lost, error) {
	path := filepath.Join(directory, LostFile)
	var lost attest.Lost
	data, err := userfile.ReadFile(path, maxFile)
	if err == nil {
		err = json.Unmarshal(data, &lost, json.RejectUnknownMembers(true))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return attest.Lost{}, fmt.Errorf("reading what a restore has lost: %s: %w; copy the file from a backup", path, err)
	}
	return lost, nil
}

// AddLost adds names and withdrawals to the [LostFile] in a directory.
func AddLost(directory string, lost attest.Lost) error {
	if lost.Len() == 0 {
		return nil
	}
	stored, err := ReadLost(directory)
	if err != nil {
		return err
	}
	all := Merge(stored, lost)
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	if len(data) > maxFile {
		return fmt.Errorf("%d lost names and withdrawals take %d bytes, at most %d allowed; restore a newer backup", all.Len(), len(data), maxFile)
	}
	return durable.Install(filepath.Join(directory, LostFile), data, fileMode)
}

// Merge joins lists, and returns each item once. It drops the names that fail
// [attest.LostName.Check]. Such names can come from an index, but no release or tag can
// have them.
func Merge(lists ...attest.Lost) (all attest.Lost) {
	names := map[Name]bool{}
	withdrawals := map[attest.Digest]int{} // index in all.Withdrawals, by ID
	for _, lost := range lists {
		for _, n := range lost.Names {
			if !names[n] && n.Check() == nil {
				names[n] = true
				all.Names = append(all.Names, n)
			}
		}
		for _, w := range lost.Withdrawals {
			i, known := withdrawals[w.ID()]
			switch {
			case !known:
				withdrawals[w.ID()] = len(all.Withdrawals)
				all.Withdrawals = append(all.Withdrawals, w)
			case w.Signed != nil: // prefer the copy with the signed statement, which has the reason
				all.Withdrawals[i] = w
			}
		}
	}
	return all
}

// Pages splits lost into parts that each fit into one statement. The withdrawals come
// first.
func Pages(lost attest.Lost) iter.Seq[attest.Lost] {
	return func(yield func(attest.Lost) bool) {
		for rest := lost.Withdrawals; len(rest) > 0; {
			n := countFitting(rest)
			if !yield(attest.Lost{Withdrawals: rest[:n]}) {
				return
			}
			rest = rest[n:]
		}
		for rest := lost.Names; len(rest) > 0; {
			n := countFitting(rest)
			if !yield(attest.Lost{Names: rest[:n]}) {
				return
			}
			rest = rest[n:]
		}
	}
}

// countFitting returns how many of the first items fit into a page, at least one.
func countFitting[T any](items []T) int {
	size := 0
	for i, item := range items {
		data, _ := json.Marshal(item) // an item that cannot be encoded fails later, in the statement
		size += len(data)
		if i > 0 && size > pageBytes {
			return i
		}
		if i == attest.MaxLostItems {
			return i
		}
	}
	return len(items)
}

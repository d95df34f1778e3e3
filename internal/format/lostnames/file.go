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

// LostFile has what a restore has found. A coordinator has it beside its pinned policy, and a signer
// in its state directory.
const LostFile = "lost.json"

// pageBytes keeps a page well below the limits of a statement and of a message.
const pageBytes = 256 << 10

// ReadLost returns what [AddLost] has stored in a directory. Most have nothing.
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

// AddLost adds to the file in a directory.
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

// Merge returns each item once. It leaves out names that no release or tag can have, as an index may
// list them.
func Merge(lists ...attest.Lost) (all attest.Lost) {
	names := map[Name]bool{}
	withdrawals := map[attest.Digest]int{} // the place of each ID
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
			case w.Signed != nil:
				all.Withdrawals[i] = w
			}
		}
	}
	return all
}

// Pages splits items into parts that each fit into one statement. The withdrawals come first.
func Pages(lost attest.Lost) iter.Seq[attest.Lost] {
	return func(yield func(attest.Lost) bool) {
		for rest := lost.Withdrawals; len(rest) > 0; {
			n := fitting(rest)
			if !yield(attest.Lost{Withdrawals: rest[:n]}) {
				return
			}
			rest = rest[n:]
		}
		for rest := lost.Names; len(rest) > 0; {
			n := fitting(rest)
			if !yield(attest.Lost{Names: rest[:n]}) {
				return
			}
			rest = rest[n:]
		}
	}
}

// fitting returns how many of the first items fit into a page, at least one.
func fitting[T any](items []T) int {
	size := 0
	for i, item := range items {
		data, _ := json.Marshal(item) // the statement refuses an item that cannot be encoded
		size += len(data)
		if i > 0 && size > pageBytes || i == attest.MaxLostItems {
			return i
		}
	}
	return len(items)
}

package gitsource

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

// gitConfig is the template of .git/config in a checkout, whose .git directories are
// written without running git. Its argument is the repository format version. It makes git
// compare the sizes and modification times of files with the index, but not their owners
// and inodes, which differ once the checkout is copied into a sandbox.
const gitConfig = `[core]
	repositoryformatversion = %d
	filemode = true
	bare = false
	checkstat = minimal
	trustctime = false
[submodule]
	active = .
`

// gitFiles returns the contents of the .git directory for top, by relative path. top is the
// top directory of the checkout or of a submodule.
func (w *writer) gitFiles(top *node) (map[string]io.Reader, error) {
	p := top.repository
	t := w.tree
	config := fmt.Sprintf(gitConfig, 0)
	if formatOf(p.commit) == formatSHA256 {
		config = fmt.Sprintf(gitConfig, 1) + "[extensions]\n\tobjectformat = sha256\n"
	}
	files := map[string]io.Reader{
		"HEAD":  strings.NewReader(p.commit + "\n"),
		"index": bytes.NewReader(fileIndex(top, t.Time)),
	}
	// Without a history, the repository is a shallow clone of one commit.
	if !t.hasHistory {
		files["shallow"] = strings.NewReader(p.commit + "\n")
	}
	if p.history != nil {
		historySettings, err := w.addHistory(files, p.history)
		if err != nil {
			return nil, err
		}
		config += historySettings
	}
	files["config"] = strings.NewReader(config)
	if top == t.top && t.Tag != "" {
		id := t.Commit
		if t.tagObject != nil {
			id = t.tagObject.id
		}
		files["refs/tags/"+t.Tag] = strings.NewReader(id + "\n")
	}
	return files, w.addPack(files, p)
}

// addPack adds the .pack and .idx files of p to files.
func (w *writer) addPack(files map[string]io.Reader, p *pack) error {
	index, err := p.index(w.buffer)
	files[p.gitPath()+".idx"] = bytes.NewReader(index)
	files[p.gitPath()+".pack"] = io.NewSectionReader(p.file, 0, p.size)
	return err
}

// gitPath returns the path of the pack's files in .git, without their extensions.
func (p *pack) gitPath() string { return fmt.Sprintf("objects/pack/pack-%x", p.checksum) }

// writeGitDirectory writes the .git directory for the top directory of a repository.
func (w *writer) writeGitDirectory(root *os.Root, top *node) error {
	t := w.tree
	files, err := w.gitFiles(top)
	if err != nil {
		return err
	}
	if err := root.MkdirAll(".git/refs/heads", 0o700); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := root.MkdirAll(path.Dir(".git/"+name), 0o700); err != nil {
			return err
		}
		if err := w.writeFile(root, ".git/"+name, modeFile, files[name]); err != nil {
			return err
		}
	}
	// Git trusts the index only for files that are older than it.
	if err := setModeAndTime(root, ".git/index", modeFile, t.Time.Add(time.Second)); err != nil {
		return err
	}
	return fs.WalkDir(root.FS(), ".git", func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		return setModeAndTime(root, name, modeDir, t.Time)
	})
}

// index returns the .idx file of the pack, in version 2; see gitformat-pack(5). buffer is
// scratch space. [MaxBytes] keeps all offsets within 31 bits, so no table of large offsets
// is needed.
func (p *pack) index(buffer []byte) ([]byte, error) {
	var ids, checksums, offsets []byte
	var fanout [256]uint32
	for _, id := range slices.Sorted(maps.Keys(p.byID)) {
		o := p.byID[id]
		raw := rawID(id)
		crc := crc32.NewIEEE()
		if _, err := io.CopyBuffer(crc, io.NewSectionReader(p.file, o.offset, o.end-o.offset), buffer); err != nil {
			return nil, err
		}
		fanout[raw[0]]++
		ids = append(ids, raw...)
		checksums = crc.Sum(checksums)
		offsets = binary.BigEndian.AppendUint32(offsets, uint32(o.offset))
	}
	// The header has the magic number, the version, and for each first byte the number of
	// IDs that begin with at most that byte.
	header := []byte("\xfftOc\x00\x00\x00\x02")
	var total uint32
	for _, count := range fanout {
		total += count
		header = binary.BigEndian.AppendUint32(header, total)
	}
	return withChecksum(p, slices.Concat(header, ids, checksums, offsets, p.checksum)), nil
}

// fileIndex returns .git/index for a repository, in version 2; see gitformat-index(5).
func fileIndex(top *node, at time.Time) []byte {
	entries := map[string]*node{}
	collectEntries(entries, top, "")
	out := binary.BigEndian.AppendUint32([]byte("DIRC\x00\x00\x00\x02"), uint32(len(entries)))
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		n := entries[name]
		start := len(out)
		var mode, size uint32
		var id string
		// These are Git's modes for a submodule, a symlink and a file. The only directories
		// among the entries are submodules.
		switch n.mode {
		case modeDir:
			mode = 0o160000
			id = n.gitlink
		case modeLink:
			mode = 0o120000
			size = uint32(n.blob.size)
			id = n.blob.id
		default:
			mode = 0o100000 | uint32(n.mode)
			size = uint32(n.blob.size)
			id = n.blob.id
		}
		// The fields are ctime and mtime, each as seconds and nanoseconds, and then device,
		// inode, mode, user, group and size.
		for _, field := range [...]uint32{0, 0, uint32(at.Unix()), 0, 0, 0, mode, 0, 0, size} {
			out = binary.BigEndian.AppendUint32(out, field)
		}
		out = append(out, rawID(id)...)
		out = binary.BigEndian.AppendUint16(out, uint16(len(name)))
		out = append(out, name...)
		// Pad the entry with one to eight zero bytes, to a multiple of eight.
		out = append(out, make([]byte, 8-(len(out)-start)%8)...)
	}
	return withChecksum(top.repository, out)
}

// collectEntries adds the files, links and submodules below dir, by their paths.
func collectEntries(entries map[string]*node, dir *node, prefix string) {
	for _, n := range dir.children {
		if n.mode.IsDir() && n.gitlink == "" {
			collectEntries(entries, n, prefix+n.name+"/")
		} else {
			entries[prefix+n.name] = n
		}
	}
}

// withChecksum appends the hash of data to data, using the hash function of p's repository.
func withChecksum(p *pack, data []byte) []byte {
	h := formatOf(p.commit).hash()
	h.Write(data)
	return h.Sum(data)
}

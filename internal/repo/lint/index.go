package lint

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"io"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// A package list is cut into blocks of whole paragraphs, which several goroutines check.
const (
	usualBlock = 128 << 10 // bytes
	maxBlock   = 2 << 20   // bytes; more than a paragraph may have
	workers    = 4
)

// Finding is a [Fault], a field that package managers cannot parse, in an entry of an
// index. Its strings are copied from the index without validation.
type Finding struct {
	Name, Version, Architecture string
	File                        string
	SHA256                      attest.Digest
	Fault                       Fault
}

// Report is the result of one pass over an index. Its lists have no particular order.
type Report struct {
	Findings []Finding
	// Files has the SHA-256 of each listed package, so that a publisher need not unpack the
	// index a second time.
	Files []attest.Digest
}

// Add merges part, the report on another part of the index, into r.
func (r *Report) Add(part Report) {
	r.Findings = append(r.Findings, part.Findings...)
	r.Files = append(r.Files, part.Files...)
}

// InDatabase returns the faults in the entries of a pacman database.
func InDatabase(database io.Reader) (Report, error) {
	var r Report
	err := repoindex.ReadPacman(database, func(e repoindex.Entry) error {
		var p pacmanPackage
		for line := range strings.SplitSeq(e.Relations, "\n") {
			field, value, _ := strings.Cut(line, ": ")
			p.addField(field, value)
		}
		p.checkIdentity()
		for _, fault := range p.faults {
			r.Findings = append(r.Findings, Finding{e.Name, e.Version, e.Architecture, e.File, e.SHA256, fault})
		}
		r.Files = append(r.Files, e.SHA256)
		return nil
	})
	return r, err
}

// InList returns the faults in an uncompressed Packages file. It reads at most
// [repoindex.MaxList] bytes.
//
// Signing an index waits for InList, so it must be fast. It avoids copying fields, and
// leaves it to the signer to reject a list that does not consist of well-formed paragraphs.
func InList(list io.Reader) (Report, error) {
	blocks := make(chan string, workers)
	var parts [workers]Report
	var checking sync.WaitGroup
	for i := range parts {
		checking.Go(func() {
			for block := range blocks {
				for fields := range paragraphs(block) {
					parts[i].addEntry(fields)
				}
			}
		})
	}
	scanner := bufio.NewScanner(io.LimitReader(list, repoindex.MaxList))
	scanner.Buffer(make([]byte, usualBlock), maxBlock)
	scanner.Split(splitAfterParagraphs)
	for scanner.Scan() {
		blocks <- scanner.Text()
	}
	close(blocks)
	checking.Wait()
	var r Report
	for _, part := range parts {
		r.Add(part)
	}
	return r, scanner.Err()
}

// splitAfterParagraphs is a [bufio.SplitFunc] that returns as many whole paragraphs as it
// finds in data. At the end of the input it returns the rest.
func splitAfterParagraphs(data []byte, atEOF bool) (advance int, block []byte, _ error) {
	if atEOF && len(data) > 0 {
		return len(data), data, nil
	}
	for _, separator := range [...]string{"\n\n", "\n\r\n"} {
		if at := bytes.LastIndex(data, []byte(separator)); at >= 0 {
			return at + len(separator), data[:at], nil
		}
	}
	return 0, nil, nil
}

func (r *Report) addEntry(fields deb822.Paragraph) {
	var file attest.Digest
	if text := valueOf(fields, "SHA256"); len(text) == hex.EncodedLen(len(file)) {
		_, _ = hex.Decode(file[:], []byte(text)) // The signer refuses an entry without a valid digest.
	}
	r.Files = append(r.Files, file)
	for _, fault := range faultsInEntry(fields) {
		r.Findings = append(r.Findings, Finding{
			Name: valueOf(fields, "Package"), Version: valueOf(fields, "Version"), Architecture: valueOf(fields, "Architecture"),
			File: valueOf(fields, "Filename"), SHA256: file, Fault: fault,
		})
	}
}

package coverage

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/pure/rpmname"
)

// servedFile is an rpm package as clients download it. Everything else in this package knows the file by the
// digest that it had before reprosign signed it, so a new signature does not make it another file.
type servedFile struct {
	sha256 attest.Digest
	size   int64
	header attest.Digest
}

func servedFileOf(e repoindex.Entry) *servedFile {
	at, _ := rpmname.ParsePath(e.File) // The reader has refused other paths.
	return &servedFile{sha256: e.Served, size: e.Size, header: at.Header}
}

// Unconfirmed returns the entries of an index for dnf and zypper that a confirmed index does not have with
// the same bytes. [Judge] believes what such an entry says, so the caller must compare each of them with its
// file (docs/spec/rpm-index.md). Only File, Size, SHA256, Served and Text are set. confirmed may be nil.
//
// Other formats list the digest on which the rebuilders have voted, and have no such entries.
func (l *Listing) Unconfirmed(confirmed *Listing) []repoindex.Entry {
	if confirmed == nil {
		confirmed = &Listing{}
	}
	var entries []repoindex.Entry
	for p, earlier := range l.pairs(confirmed) {
		if p.served == nil {
			continue
		}
		// Two entries for one file leave it without a text, and no file can confirm such an entry.
		isConfirmed := earlier != nil && earlier.text == p.text && p.text != (repoindex.TextID{})
		if !isConfirmed {
			entries = append(entries, repoindex.Entry{File: p.path, Size: p.served.size, SHA256: p.sha256, Served: p.served.sha256, Text: p.text})
		}
	}
	return entries
}

// findWithdrawal also finds the rpm package of a withdrawn release if somebody has changed it outside its header,
// for example by signing it with another program.
func (e *evaluation) findWithdrawal(p *listedFile) (translog.Withdrawal, bool) {
	w, isWithdrawn := e.withdrawn[p.sha256]
	if isWithdrawn || p.served == nil {
		return w, isWithdrawn
	}
	w, isWithdrawn = e.withdrawn[p.served.header]
	return w, isWithdrawn
}

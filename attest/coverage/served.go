package coverage

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// servedFile describes a signed rpm package as clients download it. An rpm signature is
// embedded in the file and changes its digest. The rest of this package identifies the file
// by its digest before signing, so that a new signature does not make it a different file.
type servedFile struct {
	sha256 attest.Digest
	size   int64
	// header is the digest of the rpm header, which signing does not change.
	header attest.Digest
}

func servedFileOf(e repoindex.Entry) *servedFile {
	at, _ := pkgname.ParseRPMPath(e.File) // The reader has refused other paths.
	return &servedFile{sha256: e.Served, size: e.Size, header: at.Header}
}

// Unconfirmed returns the entries of an rpm index that are not byte for byte in confirmed,
// an index whose entries were already compared with their files. [Judge] assumes that rpm
// entries describe their files correctly, so the caller must compare each returned entry
// with its file (docs/spec/rpm-index.md). Only File, Size, SHA256, Served and Text are set.
// confirmed may be nil.
//
// For other formats it returns nil, because they list the digests on which the rebuilders
// voted.
func (l *Listing) Unconfirmed(confirmed *Listing) []repoindex.Entry {
	if confirmed == nil {
		confirmed = &Listing{}
	}
	var entries []repoindex.Entry
	for p, earlier := range l.pairs(confirmed) {
		if p.served == nil {
			continue
		}
		// If a file has two different entries, its text is zero, and it can never be
		// confirmed.
		isConfirmed := earlier != nil && earlier.text == p.text && p.text != (repoindex.TextID{})
		if !isConfirmed {
			entries = append(entries, repoindex.Entry{File: p.path, Size: p.served.size, SHA256: p.sha256, Served: p.served.sha256, Text: p.text})
		}
	}
	return entries
}

// findWithdrawal returns the withdrawal that covers p, if there is one. An rpm package is
// also matched by the digest of its header, so that it is found even if somebody has
// changed the rest, for example by signing it with another program.
func (e *evaluation) findWithdrawal(p *listedFile) (translog.Withdrawal, bool) {
	w, isWithdrawn := e.withdrawn[p.sha256]
	if isWithdrawn || p.served == nil {
		return w, isWithdrawn
	}
	w, isWithdrawn = e.withdrawn[p.served.header]
	return w, isWithdrawn
}

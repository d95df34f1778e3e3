package backup

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/setup"
)

// A backup is an encrypted tar archive. It contains the database dump in numbered pieces,
// then the machine's files, and last a manifest. An optional signature follows the archive.
//
// These are the areas, the top directories of the archive.
const (
	databaseArea = "database"
	settingsArea = "settings"
	hsmArea      = "softhsm"
	deviceArea   = "hsm-backup"
	signerArea   = "signer"
	spoolArea    = "spool"
	witnessArea  = "witness"
	monitorArea  = "monitor"
	unitsArea    = "systemd"
)

const (
	manifestName = "backup.json"
	schema       = "reprosign/backup/v1"

	// maxManifest is the largest size of the manifest, in bytes. Most of it is policies.
	maxManifest = 64 << 20
	// maxName is the longest name in an archive, in bytes.
	maxName = 1024
	// pieceSize is the number of buffered bytes at which a piece of the database dump is
	// written. The dump is split because tar requires the size of a file first, and a
	// temporary file would not be encrypted.
	pieceSize = 4 << 20
)

// errDamaged is wrapped by errors about the content of a backup.
var errDamaged = errors.New("the backup is truncated or damaged")

// manifest describes a backup. It is the last file of the archive.
type manifest struct {
	Schema string    `json:"schema"`
	Time   time.Time `json:"time"`         // when the backup began
	Dir    string    `json:"dir,omitzero"` // of the installation; empty under systemd
	// Postgres is the major version that wrote the dump; zero if there is none.
	Postgres int                `json:"postgres,omitzero"`
	Entries  int64              `json:"entries"`         // lower bound on the size of the log
	Policies []*attest.Envelope `json:"policies"`        // oldest first
	MoveTo   string             `json:"moveTo,omitzero"` // for a move: the one-time age public key of the new machine
	// Units are the systemd units that were enabled. If there are none, the backup has no
	// drop-ins either.
	Units []string `json:"units,omitempty"`

	// These fields are computed when the archive is read.
	digest   attest.Digest      // of the whole archive
	signedBy attest.VerifierKey // zero if it has no signature
}

// archiveWriter writes the files of a backup.
type archiveWriter struct {
	tar *tar.Writer
	now time.Time
}

// file adds a regular file with the first size bytes of content to the archive.
func (w archiveWriter) file(name string, mode fs.FileMode, changed time.Time, size int64, content io.Reader) error {
	// Reject a name that a restore would reject, so that the backup fails now.
	if _, _, err := splitName(name); err != nil {
		return err
	}
	err := w.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: int64(mode.Perm()), ModTime: changed, Size: size})
	if err == nil {
		_, err = io.CopyN(w.tar, content, size)
	}
	return err
}

// pieceWriter writes a stream of unknown length as a series of archive files. Call flush at
// the end of the stream.
type pieceWriter struct {
	archiveWriter

	buffer []byte
	pieces int
}

// Write implements [io.Writer].
func (p *pieceWriter) Write(data []byte) (int, error) {
	p.buffer = append(p.buffer, data...)
	if len(p.buffer) >= pieceSize {
		return len(data), p.flush()
	}
	return len(data), nil
}

func (p *pieceWriter) flush() error {
	err := p.file(pieceName(p.pieces), private, p.now, int64(len(p.buffer)), bytes.NewReader(p.buffer))
	p.buffer = p.buffer[:0]
	p.pieces++
	return err
}

func pieceName(n int) string { return fmt.Sprintf("%s/%08d", databaseArea, n) }

// finish writes the manifest and the end of the archive.
func (w archiveWriter) finish(m manifest) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if err := w.file(manifestName, private, w.now, int64(len(data)), bytes.NewReader(data)); err != nil {
		return err
	}
	return w.tar.Close()
}

// entry is a file of an archive, other than the database and the manifest.
type entry struct {
	area, path string // path is local to the area's directory
	mode       fs.FileMode
	changed    time.Time
	content    io.Reader
}

// splitName splits an archive member's name into its area and the path within that area. It
// rejects names that would escape the area's directory, or that refer to files which a
// backup must not supply.
func splitName(name string) (area, path string, err error) {
	if name == manifestName {
		return "", name, nil
	}
	area, path, _ = strings.Cut(name, "/")
	// Reject a malformed path, an unknown area, a systemd file that is not reprosign's, and
	// a file in the settings directory that backups leave out.
	if len(name) > maxName || !fs.ValidPath(path) || path == "." || strings.ContainsRune(path, 0) ||
		!slices.Contains([]string{databaseArea, settingsArea, hsmArea, deviceArea, signerArea, spoolArea, witnessArea, monitorArea, unitsArea}, area) ||
		area == unitsArea && !setup.IsUnitFile(path) ||
		area == settingsArea && isOmittedSetting(path) {
		return "", "", fmt.Errorf("file name %.200q is not allowed in a backup", name)
	}
	return area, path, nil
}

// archiveReader reads an untrusted archive; age does not authenticate the sender. It
// rejects links and sparse files, so it yields no more bytes than the archive has.
type archiveReader struct {
	source io.Reader
	hash   hash.Hash // hashes the bytes that tar has read; tar never reads ahead
	tar    *tar.Reader
	header *tar.Header // of the current file; nil if Read could not advance to the next file
	// pieces counts the pieces of the dump that have been read completely.
	pieces int
}

// readArchive reads an archive from source and returns its manifest. It passes the database
// dump, if there is one, to onDump, and each other file to onFile. The callbacks need not
// consume their input. The archive is complete only if the error is nil.
func readArchive(source io.Reader, onDump func(dump io.Reader) error, onFile func(entry) error) (manifest, error) {
	r := &archiveReader{source: source, hash: sha256.New()}
	r.tar = tar.NewReader(io.TeeReader(source, r.hash))
	if err := r.next(); err != nil {
		return manifest{}, err
	}
	if r.header.Name == pieceName(0) {
		if err := onDump(r); err != nil {
			return manifest{}, err
		}
		// Skip what onDump has not read. That leaves r at the first file after the dump.
		if _, err := io.Copy(io.Discard, r); err != nil {
			return manifest{}, err
		}
	}
	for r.header.Name != manifestName {
		area, path, err := splitName(r.header.Name)
		if err != nil || area == databaseArea {
			return manifest{}, fmt.Errorf("%w: unexpected file %.200q", errDamaged, r.header.Name)
		}
		if err := onFile(entry{area, path, fs.FileMode(r.header.Mode).Perm(), r.header.ModTime, r.tar}); err != nil {
			return manifest{}, err
		}
		if err := r.next(); err != nil {
			return manifest{}, err
		}
	}
	return r.manifest()
}

// next advances to the next file. It returns an error at the end of the archive, and for
// anything but a regular, non-sparse file.
func (r *archiveReader) next() (err error) {
	if r.header, err = r.tar.Next(); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	sparse := false
	for key := range r.header.PAXRecords {
		sparse = sparse || strings.HasPrefix(key, "GNU.sparse.")
	}
	if sparse || r.header.Typeflag != tar.TypeReg {
		return fmt.Errorf("%w: %.200q is not a regular file", errDamaged, r.header.Name)
	}
	return nil
}

// Read reads the database dump, concatenating its pieces. It returns io.EOF at the first
// file that is not the next piece.
func (r *archiveReader) Read(data []byte) (int, error) {
	for r.header != nil && r.header.Name == pieceName(r.pieces) {
		n, err := r.tar.Read(data)
		switch {
		case n > 0 || err == nil:
			return n, nil
		case !errors.Is(err, io.EOF):
			return 0, fmt.Errorf("%w: %w", errDamaged, err)
		}
		// This piece has ended, so go on to the next file.
		r.pieces++
		if err := r.next(); err != nil {
			r.header = nil
			return 0, err
		}
	}
	if r.header == nil {
		return 0, errDamaged
	}
	return 0, io.EOF
}

// manifest parses the current file as the manifest, checks that the archive ends there, and
// verifies the signature that may follow.
func (r *archiveReader) manifest() (m manifest, err error) {
	if err := json.UnmarshalRead(io.LimitReader(r.tar, maxManifest), &m); err != nil {
		return m, fmt.Errorf("%w: %s: %w", errDamaged, manifestName, err)
	}
	if m.Schema != schema {
		return m, fmt.Errorf("the backup has format %.50q, expected %s; install the version of reprosign that wrote it, or a newer one", m.Schema, schema)
	}
	hasForeignUnit := slices.ContainsFunc(m.Units, func(unit string) bool { return !setup.IsUnit(unit) })
	// The manifest must name only reprosign's units, have a PostgreSQL version exactly if
	// the archive has a dump, and have an empty or absolute Dir.
	if hasForeignUnit || (m.Postgres > 0) != (r.pieces > 0) || m.Dir != "" && !filepath.IsAbs(m.Dir) {
		return m, fmt.Errorf("%w: %s does not match its content", errDamaged, manifestName)
	}
	if _, err := r.tar.Next(); !errors.Is(err, io.EOF) {
		return m, fmt.Errorf("%w: it does not end after %s", errDamaged, manifestName)
	}
	m.digest = attest.Digest(r.hash.Sum(nil))
	if m.signedBy, err = readSignature(r.source, m.digest); err != nil {
		return m, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return m, nil
}

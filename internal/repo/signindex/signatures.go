package signindex

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// checkName returns an error if the name of the index file lacks the prefix from which its
// format derives the names of the signature files.
func (x *Index) checkName() error {
	if prefix := x.Format.FilePrefix; !strings.HasPrefix(filepath.Base(x.Path), prefix) {
		return failure.Usagef("%s: the name of the index file must begin with %s, because its signatures are named after it", x.Path, prefix)
	}
	return nil
}

// writeSignatures downloads and verifies the evidence of the signed index, and writes the
// signatures and the evidence beside the index file. If the index was renewed (rewritten in
// memory so that it could be signed again), it replaces the index file too. It returns the
// paths of the signatures and the evidence. kind is filesKind for a pacman files database,
// and packagesKind for any other index.
func (q *Request) writeSignatures(ctx context.Context, kind string) ([]string, error) {
	x := q.index
	data, err := q.Conn.IndexEvidence(ctx, q.Digest)
	if err != nil {
		return nil, publisher.AdviseRetry(err)
	}
	var bundle *evidence.IndexBundle
	var report *evidence.IndexReport
	data, err = q.WithProof(ctx, data, func(data []byte) (err error) {
		bundle, report, err = q.verify(data)
		return err
	})
	if err != nil {
		return nil, err
	}
	paths := x.aliasPaths(kind)
	files, err := x.SignatureFiles(bundle, paths)
	if err != nil {
		return nil, err
	}
	// Clients install nothing from a files database, so they need no evidence for it.
	if kind == PackagesKind {
		if err := q.serveEvidence(ctx, data); err != nil {
			return nil, err
		}
	}
	if same, err := FileMatches(x.Path, x.Stored); err != nil || !same {
		return nil, errors.Join(err, failure.Advise(fmt.Errorf("%s changed while it was being signed; nothing was written", x.Path), "run the command again"))
	}

	// files is built in this order: signatures, evidence, and the renewed index, if any.
	// It is written in reverse, so that the file that clients read first is replaced last.
	files = append(files, webfile.File(x.Format.EvidencePath(x.Path), data))
	var names []string
	for _, f := range files {
		names = append(names, f.Path)
	}
	renewed, err := x.renewedFiles(paths)
	if err != nil {
		return nil, err
	}
	files = append(files, renewed...)
	slices.Reverse(files)
	// Skip the files that are up to date. Such a file may be a symlink that the
	// repository's tool relies on.
	files = slices.DeleteFunc(files, func(f durable.File) bool {
		same, err := FileMatches(f.Path, publisher.RepositoryFile(f.Data))
		return err == nil && same
	})
	if err := durable.ReplaceAll(files...); err != nil {
		return nil, fmt.Errorf("writing the signatures: %w", err)
	}
	q.repairModes(names)
	if renewed != nil {
		q.Progress.Warnf("%s was written again with the same packages, because %s", x.Path, x.renewedBecause)
	}
	if kind == PackagesKind {
		q.warnOfMissingSigners(report)
	}
	return names, nil
}

// repairModes makes the files at paths, which are beside the index, readable for the web
// server. It matters for the files that were not rewritten because they were up to date.
func (q *Request) repairModes(paths []string) {
	var names []string
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	webfile.Repair(filepath.Dir(q.index.Path), names, q.Progress.Warnf)
}

// verify verifies the evidence in data. It checks that the evidence is about q's file and
// index, and has the kinds of signatures that the format needs.
func (q *Request) verify(data []byte) (*evidence.IndexBundle, *evidence.IndexReport, error) {
	bundle, report, err := verifyIndex(data, q.Trust, q.index.Path, bytes.NewReader(q.index.Parsed.Content))
	if err != nil {
		return nil, nil, err
	}
	if about := NameOf(report.Request); about != q.IndexName {
		return nil, nil, fmt.Errorf("%w: the evidence is about %v", evidence.ErrNotVerified, about)
	}
	sameKind := func(s evidence.IndexSignature, kind attest.SignatureKind) bool { return s.Kind == kind }
	if format := q.index.Format; !slices.EqualFunc(bundle.Signatures, format.Kinds(), sameKind) {
		return nil, nil, fmt.Errorf("%w: its signatures do not fit an index for %s", evidence.ErrNotVerified, format.Name)
	}
	return bundle, report, nil
}

// VerifyDatabase verifies a pacman database against the evidence that [Sign] has
// written beside it. It calls connect only if the evidence needs a proof from the coordinator.
func VerifyDatabase(ctx context.Context, path string, trust evidence.Trust, connect func(context.Context) (*publisher.Client, error)) error {
	data, err := userfile.ReadFile(path+indexformat.EvidenceEnding, evidence.MaxBundle)
	if err != nil {
		return err
	}
	check := func(data []byte) error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		_, _, err = verifyIndex(data, trust, path, f)
		return err
	}
	if err := check(data); !errors.Is(err, evidence.ErrNeedsProof) {
		return err
	}
	c, err := connect(ctx)
	if err == nil {
		_, err = c.WithProof(ctx, data, check)
	}
	return err
}

// verifyIndex verifies the index evidence in data against trust, and checks that it is
// about the content of file. name identifies the file in errors.
func verifyIndex(data []byte, trust evidence.Trust, name string, file io.Reader) (*evidence.IndexBundle, *evidence.IndexReport, error) {
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", evidence.ErrNotVerified, err)
	}
	report, err := evidence.VerifyIndex(bundle, trust)
	if err != nil {
		return nil, nil, err
	}
	if _, err := report.CheckFile(name, file); err != nil {
		return nil, nil, err
	}
	return bundle, report, nil
}

// SignatureFiles returns the signature files for the index at each of paths, starting with
// the file that clients read first.
func (x *Index) SignatureFiles(bundle *evidence.IndexBundle, paths []string) ([]durable.File, error) {
	var files []durable.File
	for _, s := range x.Format.Signatures { // [Request.verify] has checked their kinds
		data, err := s.Encode(x.Parsed.Content, bundle.Packets(s.Kind()))
		if err != nil {
			return nil, err
		}
		for _, path := range paths {
			files = append(files, webfile.File(s.Path(path), data))
		}
	}
	return files, nil
}

// removeSignatures removes the signatures and the evidence of an earlier files database. If
// the signatures stayed, pacman would call the new database corrupted, even where it
// requires no signature.
func (f *filesDatabase) removeSignatures() error {
	dir, name, _ := SplitName(f.path, FilesKind)
	for _, path := range []string{dir + name + FilesKind + ".sig", f.path + ".sig", f.path + indexformat.EvidenceEnding} {
		if err := osfile.IgnoreMissing(os.Remove(path)); err != nil {
			return fmt.Errorf("removing an old signature: %w", err)
		}
	}
	return nil
}

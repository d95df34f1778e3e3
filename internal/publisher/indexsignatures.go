package publisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/durable"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/userfile"
)

const evidenceEnding = ".evidence.json"

// checkName reports why no signatures can be written beside the index.
func (x *Index) checkName() error {
	if x.release != nil && !strings.HasPrefix(filepath.Base(x.path), "Release") {
		return failure.Usagef("%s: a Release file must be called so, since InRelease and Release.gpg are written beside it", x.path)
	}
	return nil
}

// evidencePath returns where the evidence of an index file is written.
func evidencePath(index string, format policy.IndexFormat) string {
	if format == policy.IndexPacman {
		return index + evidenceEnding
	}
	dir, _ := filepath.Split(index)
	return dir + "InRelease" + evidenceEnding
}

// write fetches the evidence of the signed index, verifies it here, and writes the signatures
// and the evidence beside the index. It returns the names of the files. kind is for databases.
func (q *indexRequest) write(ctx context.Context, kind string) ([]string, error) {
	x := q.index
	data, err := q.Conn.IndexEvidence(ctx, q.digest)
	if err != nil {
		return nil, adviseRetry(err)
	}
	bundle, err := q.verify(data)
	if err != nil {
		return nil, err
	}
	files, err := x.signatureFiles(bundle.Signatures, kind)
	if err != nil {
		return nil, err
	}
	if same, err := holds(x.path, x.files[0].RepositoryFile); err != nil || !same {
		return nil, errors.Join(err, failure.Advise(fmt.Errorf("%s was changed while its signature was made; nothing is written", x.path), "run the command again"))
	}
	files = append(files, durable.File{Path: evidencePath(x.path, x.format()), Data: data, Mode: userfile.Mode})
	var names []string
	for _, f := range files {
		names = append(names, f.Path)
	}
	slices.Reverse(files) // what clients read first is replaced last
	// A file that is right may be a link, which the repository's tool needs to stay one.
	files = slices.DeleteFunc(files, func(f durable.File) bool {
		same, err := holds(f.Path, bus.RepositoryFile{SHA256: attest.SHA256(f.Data), Size: int64(len(f.Data))})
		return err == nil && same
	})
	if err := durable.ReplaceAll(files...); err != nil {
		return nil, fmt.Errorf("writing the signatures: %w", err)
	}
	return names, nil
}

// verify verifies that evidence is about this file as this index.
func (q *indexRequest) verify(data []byte) (*evidence.IndexBundle, error) {
	bundle, report, err := verifyIndex(data, q.Trust, q.index.path, bytes.NewReader(q.index.data))
	if err != nil {
		return nil, err
	}
	if about := nameOf(report.Request); about != q.as {
		return nil, fmt.Errorf("%w: the evidence is about %v", evidence.ErrNotVerified, about)
	}
	return bundle, nil
}

// VerifyDatabase verifies a pacman database against the evidence that [Client.SignIndex] has
// written beside it.
func VerifyDatabase(path string, trust evidence.Trust) error {
	data, err := config.ReadFile(path+evidenceEnding, evidence.MaxBundle)
	if err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, _, err = verifyIndex(data, trust, path, f)
	return err
}

// verifyIndex verifies evidence, and that it is about a file.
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

// signatureFiles returns the files with signatures, beginning with the one that clients read first.
func (x *Index) signatureFiles(signatures []evidence.IndexSignature, kind string) ([]durable.File, error) {
	var files []durable.File
	if x.release == nil {
		for _, path := range x.paths(kind) {
			files = append(files, durable.File{Path: path + ".sig", Data: signatures[0].Signature, Mode: userfile.Mode})
		}
		return files, nil
	}
	// While reprepro has an index signed, all names end in .new.
	dir, base := filepath.Split(x.path)
	ending := strings.TrimPrefix(base, "Release")
	for _, s := range signatures { // the cleartext is the first
		f := durable.File{Path: dir + "Release.gpg" + ending, Data: openpgp.Armor(s.Signature), Mode: userfile.Mode}
		if s.Kind == attest.Cleartext {
			text, err := openpgp.EncodeCleartext(x.data, s.Signature)
			if err != nil {
				return nil, err
			}
			f.Path, f.Data = dir+"InRelease"+ending, text
		}
		files = append(files, f)
	}
	return files, nil
}

// removeSignatures removes those of an earlier files database. With them pacman would call the
// new one corrupted, even where it requires no signature.
func (f *filesDatabase) removeSignatures() error {
	dir, name, _ := splitName(f.path, filesKind)
	for _, path := range []string{dir + name + filesKind + ".sig", f.path + ".sig", f.path + evidenceEnding} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("removing an old signature: %w", err)
		}
	}
	return nil
}

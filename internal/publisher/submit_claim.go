package publisher

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// saltDomain begins what a salt is the signature of. No statement begins so:
// those are signed behind "DSSEv1".
const saltDomain = "reprosign claim salt v1"

// claimFiles claims files of a build. The rebuilders may get other files too.
func (c *Client) claimFiles(r attest.Request, files []string) (*attest.Claim, error) {
	set, err := claimedSet(files, r)
	if err != nil {
		return nil, fmt.Errorf("claim: %w", err)
	}
	return claimOf(c.Key, r, set, true)
}

// claimSet claims all files of a build on another machine. It reads their set, in canonical JSON.
func (c *Client) claimSet(r *Request, path string) error {
	data, err := userfile.ReadJSON(path, attest.MaxArtifactList)
	if err != nil {
		return fmt.Errorf("claim: %w", err)
	}
	if r.claimedSet, err = attest.ParseArtifacts(data); err != nil {
		return fmt.Errorf("claim: %s: %w", path, err)
	}
	r.Claim, err = claimOf(c.Key, r.Statement, r.claimedSet, false)
	return err
}

// claimOf returns the claim that a release will have these files. With partial, the
// rebuilders may get others too, which only have to agree with one another.
func claimOf(key attest.SigningKey, r attest.Request, files attest.Artifacts, partial bool) (*attest.Claim, error) {
	files = slices.Clone(files)
	files.Sort()
	files = outputname.DecidedSet(r, files)
	files.Sort()
	set, err := files.SetDigest()
	if err != nil {
		return nil, fmt.Errorf("claim: %w", err)
	}
	salt, err := saltOf(key, r, set)
	if err != nil {
		return nil, err
	}
	claim := &attest.Claim{Salt: salt, Set: set}
	if partial {
		claim.Files = &files
		copy(claim.Salt[:], attest.PartialSalt)
	}
	return claim, nil
}

// saltOf derives the salt that hides a claim from the publisher's key: only its
// holder can make it, and the same request has the same bytes whenever it is
// made. Ed25519 signatures are deterministic (RFC 8032), and this one is never
// shown; the salt is its SHA-256.
func saltOf(key attest.SigningKey, r attest.Request, set attest.Digest) (attest.Digest, error) {
	if key.Algorithm() != attest.Ed25519 {
		return attest.Digest{}, fmt.Errorf("salting the claim: the publisher's key is %v, expected %v", key.Algorithm(), attest.Ed25519)
	}
	// None of the words can hold a line break.
	message := strings.Join([]string{saltDomain, set.String(), r.Suite, r.Source, r.Version, r.Architecture}, "\n")
	signature, err := key.Sign([]byte(message))
	if err != nil {
		return attest.Digest{}, fmt.Errorf("salting the claim: %w", err)
	}
	return attest.SHA256(signature), nil
}

// ExpandFiles expands patterns and directories. Of a directory it takes the files directly in it,
// except hidden ones, which no release has. Both leave out the signatures and evidence of an earlier run.
// Errors begin with what.
func ExpandFiles(what string, patterns []string) ([]string, error) {
	named, err := userfile.Expand(patterns)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	var paths []string
	for _, path := range named {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			if slices.Contains(patterns, path) || !isSidecar(path) {
				paths = append(paths, path)
			}
			continue
		}
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", what, err)
		}
		before := len(paths)
		for _, e := range entries {
			if file := filepath.Join(path, e.Name()); !e.IsDir() && !strings.HasPrefix(e.Name(), ".") && !isSidecar(file) {
				paths = append(paths, file)
			}
		}
		if len(paths) == before {
			return nil, failure.Usagef("%s: the directory %s contains no files", what, path)
		}
	}
	if len(named) > 0 && paths == nil {
		return nil, failure.Usagef("%s: only signatures and evidence match %s", what, strings.Join(patterns, ", "))
	}
	return paths, nil
}

// claimedSet hashes the candidate's files, as rebuilders hash what they built.
// Packages must say of themselves that they are what is requested.
func claimedSet(files []string, r attest.Request) (attest.Artifacts, error) {
	set := make(attest.Artifacts, 0, len(files))
	for _, path := range files {
		a, err := hashFile(path, r)
		if err != nil {
			return nil, err
		}
		set = append(set, a)
	}
	set.Sort()
	return set, set.Check()
}

func hashFile(path string, r attest.Request) (attest.Artifact, error) {
	f, err := userfile.Open(path)
	if err != nil {
		return attest.Artifact{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return attest.Artifact{}, fmt.Errorf("reading %s: %w", path, err)
	}
	name := filepath.Base(path)
	kind := outputname.Kind(r, name, f, info.Size())
	if kind == packaging.Deb {
		name = verify.ArchiveName(name)
	}
	if _, err := verify.Describe(f, info.Size(), name, r); err != nil {
		err = failure.Usagef("%s: %w", path, err)
		return attest.Artifact{}, cmp.Or(AdviseFileName(err),
			failure.Advise(err, "if the file is left from another build, build into an empty directory, and claim that directory"))
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return attest.Artifact{}, fmt.Errorf("reading %s: %w", path, err)
	}
	a, _, err := attest.HashArtifact(f, name, kind)
	if err == nil && a.Size != info.Size() {
		err = errors.New("it changed while it was read")
	}
	if err != nil {
		return attest.Artifact{}, fmt.Errorf("reading %s: %w", path, err)
	}
	return a, nil
}

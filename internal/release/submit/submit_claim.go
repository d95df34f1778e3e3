package submit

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
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// saltDomain is the domain separation prefix of the message that [saltOf] signs. It cannot
// collide with a statement, whose signed bytes begin with "DSSEv1".
//
// The salt hides a claim, which holds the digest of the files that the publisher expects a
// release to have, usually those of its own build. The request contains only a salted
// digest of the claim, so that rebuilders cannot copy the result.
const saltDomain = "reprosign claim salt v1"

// claimFiles hashes files, and returns a partial claim on them: the rebuilders may build
// additional files.
func (c *Client) claimFiles(r attest.Request, files []string) (*attest.Claim, error) {
	set, err := claimedSet(files, r)
	if err != nil {
		return nil, fmt.Errorf("claim: %w", err)
	}
	return claimOf(c.Key, r, set, true)
}

// claimSet sets r.Claim to a claim on all files of a build on another machine. It reads the
// artifact set of that build from path, in canonical JSON.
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

// claimOf returns the claim that the release r will consist of files. If partial is true,
// the rebuilders may build additional files, on which they only have to agree with each
// other.
func claimOf(key attest.SigningKey, r attest.Request, files attest.Artifacts, partial bool) (*attest.Claim, error) {
	files = slices.Clone(files)
	files.Sort()
	// Use the names under which rebuilders vote on the files. Renaming can change the
	// order.
	files = artifactname.DecidedSet(r, files)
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
		// The request commits to the salt, so this prefix keeps anyone else from turning a
		// complete claim into a partial one.
		copy(claim.Salt[:], attest.PartialSalt)
	}
	return claim, nil
}

// saltOf returns the salt that hides the claimed set from the rebuilders. The salt is the
// SHA-256 of a signature by key, and that signature is never revealed, so only the
// publisher can compute it. Ed25519 signatures are deterministic (RFC 8032), so repeating a
// request gives the same bytes.
func saltOf(key attest.SigningKey, r attest.Request, set attest.Digest) (attest.Digest, error) {
	if key.Algorithm() != attest.Ed25519 {
		return attest.Digest{}, fmt.Errorf("salting the claim: the publisher's key is %v, expected %v", key.Algorithm(), attest.Ed25519)
	}
	// The message is unambiguous, because no field can contain a newline.
	message := strings.Join([]string{saltDomain, set.String(), r.Suite, r.Source, r.Version, r.Architecture}, "\n")
	signature, err := key.Sign([]byte(message))
	if err != nil {
		return attest.Digest{}, fmt.Errorf("salting the claim: %w", err)
	}
	return attest.SHA256(signature), nil
}

// ExpandFiles returns the files that patterns name, which may be paths, glob patterns or
// directories. A directory yields the files directly in it, except hidden files, which no
// release has. Signatures and evidence from an earlier run are skipped, unless they are
// named literally. Error messages begin with errorPrefix.
func ExpandFiles(errorPrefix string, patterns []string) ([]string, error) {
	named, err := userfile.Expand(patterns)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", errorPrefix, err)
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
			return nil, fmt.Errorf("%s: %w", errorPrefix, err)
		}
		before := len(paths)
		for _, e := range entries {
			if file := filepath.Join(path, e.Name()); !e.IsDir() && !strings.HasPrefix(e.Name(), ".") && !isSidecar(file) {
				paths = append(paths, file)
			}
		}
		if len(paths) == before {
			return nil, failure.Usagef("%s: the directory %s contains no files", errorPrefix, path)
		}
	}
	if len(named) > 0 && paths == nil {
		return nil, failure.Usagef("%s: only signatures and evidence match %s", errorPrefix, strings.Join(patterns, ", "))
	}
	return paths, nil
}

// claimedSet hashes files in the same way as rebuilders hash their outputs, and returns the
// sorted set. It fails if the metadata of a package does not match the request r.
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

// hashFile returns the artifact for the file at path, after checking its metadata against
// r.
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
	kind := artifactname.Kind(r, name, f, info.Size())
	if kind == packaging.Deb {
		// Undo the changes that apt makes to the name of a downloaded package.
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

package installcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// evidenceDir caches the evidence of indexes and packages that has verified, so that the
// package manager's hook works without the network. The hook verifies it again before it
// accepts an index or a package.
const evidenceDir = "evidence"

// evidenceCheck returns an error if data is not valid evidence for a file.
type evidenceCheck func(file attest.Digest, data []byte) error

func evidenceName(file attest.Digest) string { return file.String() + ".json" }

func (r *repository) evidencePath(file attest.Digest) string {
	return r.path(filepath.Join(evidenceDir, evidenceName(file)))
}

// readEvidence returns the stored evidence of a file. It marks the evidence as needed, so that [survey.prune]
// keeps it.
func (r *repository) readEvidence(file attest.Digest) ([]byte, error) {
	r.needed[evidenceName(file)] = true
	return userfile.ReadFile(r.evidencePath(file), evidence.MaxBundle)
}

// storeEvidence writes the evidence of a file without syncing it to disk. If a crash damages the evidence, the
// hook downloads it again.
func (r *repository) storeEvidence(file attest.Digest, data []byte) error {
	if err := durable.InstallDirectory(r.path(evidenceDir), 0o755); err != nil {
		return err
	}
	return os.WriteFile(r.evidencePath(file), data, 0o600)
}

// obtainEvidence verifies the stored evidence of some files, and downloads the evidence that is missing or
// no longer verifies. It returns the reason for each file that is left without valid evidence.
func (r *repository) obtainEvidence(ctx context.Context, x *Index, files []attest.Digest, verify evidenceCheck) map[attest.Digest]error {
	var toDownload []attest.Digest
	outdated := map[attest.Digest]error{} // why stored evidence no longer verifies
	for _, file := range files {
		data, err := r.readEvidence(file)
		if err != nil {
			toDownload = append(toDownload, file)
			continue
		}
		if err := verify(file, data); err != nil {
			toDownload = append(toDownload, file)
			outdated[file] = err
		}
	}
	failures := r.downloadEvidence(ctx, x, toDownload, verify)
	// If a newer policy refuses the stored evidence, the user must see that reason, even
	// if the download failed too. Stored evidence that is merely damaged (malformed) gives
	// no such reason.
	for file, why := range outdated {
		if failure.StatusOf(failures[file]) == failure.Unavailable && !errors.Is(why, attest.ErrMalformed) {
			failures[file] = fmt.Errorf("%w, and %s is unavailable", why, x.Location)
		}
	}
	return failures
}

// downloadEvidence downloads the evidence of files, and stores the evidence that verifies.
// It tries the source of x first. That may be a mirror with missing or outdated evidence,
// so it then tries r.home, the source at the location that the user has enabled. For each
// file that fails at both, it returns the error from the source of x.
func (r *repository) downloadEvidence(ctx context.Context, x *Index, files []attest.Digest, verify evidenceCheck) map[attest.Digest]error {
	failures := r.downloadEvidenceFrom(ctx, x, files, verify)
	if r.home == nil || x.IsAt(r.Location) {
		return failures
	}
	atHome := r.downloadEvidenceFrom(ctx, r.home, slices.Collect(maps.Keys(failures)), verify)
	// A file without an entry in atHome has verified there.
	maps.DeleteFunc(failures, func(file attest.Digest, _ error) bool { return atHome[file] == nil })
	return failures
}

// downloadEvidenceFrom is [repository.downloadEvidence] with only the source of one index.
func (r *repository) downloadEvidenceFrom(ctx context.Context, x *Index, files []attest.Digest, verify evidenceCheck) map[attest.Digest]error {
	failures := map[attest.Digest]error{}
	// The user must not wait twice for a server that does not answer.
	if r.unresponsive[x.Location] {
		for _, file := range files {
			failures[file] = r.explainEvidenceFetch(x, errors.New("the server does not answer"))
		}
		return failures
	}
	var paths []string
	byPath := map[string]attest.Digest{}
	for _, file := range files {
		path := evidencelayout.EvidencePath(r.Suite, file)
		paths = append(paths, path)
		byPath[path] = file
	}
	r.fetch(ctx, x.Mirror, paths, func(path string, data []byte, err error) {
		file := byPath[path]
		if err != nil {
			failures[file] = r.explainEvidenceFetch(x, err)
			return
		}
		if err := verify(file, data); err != nil {
			failures[file] = err
			return
		}
		if err := r.storeEvidence(file, data); err != nil {
			r.machine.Warning(err)
		}
	})
	return failures
}

func (r *repository) explainEvidenceFetch(x *Index, cause error) error {
	err := explainFetch("its evidence", cause)
	if failure.StatusOf(err) != failure.Unavailable {
		return err
	}
	err = failure.Newf(failure.Unavailable, "this machine has not stored its evidence, and %s is unavailable: %w", x.Location, cause)
	return failure.Advise(err, "retry when this machine can reach the repository; to install offline, run %s after the download", r.machine.Command("refresh"))
}

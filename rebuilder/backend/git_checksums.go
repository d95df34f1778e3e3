package backend

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/checksums"
	"github.com/reprosign/reprosign/internal/format/efi"
	"github.com/reprosign/reprosign/internal/source/project"
)

// addChecksums adds lists of checksums, such as SHA256SUMS, to the artifacts, if the build
// file of a Git project (.reprosign.yaml) requests them. The rebuilder writes these lists
// itself, and stores them only in the directory keep, which the build cannot have touched.
// If keep is "", the lists are hashed but not stored.
func (r *Report) addChecksums(ctx context.Context, job Job, site *Site, keep string) error {
	if site.checkout == nil {
		return nil
	}
	files := r.Artifacts.Files()
	name := site.checkout.Checksums(job.Source, job.Version)
	if name == "" {
		return nil
	}
	listed, err := listable(files, site.Out)
	if err != nil {
		return err
	}
	// A name such as *.sha256 requests a separate list for each file.
	suffix, perFile := strings.CutPrefix(name, "*")
	if !perFile {
		return r.addList(ctx, job, name, listed, keep)
	}
	for _, a := range listed {
		if err := r.addList(ctx, job, a.Name+suffix, attest.Artifacts{a}, keep); err != nil {
			return err
		}
	}
	return nil
}

// addList adds an artifact called name that has the checksums of listed. The list must pass
// the same checks as an output of the build.
func (r *Report) addList(ctx context.Context, job Job, name string, listed attest.Artifacts, keep string) error {
	if _, built := r.Artifacts.Find(name); built {
		return failuref(attest.BuildFailed, "the output %q has the same name as the list of checksums that the rebuilder writes; remove it from outputs, or remove checksums from %s", name, project.FileName)
	}
	list := checksums.Format(listed)
	a, state, err := attest.HashArtifact(bytes.NewReader(list), name, packaging.File)
	if err == nil {
		r.insert(a, state)
		err = r.Artifacts.Check()
	}
	if err != nil {
		return failuref(attest.BuildFailed, "adding the list of checksums: %w", err)
	}
	if err := job.admitOutput(ctx, bytes.NewReader(list), a.Size, name, a.Kind); err != nil || keep == "" {
		return err
	}
	return os.WriteFile(filepath.Join(keep, name), list, 0o644)
}

// listable returns the files that a list of checksums may name. It omits rpm packages and
// EFI programs, whose bytes change when the command "reprosign attach" embeds their
// signatures. It omits them whether or not the suite signs them, so that the same tag gives
// the same list everywhere.
func listable(files attest.Artifacts, dir string) (attest.Artifacts, error) {
	var listed attest.Artifacts
	for _, a := range files {
		f, err := os.OpenInRoot(dir, a.Name)
		if err != nil {
			return nil, fmt.Errorf("writing the list of checksums: %w", err)
		}
		if a.Kind != packaging.RPM && a.Kind != packaging.SourceRPM && !efi.Is(f, a.Size) {
			listed = append(listed, a)
		}
		_ = f.Close() // it was only read
	}
	if listed == nil {
		return nil, failuref(attest.BuildFailed, "the list of checksums would be empty, since it leaves out rpm packages and EFI programs; remove checksums from %s", project.FileName)
	}
	return listed, nil
}

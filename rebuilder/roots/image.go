package roots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/image"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// The entries of an image's directory: the unpacked files, and a description that includes
// the image's environment variables.
const (
	imageFiles       = "files"
	imageDescription = "image.json"
)

// imageKey is hashed with an image's digest to name the image's directory. Change it when
// the same image would be unpacked differently, so that updated rebuilders do not reuse the
// directories of older versions.
const imageKey = "image 1 " + runtime.GOARCH + " "

// Image returns the root directory for the container image
// REGISTRY/NAME[:TAG]@sha256:DIGEST, and downloads and unpacks the image if it is not
// cached. It writes progress to log. The caller must have checked that the policy allows
// the image, and must call [Root.Release].
//
// An error that wraps [attest.ErrMalformed] or [ErrInstall] means that the image is
// refused. An error that wraps [ErrFetch] means that it could not be downloaded. Other
// errors count as faults of this machine, unless ctx is done.
func (s *Store) Image(ctx context.Context, reference string, log io.Writer) (*Root, error) {
	ref, err := image.ParseReference(reference)
	if err != nil {
		return nil, err
	}
	key := attest.SHA256([]byte(imageKey + ref.Digest.String()))
	r, release := s.use(key)
	unpacked, err := s.ensureImage(ctx, r, key, ref, log)
	if err != nil {
		release()
		return nil, fmt.Errorf("image %s/%s: %w", ref.Registry, ref.Repository, err)
	}
	return &Root{
		Dir: filepath.Join(s.rootDir(key), imageFiles), Digest: unpacked.Manifest,
		Image: &sandbox.Image{Env: unpacked.Env}, release: release,
	}, nil
}

// ensureImage unpacks the image ref into the directory of the cache entry r, unless that
// directory exists already, and returns the image's description.
func (s *Store) ensureImage(ctx context.Context, r *root, key attest.Digest, ref image.Reference, log io.Writer) (image.Image, error) {
	var unpacked image.Image
	if err := r.making.Acquire(ctx, 1); err != nil {
		return unpacked, context.Cause(ctx)
	}
	defer r.making.Release(1)
	if err := s.cfg.Sandbox.CheckRoots(ctx); err != nil {
		return unpacked, failure.InlineAdvice(err)
	}
	if !r.ready {
		began := time.Now()
		if err := s.makeRoot(ctx, r, rootMarker{}, func(dir string) error { return s.unpackImage(ctx, ref, dir, log) }); err != nil {
			return unpacked, err
		}
		s.metrics.made.Observe(time.Since(began).Seconds())
		s.cfg.Log.InfoContext(ctx, "image unpacked", slog.Any("image", ref.Digest), slog.Duration("installation", time.Since(began).Round(time.Millisecond)))
		if err := s.dropRoots(ctx); err != nil {
			return unpacked, err
		}
	}
	data, err := os.ReadFile(filepath.Join(s.rootDir(key), imageDescription))
	if err == nil {
		err = json.Unmarshal(data, &unpacked)
	}
	return unpacked, err
}

// unpackImage fills the empty directory of an image.
func (s *Store) unpackImage(ctx context.Context, ref image.Reference, dir string, log io.Writer) error {
	files := filepath.Join(dir, imageFiles)
	if err := errors.Join(os.Mkdir(files, 0o755), os.Chmod(files, 0o755)); err != nil {
		return err
	}
	client := image.Client{Credentials: s.cfg.RegistryCredentials, Architecture: runtime.GOARCH, MaxBytes: s.cfg.RootBytes, Log: log}
	if s.cfg.Client != nil {
		client.Transport = s.cfg.Client.Transport
	}
	limited, cancel := context.WithTimeoutCause(ctx, installTimeout, &MachineError{
		sandbox.Fault{Cause: attest.CauseOther, Remedy: "give the rebuilder a faster connection to the registry, or put packages.dir on a faster disk"},
		fmt.Errorf("downloading and unpacking took more than %v", installTimeout),
	})
	defer cancel()
	unpacked, err := client.Unpack(limited, ref, files)
	if err == nil {
		err = s.cfg.Sandbox.PrepareImage(ctx, files)
	}
	if err != nil {
		return classifyImage(err)
	}
	data, err := json.Marshal(unpacked)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, imageDescription), data, 0o644)
}

// classifyImage wraps err so that it matches the errors that [Store.Image] documents.
func classifyImage(err error) error {
	_, download := errors.AsType[*image.DownloadError](err)
	switch {
	case download:
		return &classified{err, ErrFetch}
	case errors.Is(err, image.ErrRefused), errors.Is(err, sandbox.ErrLayout):
		return &classified{err, ErrInstall}
	case errors.Is(err, image.ErrCredentials):
		return &MachineError{sandbox.Fault{Cause: attest.CauseConfiguration, Remedy: "fix the file that packages.registry_credentials names"}, err}
	}
	return err
}

// classified is an error that also matches class in errors.Is. Its message omits the text
// of class, which would not fit the error.
type classified struct {
	error

	class error
}

// Unwrap returns the error and its class, for errors.Is and errors.As.
func (c *classified) Unwrap() []error { return []error{c.error, c.class} }

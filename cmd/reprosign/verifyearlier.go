package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/logwatch"
	"github.com/reprosign/reprosign/internal/verify"
)

// Earlier names, until their callers use internal/verify and internal/logwatch.
var (
	archiveName     = verify.ArchiveName
	ownWords        = verify.Describe
	monitorDefaults = logwatch.DefaultMonitor
	witnessDefaults = logwatch.DefaultWitness
)

func decidedName(report *evidence.Report, path string) string {
	has := func(name string) bool {
		return slices.ContainsFunc(report.Decision.Artifacts, func(a attest.Agreed) bool { return a.Name == name })
	}
	base := filepath.Base(path)
	if name := archiveName(base); !has(base) && has(name) {
		return name
	}
	return base
}

func (*verifyDocument) takePackage(f io.ReaderAt, a attest.Artifact, r attest.Request) error {
	_, err := ownWords(f, a.Size, a.Name, r)
	if _, ok := errors.AsType[*packaging.Contradiction](err); ok {
		return fmt.Errorf("%w: package: %w", evidence.ErrNotVerified, err)
	}
	return nil
}

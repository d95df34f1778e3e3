package backend

import (
	"io"

	"github.com/reprosign/reprosign/attest/packaging"
)

// Kinds of artifacts.
//
// Deprecated: use the constants of package packaging, such as [packaging.Deb].
const (
	KindDeb        = packaging.Deb
	KindPacman     = packaging.Pacman
	KindRPM        = packaging.RPM
	KindSourceRPM  = packaging.SourceRPM
	KindWheel      = packaging.Wheel
	KindSdist      = packaging.Sdist
	KindExecutable = packaging.Executable
	KindFile       = packaging.File
)

// Kind returns the kind of a file from its content, regardless of its name.
//
// Deprecated: use [packaging.KindOf].
func Kind(r io.ReaderAt, size int64) string { return packaging.KindOf(r, size) }

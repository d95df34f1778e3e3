package rebuilder

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// truncationNoteSize is the space reserved for the line that states how much of a log was
// dropped.
const truncationNoteSize = 128

// buildLog stores the end of an arbitrarily long build log in a file, because the end has
// the error that stopped the build. Until [buildLog.finish] is called, the file is a ring
// buffer.
type buildLog struct {
	file     *os.File
	capacity int64
	wrote    int64 // total bytes written, including those overwritten
}

func newBuildLog(file *os.File) *buildLog {
	return &buildLog{file: file, capacity: bus.MaxBuildLog - truncationNoteSize}
}

// Write implements [io.Writer].
func (l *buildLog) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		at := l.wrote % l.capacity
		n, err := l.file.WriteAt(rest[:min(int64(len(rest)), l.capacity-at)], at)
		l.wrote += int64(n)
		if err != nil {
			return len(p) - len(rest) + n, err
		}
		rest = rest[n:]
	}
	return len(p), nil
}

// appendFailure appends the rebuilder's own reason to the log, if the build failed because
// the rebuilder found something wrong with the source or the outputs. The report then has
// the key [attest.EnvironmentFound]. The build may have printed nothing about it, as when
// it leaves a damaged file. Faults of the machine stay out of the public log, because their
// errors can name paths and addresses.
func (l *buildLog) appendFailure(report backend.Report) error {
	if report.Outcome != attest.BuildFailed || report.Environment[attest.EnvironmentFound] == "" {
		return nil
	}
	// Drop the advice after the semicolon, which may be to read this very log.
	reason, _, _ := strings.Cut(words.HideSecrets(report.Err.Error()), "; ")
	_, err := fmt.Fprintf(l, "\n[The rebuilder reports: %s]\n", reason)
	return err
}

// finish rewrites the ring buffer in chronological order, closes the file, and returns the
// digest of its content. cut is true if the start of the log was dropped.
func (l *buildLog) finish() (digest attest.Digest, cut bool, err error) {
	defer func() { err = errors.Join(err, l.file.Close()) }()
	text, err := io.ReadAll(io.NewSectionReader(l.file, 0, l.capacity))
	if err != nil || l.wrote <= l.capacity {
		return attest.SHA256(text), false, err
	}
	// The oldest byte is at the write position. Rotate it to the front, and drop the first
	// line, which may be incomplete.
	at := l.wrote % l.capacity
	text = append(text[at:len(text):len(text)], text[:at]...)
	if _, whole, found := bytes.Cut(text, []byte("\n")); found {
		text = whole
	}
	text = append(fmt.Appendf(nil, "[The first %d bytes of this log were not kept.]\n", l.wrote-int64(len(text))), text...)
	if err := l.file.Truncate(int64(len(text))); err != nil {
		return digest, true, err
	}
	_, err = l.file.WriteAt(text, 0)
	return attest.SHA256(text), true, err
}

package publisher

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/reason"
)

var (
	// ErrRefused says that an index is not signed, and will not be unless it is requested again.
	ErrRefused = errors.New("refused")
	// ErrPending says that the deadline has passed. The release or index may still be signed.
	ErrPending = failure.Newf(failure.Timeout, "still pending")
)

// Pendingf returns an error that wraps [ErrPending] and says what was waited for.
func Pendingf(format string, args ...any) error {
	return failure.Advise(fmt.Errorf("%w: %w", ErrPending, fmt.Errorf(format, args...)),
		"run the command again to continue; --timeout sets how long it waits")
}

// refusal matches [ErrRefused], and has the text of its cause alone.
type refusal struct{ error }

// Unwrap implements errors.Unwrap.
func (r refusal) Unwrap() []error { return []error{ErrRefused, r.error} }

func refusedf(format string, args ...any) error {
	return failure.New(failure.Refused, refusal{fmt.Errorf(format, args...)})
}

// IsRefusal reports whether a server has answered that it does not accept a request.
func IsRefusal(err error) bool {
	kind := bus.KindOf(err)
	return bus.Answered(err) && (kind == bus.KindDenied || kind == bus.KindInvalid || kind == bus.KindConflict)
}

// refusalOf returns why an index is refused, with its code.
func refusalOf(s *bus.IndexStatus) error {
	return &bus.Error{Kind: bus.KindDenied, Message: reason.TrimRelayPrefix(s.Reason), Code: s.Code}
}

// AdviseRetry adds what a publisher can do if a server did not answer in time.
func AdviseRetry(err error) error {
	if bus.KindOf(err) != bus.KindUnavailable {
		return err
	}
	return failure.Advise(err, "it is safe to run the command again; --timeout sets how long it retries")
}

var (
	// ErrNoSuite says that a source was submitted without a suite.
	ErrNoSuite = errors.New("--suite is required; the policy lists the suites")
	// ErrOtherDirectory says that the submitted directory is no source.
	ErrOtherDirectory = errors.New("a directory, but not the top of a Git checkout, and has no PKGBUILD")
)

// NotPackageError says that a file cannot be published, because its name does not end as a package's name does.
type NotPackageError struct {
	File    string
	endings []string
}

// PatternsIn returns the patterns with which a shell finds the packages in a directory.
func (e *NotPackageError) PatternsIn(dir string) string {
	files, _ := os.ReadDir(dir) // Without any files, the first ending serves as an example.
	everyFile := words.Shell(filepath.Clean(dir)) + "/*"
	var patterns []string
	for _, ending := range e.endings {
		hasEnding := func(f os.DirEntry) bool { return strings.HasSuffix(f.Name(), ending) }
		if slices.ContainsFunc(files, hasEnding) {
			patterns = append(patterns, everyFile+ending)
		}
	}
	return cmp.Or(strings.Join(patterns, " "), everyFile+e.endings[0])
}

// Error implements error.
func (e *NotPackageError) Error() string {
	return fmt.Sprintf("%s is not a package that can be published: its name must end in one of %s", e.File, strings.Join(e.endings, ", "))
}

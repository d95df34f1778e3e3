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
	// ErrRefused means that an index is not signed, and will not be unless it is requested
	// again.
	ErrRefused = errors.New("refused")
	// ErrPending means that the deadline has passed. The release or index may still be
	// signed.
	ErrPending = failure.Newf(failure.Timeout, "still pending")
)

// Pendingf returns an error that wraps [ErrPending]. The formatted message describes what
// was being waited for.
func Pendingf(format string, args ...any) error {
	return failure.Advise(fmt.Errorf("%w: %w", ErrPending, fmt.Errorf(format, args...)),
		"run the command again to continue; --timeout sets how long it waits")
}

// refusal wraps an error so that it also matches [ErrRefused], without changing its text.
type refusal struct{ error }

// Unwrap lets [errors.Is] and [errors.As] find both [ErrRefused] and the wrapped error.
func (r refusal) Unwrap() []error { return []error{ErrRefused, r.error} }

func refusedf(format string, args ...any) error {
	return failure.New(failure.Refused, refusal{fmt.Errorf(format, args...)})
}

// IsRefusal reports whether err is a server's reply that rejects a request as denied,
// invalid or conflicting.
func IsRefusal(err error) bool {
	kind := bus.KindOf(err)
	return bus.Answered(err) && (kind == bus.KindDenied || kind == bus.KindInvalid || kind == bus.KindConflict)
}

// refusalOf returns the reason and the code of the refused index s as an error.
func refusalOf(s *bus.IndexStatus) error {
	return &bus.Error{Kind: bus.KindDenied, Message: reason.TrimRelayPrefix(s.Reason), Code: s.Code}
}

// AdviseRetry adds the advice to run the command again if err means that a server was
// unavailable. It returns other errors unchanged.
func AdviseRetry(err error) error {
	if bus.KindOf(err) != bus.KindUnavailable {
		return err
	}
	return failure.Advise(err, "it is safe to run the command again; --timeout sets how long it retries")
}

var (
	// ErrNoSuite means that a source was submitted without a suite.
	ErrNoSuite = errors.New("--suite is required; the policy lists the suites")
	// ErrOtherDirectory means that the submitted directory is neither the top of a Git
	// checkout nor has a PKGBUILD.
	ErrOtherDirectory = errors.New("a directory, but not the top of a Git checkout, and has no PKGBUILD")
)

// NotPackageError reports that a file cannot be published, because its name lacks the
// suffix of a package.
type NotPackageError struct {
	File string
	// endings lists the suffixes that are accepted. It is not empty.
	endings []string
}

// PatternsIn returns the shell patterns that match the packages in dir, separated by
// spaces. If dir has none, it returns the pattern for the first accepted suffix.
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

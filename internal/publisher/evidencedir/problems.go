package evidencedir

import (
	"context"
	"errors"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// Why a file has no valid evidence, besides the errors of verification.
var (
	errWaiting = errors.New("its release is decided, but not signed yet")
	errStopped = errors.New("its release ended before it was signed")
	errInvalid = errors.New("its evidence does not verify with the newest policy")
)

// giveUp records why files get no evidence. It returns the error if trying again can help.
func (u *update) giveUp(ctx context.Context, files []attest.Digest, why error) error {
	if ctx.Err() != nil || bus.KindOf(why) == bus.KindUnavailable || failure.StatusOf(why) == failure.Timeout {
		return why
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, file := range files {
		u.problems[file] = why
	}
	return nil
}

// warnOfProblems tells what clients of an index will refuse for its evidence.
func (u *update) warnOfProblems(name string, l *listing) {
	if why := u.problems[l.Index]; why != nil {
		u.warnf("machines with reprosign-verify refuse index %s: %v; publish it again", name, why)
	}
	waiting := set{}
	failed := set{}
	for file, why := range u.problems {
		switch {
		case file == l.Index || !l.needs(file):
		case errors.Is(why, errWaiting):
			waiting[file] = true
		default:
			failed[file] = true
		}
	}
	u.warnOfPackages(name, waiting, "Wait for it with reprosign wait SHA256")
	u.warnOfPackages(name, failed, "Submit their sources again or remove them")
}

func (u *update) warnOfPackages(index string, files set, advice string) {
	if len(files) == 0 {
		return
	}
	first := files.sorted()[0]
	u.warnf("machines with reprosign-verify refuse %s of index %s, such as that with the SHA-256 %v: %v. %s, and publish again",
		words.Count(len(files), "package"), index, first, u.problems[first], advice)
}

package verifycmd

import (
	"cmp"
	"errors"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// ErrNoTrust means that no setting names a trust file.
var ErrNoTrust = errors.New("no trust file")

// Settings holds the command's settings that reprosign may also read from its
// configuration.
type Settings struct {
	Trust     string // the trust file
	Dashboard string // only for hints; may be empty
}

// ReadTrust reads the trust file.
func (s Settings) ReadTrust() (evidence.Trust, error) {
	if s.Trust == "" {
		return evidence.Trust{}, failure.Advise(failure.New(failure.Usage, ErrNoTrust),
			"pass --trust FILE: the trust.json or the signed policy that you got from the admins, not a file that came with the evidence")
	}
	return verify.ReadTrust(s.Trust)
}

// AdviseUpdate adds advice to run reprosign evidence update if err wraps
// [evidence.ErrNeedsProof]. That error means that keys or rules have changed since the
// decision, so the evidence file, bundle, needs an additional proof from the log. Other
// errors are returned unchanged.
func (s Settings) AdviseUpdate(err error, bundle string) error {
	if !errors.Is(err, evidence.ErrNeedsProof) {
		return err
	}
	return failure.Advise(err, "the evidence may be valid; to find out, add the proof: reprosign evidence update %s --dashboard %s --trust %s",
		words.Shell(bundle), words.Shell(cmp.Or(s.Dashboard, "URL")), words.Shell(s.Trust))
}

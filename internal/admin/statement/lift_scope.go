package statement

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// scopeFormat appends the scope of a lift to its reason. A lift is the admins' approval
// that ends withdrawals, so that their files may be signed again.
//
// An approval can lift only whole withdrawals, and the withdrawal of a release covers all
// its files. To free only some files, an admin first withdraws each of the other files
// individually. The scope at the end of the reason records which files were named, so that
// the programs of the later admins do the same. The admins sign this text, and released
// programs parse it, so the format must not change.
const scopeFormat = "%s (frees only %v)"

var scopePattern = regexp.MustCompile(` \(frees only ([0-9a-f]{64})(?: and ([0-9a-f]{64}))?\)\z`)

// scope identifies the files that the first admin has named, and to which a lift is
// limited.
type scope struct {
	target attest.Digest // a file or a release; zero if the lift has no limit
	// derived is the digest of the file's derived value, if that had to be computed
	// locally. Rebuilders compute such a value from a built file, for example an rpm
	// header, and vote on it like on a file.
	derived attest.Digest
}

// String returns the scope as it is written in a reason.
func (s scope) String() string {
	if s.derived.IsZero() {
		return s.target.String()
	}
	return s.target.String() + " and " + s.derived.String()
}

// files returns the files and derived values in the scope.
func (s scope) files(ctx context.Context, conn *bus.Conn) (affectedFiles, error) {
	files, err := namedFiles(ctx, conn, s.target)
	if err != nil || s.derived.IsZero() {
		return files, err
	}
	err = files.add(ctx, conn, "", s.derived)
	return files, err
}

// scopeOf parses the scope at the end of reason. It returns the zero scope if there is
// none.
func scopeOf(reason string) (s scope, err error) {
	m := scopePattern.FindStringSubmatch(reason)
	if m == nil {
		return scope{}, nil
	}
	s.target, err = userfile.ParseDigest(m[1])
	if err != nil || m[2] == "" {
		return s, err
	}
	s.derived, err = userfile.ParseDigest(m[2])
	return s, err
}

// namedFiles returns the files that the digest target stands for. These are either the
// files of a release, or one file with the values that were derived from it.
func namedFiles(ctx context.Context, conn *bus.Conn, target attest.Digest) (files affectedFiles, err error) {
	attempts, err := attemptsAt(ctx, conn, target)
	// target is not a release, so it is the digest of a file.
	if errors.Is(err, query.ErrUnknown) {
		return fileWithDerived(ctx, conn, target)
	}
	if err != nil {
		return nil, err
	}
	if err := files.addAttempts(ctx, conn, attempts); err != nil {
		return nil, err
	}
	// A restore from a backup may have lost the decision that listed the release's files.
	err = files.addLostFilesOf(ctx, conn, target)
	return files, err
}

// fileWithDerived returns a file and its derived values. The digest can identify any of them.
func fileWithDerived(ctx context.Context, conn *bus.Conn, sha256 attest.Digest) (files affectedFiles, err error) {
	found, err := query.Target{Digest: sha256}.Withdrawable(ctx, conn)
	if err != nil {
		return nil, err
	}
	// The holders are the decided releases that contain the file, oldest first. Only the
	// first counts: a later release can have the same derived value for other bytes.
	if len(found.Holders) > 0 {
		first, err := StatusOf(ctx, conn, found.Holders[0].Release)
		if err != nil {
			return nil, err
		}
		for _, a := range withDerived(first.Artifacts, sha256) {
			if err := files.add(ctx, conn, a.Name, a.SHA256); err != nil {
				return nil, err
			}
		}
	}
	// No decided release has the file, but a restore from a backup may have lost its
	// decision.
	if len(found.Holders) == 0 {
		if err := files.addByLostNames(ctx, conn, sha256); err != nil {
			return nil, err
		}
	}
	// Add the file without a name, unless it was found above.
	err = files.add(ctx, conn, "", sha256)
	return files, err
}

// withDerived finds the artifact with the digest sha256, which may be a file or a derived
// value, and returns that file with all its derived values. It returns nil if no artifact
// has the digest.
func withDerived(artifacts []bus.ArtifactStatus, sha256 attest.Digest) []bus.ArtifactStatus {
	at := slices.IndexFunc(artifacts, func(a bus.ArtifactStatus) bool { return a.SHA256 == sha256 })
	if at < 0 {
		return nil
	}
	file, _ := attest.SplitDerived(artifacts[at].Name)
	return slices.DeleteFunc(slices.Clone(artifacts), func(a bus.ArtifactStatus) bool {
		name, _ := attest.SplitDerived(a.Name)
		return name != file
	})
}

// liftEffect classifies the files that the lifted withdrawals cover by what happens to
// them.
type liftEffect struct {
	freed        affectedFiles
	stillCovered affectedFiles // still covered by a withdrawal that is not lifted
	unnamed      affectedFiles // outside the scope, and still without a withdrawal of their own
}

// effectOf classifies files by what lifting withdrawals does to them. covered are all
// files that these withdrawals cover, and named are the files that are meant to be freed.
func effectOf(withdrawals []*attest.Envelope, covered, named affectedFiles) liftEffect {
	var effect liftEffect
	for _, f := range covered {
		remaining := slices.DeleteFunc(slices.Clone(f.Withdrawals), func(e *attest.Envelope) bool { return hasStatement(withdrawals, e) })
		switch {
		// A file outside the scope needs a withdrawal of its own. The withdrawal of another
		// release with this file is not enough: it may be a publisher's, or be lifted next.
		case !named.has(f.sha256) && fileWithdrawalAmong(remaining) == nil:
			effect.unnamed = append(effect.unnamed, f)
		case len(remaining) > 0:
			effect.stillCovered = append(effect.stillCovered, f)
		default:
			effect.freed = append(effect.freed, f)
		}
	}
	return effect
}

// coveredByAll returns the files that withdrawals in force cover.
func coveredByAll(ctx context.Context, conn *bus.Conn, withdrawals []*attest.Envelope) (all affectedFiles, err error) {
	for _, e := range withdrawals {
		w, err := attest.ParseWithdrawal(e.Payload)
		if err != nil {
			return nil, err
		}
		files, err := coveredBy(ctx, conn, w)
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			if !all.lists(f.name, f.sha256) {
				all = append(all, f)
			}
		}
	}
	return all, nil
}

// coveredBy returns the files that a withdrawal in force covers.
func coveredBy(ctx context.Context, conn *bus.Conn, w attest.Withdrawal) (files affectedFiles, err error) {
	if !w.File.IsZero() {
		files, err = fileWithDerived(ctx, conn, w.File)
		return slices.DeleteFunc(files, func(f affectedFile) bool { return f.sha256 != w.File }), err
	}
	attempts, err := attemptsAt(ctx, conn, w.Release)
	if err != nil {
		return nil, err
	}
	if err := files.addAttempts(ctx, conn, attempts); err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, failure.Advise(fmt.Errorf("the coordinator does not show the files of the withdrawn release %v", w.Release),
			"nothing was signed; retry when reprosign status shows them")
	}
	return files, nil
}

func hasStatement(all []*attest.Envelope, e *attest.Envelope) bool {
	return slices.ContainsFunc(all, func(other *attest.Envelope) bool { return other.Digest() == e.Digest() })
}

// fileWithdrawalAmong returns the first of withdrawals that names a file, or nil.
func fileWithdrawalAmong(withdrawals []*attest.Envelope) *attest.Envelope {
	for _, e := range withdrawals {
		if w, err := attest.ParseWithdrawal(e.Payload); err == nil && !w.File.IsZero() {
			return e
		}
	}
	return nil
}

// stillWithdrawn returns the files that remain withdrawn after the lift.
func (e liftEffect) stillWithdrawn() affectedFiles { return slices.Concat(e.stillCovered, e.unnamed) }

func (c Client) showEffect(e liftEffect) {
	c.showFiles("this frees", e.freed)
	c.showSharers("this affects", e.freed.sharers(), e.freed)
	c.showFiles("stays withdrawn", e.stillWithdrawn())
	if len(e.unnamed) > 0 {
		c.Note("your key first withdraws each file that would be freed without being named; to free all files of a release, lift the release")
	}
}

// withdrawUnnamed withdraws each file in e.unnamed individually, with the admin key in
// keyFile. lifted are the withdrawals that the lift is about to end. It returns nil only
// if the coordinator has stored all new withdrawals, so that they precede the lift in the
// log.
func withdrawUnnamed(ctx context.Context, conn *bus.Conn, e liftEffect, lifted []*attest.Envelope, keyFile string, newest *policy.Version) error {
	key, err := LoadKey(keyFile, newest, attest.RoleAdmin)
	if err != nil {
		return err
	}
	for _, f := range e.unnamed {
		w := attest.Withdrawal{Role: attest.RoleAdmin, By: key.Name(), File: f.sha256, Reason: reasonFor(f, lifted), At: attest.At(time.Now())}
		sealed, err := w.Seal(key)
		if err != nil {
			return err
		}
		if _, err := conn.Withdraw(ctx, bus.WithdrawRequest{Withdrawal: sealed}); err != nil {
			return failure.Advise(err, "nothing is lifted; run the command again")
		}
	}
	return nil
}

// reasonFor returns the reason for the individual withdrawal of f. It is the reason of the
// first lifted withdrawal that covers f, or a generic text if there is none.
func reasonFor(f affectedFile, lifted []*attest.Envelope) string {
	for _, e := range f.Withdrawals {
		if w, err := attest.ParseWithdrawal(e.Payload); err == nil && hasStatement(lifted, e) {
			return w.Reason
		}
	}
	return "withdrawn with its release"
}

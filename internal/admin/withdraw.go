package admin

import (
	"context"
	"crypto"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/approve"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/lookup"
)

// Withdrawal says what to withdraw, and who does so.
type Withdrawal struct {
	Target lookup.Target
	// Approved names the file or tag for people, if the target was given as its approval.
	Approved string
	Reason   string // it is public

	Role attest.Role // admin or publisher
	Key  string      // file with the author's key
	By   string      // the author's name; if it is empty, the key is looked up in the newest policy

	OnlyRelease bool // the files may be signed in other releases
	OnlyFile    bool // the target is a file, and no release is withdrawn; for admins only
}

// SetTarget sets the target from an argument. Call it after the role is set.
func (q *Withdrawal) SetTarget(arg string) (err error) {
	if q.Target, q.Approved, err = parseTarget(arg); q.Approved == "" {
		return err
	}
	if q.Role != attest.RoleAdmin || q.OnlyRelease {
		return failure.Usagef("%s approves the %s; withdrawing that requires --as admin, and excludes --only-release", arg, q.Approved)
	}
	q.OnlyFile = true
	return nil
}

// parseTarget is [lookup.ParseRelease], but an approval or its evidence stands for what it approves.
// Then approved names that.
func parseTarget(arg string) (t lookup.Target, approved string, err error) {
	if _, err := lookup.ParseDigest(arg); err != nil { // a digest is never taken for a file's name
		if a := approve.Find(arg); a != nil {
			return lookup.Target{Given: arg, Digest: a.SHA256}, a.Subject(), nil
		}
	}
	t, err = lookup.ParseRelease(arg)
	return t, "", err
}

// Withdraw withdraws the release that a target names or is a file of, or else the file itself.
// It returns the statement that the coordinator has accepted.
func (c Client) Withdraw(ctx context.Context, q Withdrawal) (attest.Withdrawal, error) {
	if q.OnlyFile && (q.OnlyRelease || q.Role != attest.RoleAdmin) {
		return attest.Withdrawal{}, failure.Usagef("--only-file requires --as admin, and excludes --only-release")
	}
	if q.Key == "" {
		return attest.Withdrawal{}, failure.Usagef("no key; give the author's with --key FILE")
	}
	// Before connecting, which can wait: whoever withdraws is in a hurry.
	private, err := config.LoadPrivateKey(q.Key)
	if err != nil {
		return attest.Withdrawal{}, err
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return attest.Withdrawal{}, err
	}
	defer conn.Close()
	if q.Target, err = q.Target.Resolve(ctx, conn, lookup.ToChange, c.Hint); err != nil {
		return attest.Withdrawal{}, err
	}
	if q.OnlyFile && q.Target.IsRelease() {
		return attest.Withdrawal{}, failure.Usagef("%s names a release; --only-file requires a file or its SHA-256", q.Target.Given)
	}
	key, err := c.author(ctx, conn, q, private)
	if err != nil {
		return attest.Withdrawal{}, err
	}
	w := &withdrawing{Client: c, conn: conn, key: key, target: q.Target, statement: attest.Withdrawal{
		Role: q.Role, By: key.Name(), Reason: q.Reason, At: attest.At(time.Now()), OnlyRelease: q.OnlyRelease,
	}}
	if q.OnlyFile {
		err = w.file(ctx)
	} else {
		err = w.releaseOrFile(ctx)
	}
	return w.statement, err
}

// author returns the author's key with its name.
func (c Client) author(ctx context.Context, conn *bus.Conn, q Withdrawal, private crypto.Signer) (attest.SigningKey, error) {
	if q.By != "" {
		return attest.NewSigningKey(q.By, private)
	}
	newest, err := c.Newest(ctx, conn)
	if err != nil {
		return attest.SigningKey{}, err
	}
	return nameKey(q.Key, private, newest, q.Role)
}

// withdrawing is a withdrawal whose release or file is still to be found.
type withdrawing struct {
	Client

	conn      *bus.Conn
	key       attest.SigningKey
	target    lookup.Target
	statement attest.Withdrawal
}

func (w *withdrawing) releaseOrFile(ctx context.Context) error {
	if w.target.MayBeRelease() {
		if err := w.release(ctx, w.target.Digest); bus.KindOf(err) != bus.KindNotFound {
			return err
		}
	}
	found, err := withdrawable(ctx, w.conn, w.target)
	if err != nil {
		return err
	}
	if len(found.Holders) == 0 {
		if found.Exemption, err = exemptionOf(ctx, w.conn, w.target.Digest); err != nil {
			return err
		}
		if err := mayWithdrawFile(w.target, w.statement, found); err != nil {
			return err
		}
		return w.file(ctx)
	}
	h, err := holderOf(found.Holders, w.target, w.statement)
	if err != nil {
		return err
	}
	w.Hint("%s is in release %v: %s %s %s (%s)", w.target.Given, h.Release, h.Source, h.Version, h.Architecture, h.Suite)
	return w.release(ctx, h.Release)
}

func (w *withdrawing) release(ctx context.Context, id attest.Digest) error {
	w.statement.Release = id
	_, err := w.submit(ctx)
	return failure.Advise(err, "the release was not changed")
}

// file withdraws the bytes of the target, and no release.
func (w *withdrawing) file(ctx context.Context) error {
	if t := w.target; !t.Derived.IsZero() {
		return failure.Advise(failure.Usagef("%s has an attached signature, so withdrawing these bytes would not stop the file that was built", t.Given),
			"nothing was withdrawn; name its release, or the SHA-256 that reprosign verify prints for it; for exactly these bytes, name %v with --only-file", t.Digest)
	}
	w.statement.Release, w.statement.File = attest.Digest{}, w.target.Digest
	reply, err := w.submit(ctx)
	if bus.KindOf(err) == bus.KindInvalid {
		return failure.Advise(err, "nothing was withdrawn: a coordinator that is older than this program withdraws only releases; upgrade the signer, then the coordinator")
	}
	if reply.Warning != "" {
		w.Warn("%s", reply.Warning)
	}
	return failure.Advise(err, "nothing was withdrawn")
}

func (w *withdrawing) submit(ctx context.Context) (bus.WithdrawReply, error) {
	if err := w.statement.Check(); err != nil {
		return bus.WithdrawReply{}, failure.New(failure.Usage, err)
	}
	sealed, err := w.statement.Seal(w.key)
	if err != nil {
		return bus.WithdrawReply{}, err
	}
	return w.conn.Withdraw(ctx, bus.WithdrawRequest{Withdrawal: sealed})
}

// mayWithdrawFile says why a target that is in no decision cannot be withdrawn as a file.
func mayWithdrawFile(t lookup.Target, w attest.Withdrawal, found *bus.Withdrawable) error {
	const byID = "a release is found by its files only after it is decided; until then, use the id that submit printed"
	unknown := fmt.Errorf("%s: %w", t.Given, lookup.ErrUnknown)
	namesFile := func(e *attest.Envelope) bool {
		earlier, err := attest.ParseWithdrawal(e.Payload)
		return err == nil && earlier.File == t.Digest
	}
	switch {
	case w.OnlyRelease:
		return failure.Advise(unknown, byID)
	case w.Role != attest.RoleAdmin:
		return failure.Advise(unknown, byID+"; an admin can withdraw any file")
	case t.MayBeRelease() && found.Exemption == nil && !slices.ContainsFunc(found.Withdrawals, namesFile):
		return failure.Advise(unknown, "nothing was withdrawn; check the release id, or add --only-file if this is the SHA-256 of a file")
	}
	return nil
}

// holderOf chooses the release to withdraw for a file: the first that was decided with it, and
// for a publisher the first of its own.
func holderOf(holders []bus.Holder, t lookup.Target, w attest.Withdrawal) (bus.Holder, error) {
	own := slices.DeleteFunc(holders, func(h bus.Holder) bool { return w.Role == attest.RolePublisher && h.Publisher != w.By })
	switch {
	case len(own) == 0:
		return bus.Holder{}, failure.Advise(fmt.Errorf("%s: no release that %s requested contains it", t.Given, w.By), "an admin can withdraw it everywhere")
	case len(own) > 1 && w.OnlyRelease:
		ids := make([]string, len(own))
		for i, h := range own {
			ids[i] = h.Release.String()
		}
		return bus.Holder{}, failure.Advise(failure.Usagef("%s is in %d releases, and --only-release withdraws one", t.Given, len(own)),
			"name one of them: %s", strings.Join(ids, ", "))
	}
	return own[0], nil
}

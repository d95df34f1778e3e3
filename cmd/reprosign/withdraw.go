package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/program"
)

func (a *app) withdrawCommand() *cobra.Command {
	var reason, role, by, output string
	var onlyRelease, onlyFile bool
	cmd := &cobra.Command{
		Use:   "withdraw RELEASE|SHA256|FILE --reason TEXT --as admin|publisher --key FILE",
		Short: "Stop a release or a file, so that it is never signed",
		Long: `Stop a release and all further attempts at its request. One admin can do this alone, and so can the publisher
who requested the release. The reason is public. You can also name a file of a decided release, or its digest.

Other releases with the same files are not signed either: no release at all if an admin withdraws, and no
release of the same publisher if the publisher does. With --only-release the files can be signed in other releases.

An admin can also withdraw a file that no release decided, such as an exempt one. No index may list it then,
whatever its rule, and no release with it is signed. An unknown digest may be a mistyped release id, so it needs
--only-file. For a decided file, this flag leaves the other files of its release alone.

A withdrawn release is never signed. Signatures that were made before stay valid for everybody who has a copy.
The admins together can allow the files again: reprosign withdraw lift.

--key is the key of the admin or publisher who withdraws. The connection settings may be those of another party.
Without --by, the name is found by the key, in the policy of --trust and those after it.`,
		Example: `  reprosign withdraw "$RELEASE" --reason "tampered source" --as admin --key alice.pem
  reprosign withdraw hello_1.7_amd64.deb --reason "malware" --as admin --key alice.pem
  reprosign withdraw "$SHA256" --only-file --reason "malware" --as admin --key alice.pem
  reprosign withdraw "$RELEASE" --reason "wrong suite" --only-release --as publisher --by press --key press.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			if err := oneOf("as", role, string(attest.RoleAdmin), string(attest.RolePublisher)); err != nil {
				return err
			}
			if onlyFile && (onlyRelease || role != string(attest.RoleAdmin)) {
				return failure.Usagef("--only-file needs --as admin, and excludes --only-release")
			}
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			w := attest.Withdrawal{Role: attest.Role(role), By: by, Reason: reason, At: attest.At(time.Now()), OnlyRelease: onlyRelease}
			if err := a.withdraw(ctx, t, &w, onlyFile); err != nil {
				return err
			}
			if output == "json" {
				return a.printJSON(withdrawDocument{"reprosign/withdraw/v1", w.Release, w.File, string(w.Role), w.By, plain(w.Reason), w.OnlyRelease})
			}
			a.tellWithdrawn(w)
			return nil
		}),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "the reason, which is public")
	cmd.Flags().StringVar(&role, "as", "", "role of the author: admin or publisher")
	cmd.Flags().StringVar(&by, "by", "", "name of the author in the policy")
	cmd.Flags().BoolVar(&onlyRelease, "only-release", false, "allow the files in other releases")
	cmd.Flags().BoolVar(&onlyFile, "only-file", false, "withdraw exactly this file, and no release")
	outputFlag(cmd, &output, "text", "json")
	a.takes(cmd, append(connection, "key", "trust")...)
	program.Require(cmd, "reason", "as")
	complete(cmd, "as", string(attest.RoleAdmin), string(attest.RolePublisher))
	cmd.AddCommand(a.liftCommand())
	return cmd
}

// withdrawDocument is a withdrawal that was accepted, for programs.
type withdrawDocument struct {
	Schema      string        `json:"schema"`
	Release     attest.Digest `json:"release,omitzero"`
	File        attest.Digest `json:"file,omitzero"` // SHA-256, instead of a release
	Role        string        `json:"role"`
	By          string        `json:"by"`
	Reason      string        `json:"reason"`
	OnlyRelease bool          `json:"only_release"`
}

// withdraw has a coordinator take a withdrawal, and completes it with release or file, and author.
func (a *app) withdraw(ctx context.Context, t target, w *attest.Withdrawal, onlyFile bool) error {
	if a.settings.Key == "" {
		return failure.Usagef("no key; give the author's with --key FILE")
	}
	// The key is named when it is known whose it is.
	private, err := config.LoadPrivateKey(a.settings.Key)
	if err != nil {
		return err
	}
	key, err := attest.NewSigningKey("author", private)
	if err != nil {
		return fmt.Errorf("%s: %w", a.settings.Key, err)
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if w.By == "" {
		newest, err := a.newestPolicy(ctx, conn)
		if err != nil {
			return err
		}
		if w.By, err = author(newest, w.Role, key.VerifierKey, a.settings.Key); err != nil {
			return err
		}
	}
	if key, err = attest.NewSigningKey(w.By, private); err != nil {
		return err
	}
	if onlyFile {
		return a.withdrawFile(ctx, conn, t, w, key)
	}
	return a.withdrawTarget(ctx, conn, t, w, key)
}

// withdrawTarget withdraws the release that a target names, or else the file.
func (a *app) withdrawTarget(ctx context.Context, conn *bus.Conn, t target, w *attest.Withdrawal, key attest.SigningKey) error {
	const unchanged = "the release was not changed"
	if t.mayBeRelease() {
		w.Release = t.digest
		if _, err := deliver(ctx, conn, *w, key); bus.KindOf(err) != bus.KindNotFound {
			return failure.Advise(err, unchanged)
		}
	}
	found, err := withdrawableOrExempt(ctx, conn, t.digest)
	if err != nil {
		return err
	}
	if len(found.Holders) == 0 {
		if err := mayWithdrawFile(t, *w, found); err != nil {
			return err
		}
		return a.withdrawFile(ctx, conn, t, w, key)
	}
	holder, err := holderOf(found.Holders, t, *w)
	if err != nil {
		return err
	}
	a.hint("%s is in release %v: %s %s %s (%s)", t.given, holder.Release, holder.Source, holder.Version, holder.Architecture, holder.Suite)
	w.Release = holder.Release
	_, err = deliver(ctx, conn, *w, key)
	return failure.Advise(err, unchanged)
}

// withdrawFile withdraws the bytes of a target, and no release.
func (a *app) withdrawFile(ctx context.Context, conn *bus.Conn, t target, w *attest.Withdrawal, key attest.SigningKey) error {
	w.Release, w.File = attest.Digest{}, t.digest
	reply, err := deliver(ctx, conn, *w, key)
	if bus.KindOf(err) == bus.KindInvalid {
		return failure.Advise(err, "nothing was withdrawn: a coordinator that is older than this program withdraws only releases; upgrade the signer, then the coordinator")
	}
	if reply.Warning != "" {
		a.warn("%s", reply.Warning)
	}
	return failure.Advise(err, "nothing was withdrawn")
}

func (a *app) tellWithdrawn(w attest.Withdrawal) {
	if !w.File.IsZero() {
		a.print("%v", w.File)
		a.hint("the file with this SHA-256 is withdrawn by %s %s; no index may list it, and no release with it is signed", w.Role, w.By)
		a.hint("indexes that were signed before stay valid: take the file out of every repository")
		return
	}
	a.print("%v", w.Release)
	a.hint("withdrawn by %s %s; it will not be signed, and there is no further attempt", w.Role, w.By)
	switch {
	case w.OnlyRelease:
		a.hint("its files may be signed in other releases")
	case w.Role == attest.RolePublisher:
		a.hint("its files will not be signed in other releases that %s requests", w.By)
	default:
		a.hint("its files will not be signed in any other release")
	}
}

// deliver signs a withdrawal and hands it to a coordinator.
func deliver(ctx context.Context, conn *bus.Conn, w attest.Withdrawal, key attest.SigningKey) (bus.WithdrawReply, error) {
	if err := w.Check(); err != nil {
		return bus.WithdrawReply{}, failure.New(failure.Usage, err)
	}
	sealed, err := w.Seal(key)
	if err != nil {
		return bus.WithdrawReply{}, err
	}
	return conn.Withdraw(ctx, bus.WithdrawRequest{Withdrawal: sealed})
}

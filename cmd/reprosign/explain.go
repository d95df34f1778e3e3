package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// explanation is what is known about a package, for programs.
type explanation struct {
	Schema      string               `json:"schema"`
	Target      string               `json:"target"`
	Notes       []string             `json:"notes"`            // how the release was found
	Release     *releaseDocument     `json:"release,omitzero"` // absent if nobody requested one
	Withdrawals []withdrawalDocument `json:"withdrawals"`
	// Differences say why builds differ. They are absent while that is a secret.
	Differences *bus.Differences `json:"differences,omitzero"`
}

type withdrawalDocument struct {
	Role   string      `json:"role"`
	By     string      `json:"by"`
	At     attest.Time `json:"at"`
	Reason string      `json:"reason"`
}

func (x *explanation) note(format string, args ...any) {
	x.Notes = append(x.Notes, plain(fmt.Sprintf(format, args...)))
}

func (a *app) explainCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "explain PACKAGE|RELEASE",
		Short: "Explain why a package is not published yet, and why builds differ",
		Long: `Explain why a package is not published yet, and which rebuilders have not answered. PACKAGE is its file, the
SHA-256 of the file, or the name of its source package. If a source has several releases, the newest is shown.

When the release is decided, or has ended for good, this command also says which files the rebuilders built
differently, how their machines differ, and what diffoscope found. The dashboard shows this without a key: give
--dashboard, or the setting dashboard and no setting nats-url, and name the release by its id.

For all packages of an index, use reprosign index check.`,
		Example: `  reprosign explain hello_2.10-3_amd64.deb
  reprosign explain hello
  reprosign explain "$RELEASE"
  reprosign explain "$RELEASE" --dashboard https://reprosign.example.org`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			t, err := parseTarget(args[0])
			if errors.Is(err, fs.ErrNotExist) {
				t, err = target{given: args[0]}, nil // the name of a source
			}
			if err != nil {
				return err
			}
			x := &explanation{Schema: "reprosign/explain/v1", Target: plain(t.given), Notes: []string{}, Withdrawals: []withdrawalDocument{}}
			if flag := a.settingFlags.Lookup("dashboard"); flag.Changed || a.settings.Dashboard != "" && a.settings.NATS.URL == "" {
				if t.digest.IsZero() || t.file != "" {
					return failure.Usagef("a dashboard explains a release that is named by its id")
				}
				err = a.explainOverHTTP(ctx, x, t.digest)
			} else {
				err = a.askExplanation(ctx, x, t)
			}
			if err != nil {
				return err
			}
			if output == "json" {
				return a.printJSON(x)
			}
			a.printExplanation(x)
			return nil
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	a.takes(cmd, append(connection, "dashboard")...)
	return cmd
}

// askExplanation asks the coordinators.
func (a *app) askExplanation(ctx context.Context, x *explanation, t target) error {
	conn, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := x.find(ctx, conn, t); err != nil || x.Release == nil {
		return err
	}
	x.Differences, err = differencesOf(ctx, conn, x.Release.Release)
	return err
}

// find looks for the release that a package comes from.
func (x *explanation) find(ctx context.Context, conn *bus.Conn, t target) error {
	var found *bus.Withdrawable
	var r *bus.ReleaseStatus
	err := errUnknown
	if !t.digest.IsZero() {
		if found, err = withdrawable(ctx, conn, t.digest); err != nil && bus.KindOf(err) != bus.KindNotFound {
			return err
		}
		r, err = t.lookUp(ctx, conn)
	}
	switch {
	case errors.Is(err, errWithdrawn):
		x.note("%s: these bytes are withdrawn, so no index may list them and no release with them is signed", t.given)
		err = nil
	case errors.Is(err, errUnknown):
		r, err = x.undecided(ctx, conn, t)
	}
	if err != nil {
		return err
	}
	if r != nil { // else nobody requested it
		x.Release = documentOf(r)
	}
	if found == nil {
		return nil
	}
	for _, e := range found.Withdrawals {
		if w, err := attest.ParseWithdrawal(e.Payload); err == nil {
			x.Withdrawals = append(x.Withdrawals, withdrawalDocument{string(w.Role), plain(w.By), w.At, plain(w.Reason)})
		}
	}
	return nil
}

func (a *app) printExplanation(x *explanation) {
	for _, n := range x.Notes {
		a.print("%s", n)
	}
	d := x.Release
	if d == nil && x.Differences != nil { // from a dashboard
		a.printDifferences(x.Differences)
		return
	}
	if d == nil && len(x.Withdrawals) > 0 {
		a.printWithdrawals(x.Withdrawals)
		a.hint("take it out of the repository; the admins together can allow it again: reprosign withdraw lift")
		return
	}
	if d == nil {
		a.hint("no release of it was requested: reprosign submit")
		return
	}
	if d.State == "signed" {
		a.print("%s: signed", d.title())
	} else {
		a.print("%s: not published, since it is %s", d.title(), d.State)
	}
	if d.Reason != "" {
		a.print("  %s", d.Reason)
	}
	for _, group := range []struct {
		what  string
		views []policy.View
	}{
		{"waited for", []policy.View{policy.ViewPending}},
		{"answered", []policy.View{"reported"}}, // what, is secret until it is decided
		{"agreed", []policy.View{policy.ViewAgrees}},
		{"got other bytes", []policy.View{policy.ViewDiffers}},
		{"could not build it", []policy.View{policy.ViewBuildFailed, policy.ViewInfraError}},
		{"contradicted themselves", []policy.View{policy.ViewEquivocated}},
	} {
		a.printVoters(group.what, d.Votes, group.views)
	}
	if x.Differences != nil {
		a.printDifferences(x.Differences)
	}
	if !d.Final && d.State == "building" {
		a.print("  until %v; then the release expires", d.Deadline)
	}
	a.printWithdrawals(x.Withdrawals)
	if d.State == "signed" {
		a.hint("an index may list it; to add it, use reprosign publish or the repository's own tool")
		return
	}
	a.hint("%s", next(d))
}

func (a *app) printWithdrawals(withdrawals []withdrawalDocument) {
	for _, w := range withdrawals {
		a.print("  withdrawn by %s %s at %v: %s", w.Role, w.By, w.At, w.Reason)
	}
}

// undecided returns the newest release of the source that a package comes from, or of
// the source that is named itself. It is nil if there is none.
func (x *explanation) undecided(ctx context.Context, conn *bus.Conn, t target) (*bus.ReleaseStatus, error) {
	source := t.given
	if !t.digest.IsZero() {
		x.note("%s: no decision covers these bytes, so an index may list them only if its rule or the admins permit that", t.given)
		says, err := describe(t.file)
		if err != nil {
			return nil, err
		}
		if source = says.Source; source != "" {
			x.note("It says itself that it is %s %s, of source %s %s.", says.Name, says.Version, source, says.SourceVersion)
		}
	}
	if source != "" {
		reply, err := conn.Status(ctx, bus.StatusRequest{Source: source})
		if err == nil && reply.Release != nil {
			if t.file != "" {
				x.Notes[len(x.Notes)-1] += " The newest release of that source:"
			}
			return reply.Release, nil
		}
		if err != nil && bus.KindOf(err) != bus.KindNotFound {
			return nil, err
		}
	}
	return nil, nil // there is none, which is no error
}

// printVoters names the rebuilders that have one of these views of a release.
func (a *app) printVoters(what string, votes []voteDocument, views []policy.View) {
	var names []string
	for _, v := range votes {
		if slices.Contains(views, policy.View(v.View)) {
			names = append(names, fmt.Sprintf("%s (%s)", v.Rebuilder, v.Operator))
		}
	}
	if len(names) > 0 {
		a.print("  %s: %s", what, strings.Join(names, ", "))
	}
}

// describe returns what a file says of itself, nothing if there is no file.
func describe(file string) (packaging.Description, error) {
	if file == "" {
		return packaging.Description{}, nil
	}
	f, err := config.Open(file)
	if err != nil {
		return packaging.Description{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return packaging.Description{}, err
	}
	return packaging.Read(f, info.Size(), backend.Kind(f, info.Size()))
}

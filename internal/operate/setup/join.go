package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/status/policydiff"
)

// JoinOptions are what a person says about a new rebuilder or witness.
type JoinOptions struct {
	// Invitation is a file. For a witness it may also be a signed policy or a trust file.
	Invitation string
	Name       string // may be empty if the party has joined already
	Admin      bool
	Dir        string // as in [InitOptions]
	DryRun     bool
	// Key and AdminKey are files with OpenSSH public keys, for keys that are in ssh-agent. AdminKey
	// implies Admin.
	Key, AdminKey string

	Witness bool
	// Listen is the witness's address, HOST:PORT. URL is where coordinators reach it, if that is
	// a proxy. Operator is who runs it. All have defaults.
	Listen, URL, Operator string
}

// Joined is the result of [Installer.Join].
type Joined struct {
	Place
	Outcome Outcome

	Trusted *policy.Version // the policy of the invitation
	// The rest is empty after a dry run.

	RequestFile string
	Request     policydiff.JoinRequest
	// Line is the request as the admins need it, and Checksum is for confirming it over another channel.
	Line, Checksum string
	// AdminKey and Settings are the files that an admin gives to the commands. Others have none.
	AdminKey, Settings string
	// Changed are the files that a newer invitation or policy has changed. The process must be restarted.
	Changed []string
}

// Join creates an installation with one rebuilder or one witness, or completes one that was
// interrupted. Under systemd it also starts the service.
//
// If the party has joined already, a rebuilder takes over the address of the bus from the
// invitation, and a witness the key of the log.
func (i Installer) Join(ctx context.Context, o JoinOptions) (Joined, error) {
	place, err := placeOf(o.Dir)
	if err != nil {
		return Joined{}, err
	}
	o.Admin = o.Admin || o.AdminKey != ""
	if o.Witness || o.Name == "" && place.hasOnlyWitness() {
		if o.Key+o.AdminKey != "" {
			return Joined{}, failure.Usagef("--key and --admin-key are not for a witness, whose key must be in a file")
		}
		return i.joinWitness(ctx, place, o)
	}
	if o.Listen+o.URL+o.Operator != "" {
		return Joined{}, failure.Usagef("--listen, --url and --operator require --witness")
	}
	return i.joinRebuilder(ctx, place, o)
}

func (i Installer) joinRebuilder(ctx context.Context, place Place, o JoinOptions) (Joined, error) {
	op, j, err := planRebuilder(ctx, place, o)
	if err != nil || o.DryRun {
		return j, err
	}
	if _, err := j.Trusted.Rebuilder(op.Name); err == nil && len(j.Outcome.Missing) == len(j.Outcome.Files) {
		i.Warn("the policy has a rebuilder %s already; if its keys were lost or stolen, ask an admin for --replace-key, otherwise join under another name", op.Name)
	}
	if err := checkInstalled(place, j.Outcome.Plan); err != nil {
		return j, err
	}
	if err := i.complete(ctx, &j, op.RequestFile()); err != nil {
		return j, err
	}
	if j.Changed, err = op.follow(j.Trusted, j.Request.Key); err != nil || j.Request.Admin == nil {
		return j, err
	}
	// Earlier versions wrote no settings for an admin.
	j.AdminKey = op.AdminKey()
	j.Settings = op.Public(commandSettings)
	return j, i.create(ctx, Plan{Files: []File{op.adminSettings()}}, "reprosign join")
}

// planRebuilder checks the options and looks at this machine. It creates nothing.
func planRebuilder(ctx context.Context, place Place, o JoinOptions) (op Operator, j Joined, err error) {
	op = Operator{Place: place, Admin: o.Admin}
	j = Joined{Place: place}
	if _, err := os.Lstat(place.Public(AnswersFile)); err == nil {
		return op, j, failure.Advise(failure.Usagef("%s contains a full installation, which has a rebuilder", place.Public("")), "choose another directory with --dir")
	}
	if !place.System() && place.hasOnlyWitness() {
		return op, j, failure.Advise(failure.Usagef("%s contains a witness", place.Dir), "give --witness, or choose another directory with --dir")
	}
	earlier, err := earlierRequest(op.RequestFile(), o)
	if err != nil {
		return op, j, err
	}
	op.Name = cmp.Or(o.Name, earlier.Key.Name())
	op.Admin = o.Admin || earlier.Admin != nil
	if err := attest.CheckName(op.Name); err != nil {
		return op, j, failure.Usagef("--name: %w", err)
	}
	if err := op.useAgent(o); err != nil {
		return op, j, err
	}
	if op.Invitation, j.Trusted, err = readInvitation(o.Invitation); err != nil {
		return op, j, err
	}
	if op.Tools, err = findTools(); err != nil {
		return op, j, err
	}
	if op.Port, err = freePort(ctx, loopback, DefaultPorts.Rebuilder); err != nil {
		return op, j, err
	}
	j.Outcome.Plan = op.Plan()
	j.Outcome.Missing, err = j.Outcome.Plan.Missing()
	return op, j, err
}

// earlierRequest returns the request of an earlier call, which is empty if there was none. It
// refuses options that contradict it.
func earlierRequest(file string, o JoinOptions) (policydiff.JoinRequest, error) {
	r, _, err := readRequest(file)
	switch {
	case errors.Is(err, fs.ErrNotExist) && o.Name == "":
		return r, failure.Advise(failure.Usagef("--name is required: it is your name in the policy"), "if you have joined already, name your directory with --dir")
	case errors.Is(err, fs.ErrNotExist):
		return r, nil
	case err != nil:
		return r, err
	case o.Name != "" && o.Name != r.Key.Name():
		return r, failure.Advise(fmt.Errorf("you have joined as %s, not as %s", r.Key.Name(), o.Name), "use the same --name, or another --dir")
	case o.Admin && r.Admin == nil:
		return r, failure.Advise(failure.Usagef("you have joined without --admin"),
			"create a key with reprosign keygen --role admin, and ask an admin to add it with reprosign policy edit")
	}
	return r, nil
}

func readRequest(file string) (policydiff.JoinRequest, string, error) {
	line, err := userfile.ReadFile(file, policydiff.MaxJoinRequest)
	if err != nil {
		return policydiff.JoinRequest{}, "", err
	}
	r, err := policydiff.ParseJoinRequest(line)
	if err != nil {
		return r, "", fmt.Errorf("%s: %w", file, err)
	}
	return r, strings.TrimSpace(string(line)), nil
}

// complete creates what is missing, starts the service under systemd, and reads the request.
func (i Installer) complete(ctx context.Context, j *Joined, request string) (err error) {
	if err := i.create(ctx, j.Outcome.Plan, "reprosign join"); err != nil {
		return err
	}
	if j.System() {
		if err := i.startServices(ctx, j.Outcome.Plan); err != nil {
			return err
		}
	}
	j.RequestFile = request
	if j.Request, j.Line, err = readRequest(request); err != nil {
		return err
	}
	j.Checksum, err = j.Request.Checksum()
	return err
}

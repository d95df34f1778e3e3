package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/prompt"
	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// answers returns what was decided about an installation: earlier, by flags, or now at the terminal.
func (a *app) answers(ctx context.Context, place setup.Place, f *initFlags) (setup.Answers, error) {
	given := f.answers
	given.Imported = f.old.file != ""
	file := place.Public(setup.AnswersFile)
	data, err := os.ReadFile(file)
	if err == nil {
		return earlierAnswers(file, data, given)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return given, fmt.Errorf("reading what was decided: %w", err)
	}
	if err := a.ask(ctx, &given); err != nil {
		return given, err
	}
	if err := a.askRepository(ctx, &given, &f.old.file); err != nil {
		return given, err
	}
	if given.Address == "" {
		given.Address = "127.0.0.1"
	}
	if err := given.Check(); err != nil {
		return given, failure.New(failure.Usage, err)
	}
	if err := a.recognize(ctx, &given); err != nil {
		return given, err
	}
	given.Ports, err = freePorts(ctx, given.Address)
	return given, err
}

// earlierAnswers are those of an installation that was begun. Flags cannot change them.
func earlierAnswers(file string, data []byte, given setup.Answers) (setup.Answers, error) {
	old, err := setup.ParseAnswers(data)
	if err != nil {
		return old, fmt.Errorf("%s: %w", file, err)
	}
	for _, f := range []struct{ flag, old, given string }{
		{"name", old.Name, given.Name},
		{"user-id", old.UserID, given.UserID},
		{"hsm", old.HSM, given.HSM},
		{"hsm-trust", old.HSMTrust, given.HSMTrust},
		{"suite", old.Suite, given.Suite},
		{"address", old.Address, given.Address},
	} {
		if f.given != "" && f.given != f.old {
			return old, failure.Advise(failure.Usagef("--%s is %q, but this installation was made with %q", f.flag, f.given, f.old),
				"leave the flag out; to make another installation, name another --dir")
		}
	}
	for _, f := range []struct {
		flag    string
		differs bool
	}{
		{"repository", given.Repository != "" && given.Repository != cmp.Or(old.Repository, answerNone)},
		{"rule", given.Rule != "" && given.Rule != string(old.Index().Rule)},
		{"published-as", given.PublishedAs != "" && given.PublishedAs != old.Index().PublishedAs},
		{"import-key", given.Imported && !old.Imported},
		{"shared", given.Shared && !old.OneKey()},
	} {
		if f.differs {
			return old, failure.Advise(failure.Usagef("--%s says something else than what this installation was made with", f.flag),
				"leave the flag out; reprosign index add and reprosign index rule change an installation that runs")
		}
	}
	return old, nil
}

// question is one that a person answers about an installation.
type question struct {
	flag, text string
	value      *string
	usual      string // what it is if the person only presses Enter
}

// ask asks for what no flag says.
func (a *app) ask(ctx context.Context, given *setup.Answers) error {
	questions := []question{
		{"name", "Host name by which the log will be known", &given.Name, hostName()},
		{"user-id", "Owner of the signing key, as users see it", &given.UserID, ""},
		{"hsm", "URL of your NetHSM, or software for an imitation that protects nothing", &given.HSM, setup.SoftwareHSM},
		{"suite", "Name of the first suite", &given.Suite, "stable"},
	}
	if !a.interactive() {
		if given.Suite == "" {
			given.Suite = "stable"
		}
		var missing []string
		for _, q := range questions {
			if *q.value == "" {
				missing = append(missing, "--"+q.flag)
			}
		}
		if missing != nil {
			return failure.Advise(failure.Usagef("there is no terminal to ask at, and these flags are missing: %s", strings.Join(missing, ", ")),
				"for a trial: reprosign init --name test --user-id Test --hsm software")
		}
		return nil
	}
	for _, q := range questions {
		if *q.value != "" {
			continue
		}
		if q.usual == "" { // the name is known by now
			q.usual = fmt.Sprintf("%s packages <packages@%s>", given.Operator(), given.Name)
		}
		answer, err := prompt.Line(ctx, fmt.Sprintf("%s [%s]", q.text, q.usual))
		if err != nil {
			return err
		}
		if *q.value = answer; answer == "" {
			*q.value = q.usual
		}
	}
	return nil
}

// answerNone is the answer of a person who has no repository, or no key.
const answerNone = "none"

// askRepository asks about the repository, unless a flag names its format. With that flag the
// others have their defaults, so that nobody is asked who has said all that is needed.
func (a *app) askRepository(ctx context.Context, given *setup.Answers, keyFile *string) error {
	ask := func(value *string, text, usual string) (err error) {
		if *value == "" {
			*value, err = prompt.Line(ctx, fmt.Sprintf("%s [%s]", text, usual))
		}
		if *value == answerNone {
			*value = ""
		}
		return err
	}
	if given.Repository == answerNone {
		given.Repository = ""
		return nil
	}
	if given.Repository != "" || !a.interactive() {
		return nil
	}
	if err := ask(&given.Repository, "Repository whose index is signed: apt, pacman or none", answerNone); err != nil || given.Repository == "" {
		return err
	}
	text, usual := "Codename of the repository", "that of the first Release file"
	if given.Index().Format == policy.IndexPacman {
		text, usual = "Name of the database, as in pacman.conf", given.Suite
	}
	if err := ask(&given.PublishedAs, text, usual); err != nil {
		return err
	}
	err := ask(keyFile, "File with the secret key that your users trust already, from gpg --export-secret-keys", answerNone)
	given.Imported = *keyFile != ""
	return err
}

// interactive reports whether a person types the input.
func (a *app) interactive() bool {
	f, ok := a.stdin.(*os.File)
	return ok && isTerminal(f)
}

// hostName returns this machine's name if it can be the log's.
func hostName() string {
	name, err := os.Hostname()
	if name = strings.ToLower(name); err != nil || (setup.Answers{Name: name}).CheckName() != nil {
		return "reprosign"
	}
	return name
}

// recognize completes how the HSM is recognized.
func (a *app) recognize(ctx context.Context, given *setup.Answers) error {
	if given.HSM == setup.SoftwareHSM {
		given.HSMTrust = "insecure-plain-http" // within this machine
		return nil
	}
	if given.HSMTrust != "" {
		if _, err := nethsm.ParseTrust(given.HSMTrust); err != nil {
			return failure.New(failure.Usage, fmt.Errorf("--hsm-trust: %w", err))
		}
		return nil
	}
	if !a.interactive() {
		return failure.Usagef("no --hsm-trust says how to recognize the NetHSM at %s: sha256: and the digest of its TLS certificate", given.HSM)
	}
	trust, err := nethsm.Identify(ctx, given.HSM)
	if err != nil {
		return err
	}
	a.print("The NetHSM shows the TLS certificate %v. Compare it at the device.", trust)
	answer, err := prompt.Line(ctx, "Is it the same? [no]")
	if err != nil {
		return err
	}
	if answer != "yes" && answer != "y" {
		return errors.New("the NetHSM was not recognized; nothing was made")
	}
	given.HSMTrust = trust.String()
	return nil
}

// freePorts returns the usual ports, or for those that are in use the next free ones.
func freePorts(ctx context.Context, address string) (setup.Ports, error) {
	p := setup.DefaultPorts
	taken := map[int]bool{}
	for _, port := range []*int{&p.Bus, &p.Dashboard, &p.Coordinator, &p.Signer, &p.Rebuilder, &p.Pages, &p.HSM} {
		for ; ; *port++ {
			if taken[*port] {
				continue
			}
			l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(address, strconv.Itoa(*port)))
			if err == nil {
				if err := l.Close(); err != nil {
					return p, err
				}
				break
			}
			if !errors.Is(err, syscall.EADDRINUSE) {
				return p, fmt.Errorf("looking for a free port: %w", err)
			}
		}
		taken[*port] = true
	}
	return p, nil
}

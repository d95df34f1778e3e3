package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// answerNone is the value of a flag or prompt that turns an optional feature off.
const answerNone = "none"

// collectAnswers returns the user's choices for the installation at place: the stored
// answers of an earlier run, as far as [Installer.resume] keeps them, or else the flags
// completed by prompts and defaults. If the user names a key to import at a prompt, it sets
// o.Import. hasDebianArchives is true if the policy gets Debian's archives.
func (i Installer) collectAnswers(ctx context.Context, place Place, o *InitOptions, hasDebianArchives bool) (Answers, error) {
	a := o.Answers
	a.Imported = o.Import.given()
	earlier, err := readAnswers(place)
	if err == nil {
		return i.resume(ctx, place, earlier, a, o.DryRun)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return a, err
	}
	// A rebuilder in this directory has joined another installation, and init would take
	// over that rebuilder's keys and policy.
	if osfile.NameExists(place.requestOf(rebuilderName)) {
		return a, failure.Advise(failure.Usagef("%s has the rebuilder for %s", place.Public(""), place.InstallationName()),
			"nothing was changed; choose another directory with --dir, or leave that installation and join it again after init")
	}
	if existing := o.Import.onDevice; existing != nil {
		a.UserID = cmp.Or(a.UserID, existing.Certificate().UserIDs()[0])
	}
	if err := i.askBasics(ctx, &a); err != nil {
		return a, err
	}
	a.setOperator(policyedit.OperatorOf(a.Name))
	// If a flag names the repository or tag keys, the remaining answers take their
	// defaults, so that a user who has passed all required flags is not prompted.
	if a.Repository == "" && !a.Git && i.Ask != nil {
		if err := i.askCertificate(ctx, a, &o.Import); err != nil {
			return a, err
		}
		if err := i.askRepository(ctx, &a, &o.Import); err != nil {
			return a, err
		}
		if hasDebianArchives && a.Services.IsZero() {
			if err := i.askServices(ctx, &a.Services); err != nil {
				return a, err
			}
		}
	}
	if hasDebianArchives {
		a.Services = a.Services.withDefaults()
	} else if len(a.Services.URLs()) > 0 {
		return a, failure.Usagef("--snapshots and --buildinfo are for Debian's archives, which require a Debian system with debian-archive-keyring")
	}
	if a.Repository == answerNone {
		a.Repository = ""
	}
	a.Imported = o.Import.given()
	a.Address = cmp.Or(a.Address, loopback)
	a.Dashboard = cmp.Or(a.Dashboard, DashboardPrivate)
	if err := a.Check(); err != nil {
		return a, failure.New(failure.Usage, err)
	}
	if err := i.identifyDevice(ctx, place, &a); err != nil {
		return a, err
	}
	a.Ports, err = freePorts(ctx, a.Address)
	return a, err
}

// checkFlags returns an error if the flags in given contradict a, the stored answers of an
// existing installation.
func (a Answers) checkFlags(given Answers) error {
	// The stored location of the device may be a completed form of the flag --hsm: found
	// automatically, or extended by attributes after an "&".
	if given.Kind() == a.Kind() && (given.location() == "" || strings.HasPrefix(a.HSM, given.HSM+"&")) {
		given.HSM = a.HSM
	}
	// The error omits the flag's value, because a command line for a device may contain a
	// secret.
	if given.Kind().Device().RunsCode && given.HSM != a.HSM {
		return failure.Advise(failure.Usagef("--hsm differs from %q, which this installation was created with", a.HSM),
			"omit the flag; if the device has moved, edit hsm in init.toml, and %s in signer.toml if that exists", given.Kind().Device().Setting)
	}
	if given.Address != "" && given.Address != a.Address {
		return failure.Advise(failure.Usagef("--address is %q, but this installation has %q", given.Address, a.Address), "reprosign address changes it")
	}
	if given.Dashboard != "" && given.Dashboard != a.Dashboard {
		return failure.Advise(failure.Usagef("--public-dashboard differs from what this installation has"), "pass the flag to reprosign address")
	}
	if err := a.checkSuiteFlags(given); err != nil {
		return err
	}
	if !given.Services.IsZero() && !slices.Equal(given.Services.withDefaults().URLs(), a.Services.URLs()) {
		return failure.Advise(failure.Usagef("--snapshots or --buildinfo differs from what this installation was created with"),
			"pass the flags to reprosign policy edit")
	}
	for _, f := range []struct{ flag, stored, given string }{
		{"name", a.Name, given.Name},
		{"user-id", a.UserID, given.UserID},
		{"hsm", a.HSM, given.HSM},
		{"hsm-trust", a.HSMTrust, given.HSMTrust},
		{"suite", a.Suite, given.Suite},
		{"key-type", string(cmp.Or(a.FilesKey().Type, Ed25519)), string(given.KeyType)},
	} {
		if f.given != "" && f.given != f.stored {
			return failure.Advise(failure.Usagef("--%s is %q, but this installation was created with %q", f.flag, f.given, f.stored),
				"omit the flag; to create another installation, name another --dir")
		}
	}
	for _, f := range []struct {
		flag    string
		differs bool
	}{
		{"repository", given.Repository != "" && given.Repository != cmp.Or(a.Repository, answerNone)},
		{"rule", given.Rule != "" && given.Rule != string(a.rule())},
		{"published-as", given.PublishedAs != "" && given.PublishedAs != a.publishedAs()},
		{"import-key", given.Imported && !a.Imported},
		{"shared", given.Shared && !a.OneKey()},
	} {
		if f.differs {
			return failure.Advise(failure.Usagef("--%s differs from what this installation was created with", f.flag),
				"omit the flag; reprosign index add and reprosign index rule change a running installation")
		}
	}
	return a.checkServerFlags(given)
}

// checkSuiteFlags refuses the flags --tag-key and --confirmed-builds if the first suite was
// created without them.
func (a Answers) checkSuiteFlags(given Answers) error {
	if given.Git && !a.Git {
		return failure.Advise(failure.Usagef("this installation was created without --tag-key"),
			"omit the flag here, and pass it to reprosign suite add releases --git")
	}
	if given.ConfirmedBuilds && !a.ConfirmedBuilds {
		return failure.Advise(failure.Usagef("this installation was created without --confirmed-builds"), "use reprosign policy edit --confirmed-builds on")
	}
	return nil
}

// ask prompts for *value if it is empty. The prompt shows defaultValue, but an empty reply
// leaves *value empty.
func (i Installer) ask(ctx context.Context, value *string, question, defaultValue string) (err error) {
	if *value == "" {
		*value, err = i.Ask(ctx, fmt.Sprintf("%s [%s]", question, defaultValue))
	}
	return err
}

// askBasics prompts for the missing answers that every installation needs. Without a
// terminal, it returns an error that lists the missing flags.
func (i Installer) askBasics(ctx context.Context, a *Answers) error {
	const firstSuite = "stable"
	if i.Ask == nil || a.Git {
		a.Suite = cmp.Or(a.Suite, firstSuite)
	}
	var missing []string
	for _, q := range []struct {
		flag, text   string
		value        *string
		defaultValue func() string // the default, which may depend on earlier answers
	}{
		{"--name", "Host name by which the log will be known", &a.Name, hostName},
		{"--user-id", "Owner of the signing key, as users see it", &a.UserID, func() string {
			return fmt.Sprintf("%s packages <packages@%s>", policyedit.OperatorOf(a.Name), a.Name)
		}},
		{"--hsm", "Signing device: " + DeviceChoices(), &a.HSM, func() string { return SoftwareHSM }},
		{"--suite", "Name of the first suite", &a.Suite, func() string { return firstSuite }},
	} {
		switch {
		// Skip the answers that were given. Only a signer needs a user id.
		case *q.value != "", q.value == &a.UserID && !a.HasSigner():
		case i.Ask == nil:
			missing = append(missing, q.flag)
		default:
			defaultValue := q.defaultValue()
			if err := i.ask(ctx, q.value, q.text, defaultValue); err != nil {
				return err
			}
			*q.value = cmp.Or(*q.value, defaultValue)
		}
	}
	if missing != nil {
		return failure.Advise(failure.Usagef("there is no terminal for prompts, and these flags are missing: %s", strings.Join(missing, ", ")),
			"for a trial: reprosign init --name test --user-id Test --hsm software")
	}
	return nil
}

// askCertificate prompts for the certificate of a key that is already in the device. It
// does nothing for a NetHSM, without a signer, or if k already names a key.
func (i Installer) askCertificate(ctx context.Context, a Answers, k *KeyImport) error {
	if a.Kind() == NetHSM || !a.HasSigner() || k.given() {
		return nil
	}
	err := i.ask(ctx, &k.Certificate, "File with the certificate of a key in the device, from gpg --export, or none for a new key", answerNone)
	if k.Certificate == answerNone {
		k.Certificate = ""
	}
	if err != nil {
		return err
	}
	return k.readCertificate()
}

// askRepository prompts for the format of the repository whose index is signed. If there is
// one, it also prompts for the index's name and for a key to import, where these apply.
func (i Installer) askRepository(ctx context.Context, a *Answers, k *KeyImport) error {
	ask := func(value *string, question, defaultValue string) error {
		err := i.ask(ctx, value, question, defaultValue)
		if *value == answerNone {
			*value = ""
		}
		return err
	}
	if err := ask(&a.Repository, "Repository whose index is signed: "+RepositoryChoices(), answerNone); err != nil || a.Repository == "" {
		return err
	}
	var question string
	for name := range strings.SplitSeq(a.Repository, ",") {
		texts, err := instructionsFor(policy.IndexFormat(name))
		if err != nil {
			return failure.New(failure.Usage, err)
		}
		question = cmp.Or(question, texts.nameQuestion)
	}
	if question != "" {
		if err := ask(&a.PublishedAs, question, cmp.Or(a.publishedAs(), "the name in the first index")); err != nil {
			return err
		}
	}
	if k.given() || a.Kind() == GPGAgent || !a.HasSigner() {
		return nil
	}
	return ask(&k.File, "File with the secret key that your users trust already, from gpg --export-secret-keys", answerNone)
}

// askServices prompts for the snapshot and .buildinfo services, with Debian's own as the
// defaults.
func (i Installer) askServices(ctx context.Context, s *DebianServices) error {
	err := i.ask(ctx, &s.Snapshots, "Snapshots of Debian's archives, to rebuild published packages as they were built: a URL or "+answerNone, debianSnapshots)
	if err != nil || s.Snapshots == answerNone {
		return err
	}
	err = i.ask(ctx, &s.Buildinfo, "Service for the .buildinfo files of these packages: a URL or "+answerNone, debianBuildinfo)
	s.Buildinfo = cmp.Or(s.Buildinfo, answerDebian)
	return err
}

// RepositoryChoices returns the possible values of --repository as text: "apt, pacman, rpm
// or none".
func RepositoryChoices() string {
	var names []string
	for _, f := range indexformat.All() {
		names = append(names, string(f.Name))
	}
	return words.Or(append(names, answerNone))
}

// hostName returns this machine's host name if it is a valid name for a log, and
// "reprosign" otherwise.
func hostName() string {
	name, err := os.Hostname()
	name = strings.ToLower(name)
	if err != nil || checkLogName(name) != nil {
		return "reprosign"
	}
	return name
}

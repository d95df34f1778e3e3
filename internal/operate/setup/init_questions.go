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
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// answerNone is the answer of a person who has no repository, or no key.
const answerNone = "none"

// collectAnswers returns what was decided about an installation: earlier, by flags, or now at the
// terminal. The person may also name a key to import, which is then set in o. debian says that
// the policy gets Debian's archives.
func (i Installer) collectAnswers(ctx context.Context, place Place, o *InitOptions, debian bool) (Answers, error) {
	a := o.Answers
	a.Imported = o.Import.given()
	earlier, err := readAnswers(place)
	if err == nil {
		return i.resume(ctx, place, earlier, a, o.DryRun)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return a, err
	}
	if osfile.NameExists(place.requestOf(rebuilderName)) { // init would take over its keys and its policy
		return a, failure.Advise(failure.Usagef("%s has the rebuilder for %s", place.Public(""), place.InstallationName()),
			"nothing was changed; choose another directory with --dir, or leave that installation and join it again after init")
	}
	if held := o.Import.onDevice; held != nil {
		a.UserID = cmp.Or(a.UserID, held.Certificate().UserIDs()[0])
	}
	if err := i.askBasics(ctx, &a); err != nil {
		return a, err
	}
	a.setOperator(policyedit.OperatorOf(a.Name))
	// With a flag for the repository or for tag keys the others have their defaults, so that nobody is asked
	// who has said all that is required.
	if a.Repository == "" && !a.Git && i.Ask != nil {
		if err := i.askCertificate(ctx, a, &o.Import); err != nil {
			return a, err
		}
		if err := i.askRepository(ctx, &a, &o.Import); err != nil {
			return a, err
		}
		if debian && a.Services.IsZero() {
			if err := i.askServices(ctx, &a.Services); err != nil {
				return a, err
			}
		}
	}
	if debian {
		a.Services = a.Services.withDefaults()
	} else if len(a.Services.URLs()) > 0 {
		return a, failure.Usagef("--snapshots and --buildinfo are for Debian's archives, which require a Debian system with debian-archive-keyring")
	}
	if a.Repository == answerNone {
		a.Repository = ""
	}
	a.Imported = o.Import.given()
	a.Address = cmp.Or(a.Address, loopback)
	if err := a.Check(); err != nil {
		return a, failure.New(failure.Usage, err)
	}
	if err := i.identifyDevice(ctx, place, &a); err != nil {
		return a, err
	}
	a.Ports, err = freePorts(ctx, a.Address)
	return a, err
}

// checkFlags refuses flags that contradict the answers of an installation that exists.
func (a Answers) checkFlags(given Answers) error {
	// The location was completed: found, or given further attributes.
	if given.Kind() == a.Kind() && (given.location() == "" || strings.HasPrefix(a.HSM, given.HSM+"&")) {
		given.HSM = a.HSM
	}
	if given.Kind().Device().RunsCode && given.HSM != a.HSM { // The flag is not quoted, because a person may have put a secret into it.
		return failure.Advise(failure.Usagef("--hsm differs from %q, which this installation was created with", a.HSM),
			"omit the flag; if the device has moved, edit hsm in init.toml, and %s in signer.toml if that exists", given.Kind().Device().Setting)
	}
	if given.Address != "" && given.Address != a.Address {
		return failure.Advise(failure.Usagef("--address is %q, but this installation has %q", given.Address, a.Address), "reprosign address changes it")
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

// checkSuiteFlags refuses flags that ask for stricter rules than the first suite was created with.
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

// ask asks for a value that no flag has set. Enter alone leaves it empty; usual says what that means.
func (i Installer) ask(ctx context.Context, value *string, question, usual string) (err error) {
	if *value == "" {
		*value, err = i.Ask(ctx, fmt.Sprintf("%s [%s]", question, usual))
	}
	return err
}

// askBasics asks for the answers that every installation needs.
func (i Installer) askBasics(ctx context.Context, a *Answers) error {
	const firstSuite = "stable"
	if i.Ask == nil || a.Git {
		a.Suite = cmp.Or(a.Suite, firstSuite)
	}
	var missing []string
	for _, q := range []struct {
		flag, text string
		value      *string
		usual      func() string // it may depend on the answers before
	}{
		{"--name", "Host name by which the log will be known", &a.Name, hostName},
		{"--user-id", "Owner of the signing key, as users see it", &a.UserID, func() string {
			return fmt.Sprintf("%s packages <packages@%s>", policyedit.OperatorOf(a.Name), a.Name)
		}},
		{"--hsm", "Signing device: " + DeviceChoices(), &a.HSM, func() string { return SoftwareHSM }},
		{"--suite", "Name of the first suite", &a.Suite, func() string { return firstSuite }},
	} {
		switch {
		case *q.value != "", q.value == &a.UserID && !a.HasSigner():
		case i.Ask == nil:
			missing = append(missing, q.flag)
		default:
			usual := q.usual()
			if err := i.ask(ctx, q.value, q.text, usual); err != nil {
				return err
			}
			*q.value = cmp.Or(*q.value, usual)
		}
	}
	if missing != nil {
		return failure.Advise(failure.Usagef("there is no terminal for prompts, and these flags are missing: %s", strings.Join(missing, ", ")),
			"for a trial: reprosign init --name test --user-id Test --hsm software")
	}
	return nil
}

// askCertificate asks for a key that a device other than the NetHSM holds already.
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

// askRepository asks whether an index is signed, and if so for its name and an existing key.
func (i Installer) askRepository(ctx context.Context, a *Answers, k *KeyImport) error {
	ask := func(value *string, question, usual string) error {
		err := i.ask(ctx, value, question, usual)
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

// askServices proposes Debian's services.
func (i Installer) askServices(ctx context.Context, s *DebianServices) error {
	err := i.ask(ctx, &s.Snapshots, "Snapshots of Debian's archives, to rebuild published packages as they were built: a URL or "+answerNone, debianSnapshots)
	if err != nil || s.Snapshots == answerNone {
		return err
	}
	err = i.ask(ctx, &s.Buildinfo, "Service for the .buildinfo files of these packages: a URL or "+answerNone, debianBuildinfo)
	s.Buildinfo = cmp.Or(s.Buildinfo, answerDebian)
	return err
}

// RepositoryChoices lists the answers about the repository for people: "apt, pacman, rpm or none".
func RepositoryChoices() string {
	var names []string
	for _, f := range indexformat.All() {
		names = append(names, string(f.Name))
	}
	return words.Or(append(names, answerNone))
}

// hostName returns this machine's name if it can be the log's.
func hostName() string {
	name, err := os.Hostname()
	name = strings.ToLower(name)
	if err != nil || checkLogName(name) != nil {
		return "reprosign"
	}
	return name
}

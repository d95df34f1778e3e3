package usage

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/backup"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

const lostKeyPage = "docs/operate/lost-key.md"

// These lines come before the advice for a lost key. The key may have been removed from the
// server on purpose, and recovering it from a backup would put it back.
const (
	movedKeyAdvice   = "if you have moved the admin key to another computer, run this command on that computer"
	deletedKeyAdvice = "if you have deleted this key on purpose, run this command on a machine that has a publisher key, such as CI or your own computer"
)

// explainMissingKey recognizes a missing file for an admin's key or the configured party's
// key, and advises how to recover or replace the key. It returns nil for other errors.
func (c Command) explainMissingKey(err error) error {
	missing, ok := errors.AsType[*config.MissingKeyError](err)
	if !ok {
		return nil
	}
	file, absErr := filepath.Abs(missing.Path)
	if absErr != nil { // The current directory is gone.
		file = missing.Path
	}
	advice := []string{"check the name " + file + "; if the key is in another file, name that file"}
	switch {
	case c.expectsAdminKey(file) && c.unusedAdminKey() != "":
		advice = append(advice, rightKeyAdvice(c.unusedAdminKey()))
	case c.expectsAdminKey(file):
		advice = slices.Insert(advice, 0, movedKeyAdvice)
		advice = append(advice, c.lostAdminKeyAdvice(c.adminOf(file))...)
	case c.isOwnKey(file):
		if filepath.Base(file) == "publisher.pem" {
			advice = slices.Insert(advice, 0, deletedKeyAdvice)
		}
		advice = append(advice, c.backupAdvice(file), "without a backup, "+c.Owner.NewKeysAdvice())
	default:
		return nil
	}
	return withAdvice(err, advice)
}

// explainForeignAdminKey recognizes a key that belongs to no admin. It names the right key
// if that is on this machine, and otherwise gives the advice for a moved or lost key.
func (c Command) explainForeignAdminKey(err error) error {
	if !errors.Is(err, policyedit.ErrNotAdmin) {
		return nil
	}
	if key := c.unusedAdminKey(); key != "" {
		return withAdvice(err, []string{rightKeyAdvice(key)})
	}
	advice := failure.Advice(err)
	if len(advice) == 0 {
		advice = []string{"pass --key with an admin's key; reprosign init puts the first one into private/admin"}
	}
	return withAdvice(err, slices.Concat([]string{movedKeyAdvice}, advice, c.lostAdminKeyAdvice(c.adminOf(""))))
}

// unusedAdminKey returns the only key file in private/admin beside the configuration file,
// if it contains the key of one of the policy's admins. It returns "" if there is no such
// file, or if the command line already names that file.
func (c Command) unusedAdminKey() string {
	p := c.policy()
	if p == nil || c.Config == "" {
		return ""
	}
	file := setup.KeyOfSettings(c.Config)
	if _, err := policyedit.LoadKeyOf(file, p.Admins.Keys); err != nil {
		return ""
	}
	if slices.ContainsFunc(c.splitLine(), func(word string) bool { return osfile.Same(word, file) }) {
		return ""
	}
	return file
}

func rightKeyAdvice(file string) string {
	return "your admin key is on this machine; pass --key " + words.Shell(file)
}

// withAdvice returns an error with the text and status of err, whose advice is replaced by
// advice, in that order.
func withAdvice(err error, advice []string) error {
	err = replaceMessage(err, "%v", err)
	for _, line := range slices.Backward(advice) {
		err = failure.Advise(err, "%s", line)
	}
	return err
}

// expectsAdminKey reports whether file is meant to contain an admin's key: it is in the
// directory for such keys, or it is the key with which an admin's command signs. Such a
// command also reads other secrets, such as the seed for the bus.
func (c Command) expectsAdminKey(file string) bool {
	if filepath.Base(filepath.Dir(file)) == "admin" {
		return true
	}
	if c.isOwnKey(file) || !strings.HasPrefix(c.Path, "reprosign policy ") && c.Flags["as"] != "admin" {
		return false
	}
	// The value of a repeatable flag has the form [a,b].
	return slices.ContainsFunc(strings.Split(strings.Trim(c.Key, "[]"), ","), func(key string) bool {
		key, err := filepath.Abs(key)
		return err == nil && key == file
	})
}

// isOwnKey reports whether a file is where init or join has put the keys of the configured party.
func (c Command) isOwnKey(file string) bool {
	return c.Owner.Dir != "" && filepath.Dir(file) == c.place().Private(c.Owner.Role, "")
}

func (c Command) place() setup.Place {
	if c.Owner.Dir == setup.SystemSettings {
		return setup.Place{}
	}
	return setup.Place{Dir: c.Owner.Dir}
}

// adminOf guesses the name of the admin whose key should be in file, from the policy, the
// file's name and the configured party's name. file may be empty. It returns "" if it has
// no guess.
func (c Command) adminOf(file string) string {
	p := c.policy()
	if p == nil {
		return ""
	}
	if len(p.Admins.Keys) == 1 {
		return p.Admins.Keys[0].Name()
	}
	// An operator's admin key has the name of its rebuilder.
	for _, name := range []string{strings.TrimSuffix(filepath.Base(file), ".pem"), c.Owner.Name} {
		if _, err := p.AdminKey(name); err == nil {
			return name
		}
	}
	return ""
}

// lostAdminKeyAdvice returns the advice for an admin who has lost a key. admin is the
// admin's name, or empty if unknown.
func (c Command) lostAdminKeyAdvice(admin string) []string {
	name := cmp.Or(admin, "NAME")
	var advice []string
	if c.Owner.Dir != "" {
		advice = append(advice, c.backupAdvice(c.place().Private("admin", name+".pem")))
	}
	p := c.policy()
	if p == nil {
		return append(advice, "if the key is lost and no backup has it, see "+lostKeyPage+"#an-admins-key")
	}
	return append(advice, replacementAdvice(p, name))
}

// backupAdvice returns advice with the command that extracts the key in file from this
// machine's backup.
func (c Command) backupAdvice(file string) string {
	return "if the key is lost, a backup has it, unless it was moved away earlier; with your age identity, this takes out only the key: `" +
		backup.ExtractCommand(c.place(), file) + "`"
}

// replacementAdvice returns advice on how to replace the key of admin, which depends on
// whether the other admins of p can still sign a policy.
func replacementAdvice(p *policy.Policy, admin string) string {
	keygen := fmt.Sprintf("`reprosign keygen --role admin --name %s --out %s`", words.Shell(admin), words.Shell(admin+"-new.pem"))
	if len(p.Admins.Keys) == p.Admins.Threshold {
		return fmt.Sprintf("without a backup, too few admins are left to sign a policy, and signing ends when policy %d expires on %s; "+
			"create a key with %s, and have every party and user install a policy with that key by hand (%s#too-few-admins-are-left)",
			p.Serial, p.Expires.Time().UTC().Format(time.DateOnly), keygen, lostKeyPage)
	}
	others := slices.DeleteFunc(slices.Clone(p.Admins.Keys), func(k attest.VerifierKey) bool { return k.Name() == admin })
	return fmt.Sprintf("without a backup, create a key with %s, and send the line that it prints to another admin (%s), "+
		"who runs `reprosign policy edit --key KEY` and puts it in place of your old key (%s#the-other-admins-replace-it)", keygen, words.Names(others), lostKeyPage)
}

package policyedit

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// maxApproverFile bounds the file with an approver's public key, in bytes.
const maxApproverFile = 4 << 10

// ReadApprover reads the public key of an approver, a person who may approve the signing of
// files or tags that nobody rebuilt. arg is the line that reprosign keygen prints, or a
// file that contains it.
func ReadApprover(arg string) (attest.VerifierKey, error) {
	key, err := attest.ParseVerifierKey(arg)
	if err != nil {
		key, err = readKeyFile(arg)
	}
	if err == nil && key.Algorithm() != attest.Ed25519 {
		err = failure.Usagef("the key of %s is %v, and an approver's must be %v", key.Name(), key.Algorithm(), attest.Ed25519)
	}
	if err != nil {
		return key, failure.Advise(err, "the approver creates a key with reprosign keygen --role approver --name NAME --out NAME.pem > NAME.pub, and sends you NAME.pub")
	}
	return key, nil
}

func readKeyFile(file string) (attest.VerifierKey, error) {
	data, err := userfile.ReadSaved(file, maxApproverFile)
	if errors.Is(err, fs.ErrNotExist) {
		return attest.VerifierKey{}, failure.Usagef("approver %q is neither a public key nor a file", file)
	}
	if err != nil {
		return attest.VerifierKey{}, err
	}
	key, err := attest.ParseVerifierKey(strings.TrimSpace(string(data)))
	if err != nil { // the error's text may quote a private key
		return key, failure.Usagef("%s does not contain an approver's public key, which is one line of the form NAME+ID+KEY", file)
	}
	return key, nil
}

// AddApprover adds key to the approvers. It does nothing if an approver or admin already
// has the same name and key, and fails if the name is taken by a different key.
func AddApprover(p *policy.Policy, key attest.VerifierKey) error {
	name := key.Name()
	switch {
	case slices.ContainsFunc(people(p), func(k attest.VerifierKey) bool { return k.String() == key.String() }):
		return nil
	case indexOf(p.Admins.Keys, name) >= 0:
		return failure.Advise(failure.Usagef("the policy has an admin %s, with another key", name),
			"admins approve with their own keys, and a rule can name them; another person needs another name")
	case indexOf(p.Approvers, name) >= 0:
		return failure.Advise(failure.Usagef("the policy has an approver %s, with another key", name),
			"to replace that key, use reprosign policy edit --replace-approver; another person needs another name")
	}
	p.Approvers = append(p.Approvers, key)
	return nil
}

// people returns the keys of the admins and approvers, whom an approval rule can name.
func people(p *policy.Policy) []attest.VerifierKey { return slices.Concat(p.Admins.Keys, p.Approvers) }

func addApprover(p *policy.Policy, arg string) error {
	key, err := ReadApprover(arg)
	if err != nil {
		return err
	}
	return AddApprover(p, key)
}

// replaceApprover gives an approver a new key. The rules go on naming that approver.
func replaceApprover(p *policy.Policy, arg string) error {
	key, err := ReadApprover(arg)
	if err != nil {
		return err
	}
	i := indexOf(p.Approvers, key.Name())
	if i < 0 {
		return noApprover(p, "--replace-approver", key.Name())
	}
	p.Approvers[i] = key
	return nil
}

func removeApprover(p *policy.Policy, name string) error {
	if indexOf(p.Approvers, name) < 0 {
		return noApprover(p, "--remove-approver", name)
	}
	p.Approvers = without(p.Approvers, func(k attest.VerifierKey) bool { return k.Name() == name })
	removeFromRules(p, name)
	return nil
}

func noApprover(p *policy.Policy, flag, name string) error {
	if indexOf(p.Admins.Keys, name) >= 0 {
		return failure.Advise(failure.Usagef("%s: %s is an admin, and this flag is for the other approvers", flag, name),
			"--approval says who may approve; --replace-key and --remove-admin change the admins")
	}
	if p.Approvers == nil {
		return failure.Usagef("%s: the policy has no approvers besides its admins", flag)
	}
	return failure.Usagef("%s: the policy has no approver %q; it has %s", flag, name, words.Names(p.Approvers))
}

// removeFromRules removes name from all approval rules. It lowers no threshold. A list that
// becomes empty stays non-nil, because a nil list would let all admins approve.
func removeFromRules(p *policy.Policy, name string) {
	for _, rule := range approvalRules(p) {
		rule.Approvers = slices.DeleteFunc(rule.Approvers, func(other string) bool { return other == name })
	}
}

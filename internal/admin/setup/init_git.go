package setup

import (
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/source/project"
)

// readTagKeys reads the files of --tag-key, and sets the answers that this flag implies.
// Tag keys are the maintainers' keys, one of which must have signed a Git tag before it is
// released.
func (o *InitOptions) readTagKeys() (keys []policyedit.TagKeyFile, err error) {
	if len(o.TagKeys) > 0 {
		o.Answers.Git = true
		o.Answers.ConfirmedBuilds = true
	}
	keys, err = policyedit.ReadTagKeys(o.TagKeys)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if err := checkTagSource(key.Source); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// checkTagSource refuses a source that no project can have, such as OWNER/NAME. The policy would accept
// it, and the admin would learn of the mistake only when CI submits the first tag.
func checkTagSource(source string) error {
	prefix := strings.TrimSuffix(source, "*")
	if prefix == "" {
		return nil
	}
	if err := project.CheckName(prefix); err != nil {
		return failure.Advise(failure.Usagef("--tag-key: %w", err), "write only the project's name before the =, as in --tag-key widget=me.pub")
	}
	return nil
}

// checkTagKeys requires the flag --tag-key for a Git suite until the first policy exists,
// because no other file stores the keys. After that, it rejects tag keys that differ from
// the policy's, because init would ignore them.
func (in Installation) checkTagKeys() error {
	hasPolicy := osfile.NameExists(in.PolicyFile())
	if in.Git && !hasPolicy && len(in.tagKeys) == 0 {
		return failure.Usagef("this installation was started with --tag-key; pass the flag again")
	}
	if !hasPolicy || len(in.tagKeys) == 0 {
		return nil
	}
	policies, err := config.LoadPolicy(in.PolicyFile())
	if err != nil {
		return err
	}
	// The last argument skips the check that the suite signs rpm headers.
	if checkGitSuite(policies.Newest(), policyedit.Git{Suite: in.Suite, TagKeys: in.tagKeys}, false) != nil {
		return failure.Advise(failure.Usagef("--tag-key differs from the tag keys in %s", in.PolicyFile()),
			"omit the flag here, and pass it to reprosign policy edit --suite %s --key ADMINKEY", in.Suite)
	}
	return nil
}

// releaseFromGit makes the first suite release all kinds of files, but only from signed tags.
func (in Installation) releaseFromGit(p *policy.Policy) error {
	s := &p.Suites[0]
	*s = policyedit.ForGit(*s)
	s.RPMHeaders = true
	return policyedit.Git{TagKeys: in.tagKeys, SignedTagsOnly: new(true)}.Apply(p)
}

// warnOfGitSuite warns if the new first suite has no archives to build with, or a key that
// rpm would not accept.
func (i Installer) warnOfGitSuite(in Installation) {
	if len(in.Archives) == 0 {
		i.Warn(noArchivesWarning, in.Suite)
	}
	// An installation without a signer has no certificate yet.
	if c, err := readCertificate(in.certificateOf(in.FilesKey().ID)); err == nil {
		warnOfRPMKey(in.Suite, c, i.Warn)
	}
}

package doctor

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/logwatch"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
)

// examineFiles returns the findings that can be derived from the installation's files.
// known holds the findings of the processes. If it already covers the expiry of the policy,
// of the signing certificates or of the bus certificate, the corresponding check is
// skipped.
func (in installation) examineFiles(known []health.Finding, now time.Time) []health.Finding {
	findings := in.examineDisks()
	findings = append(findings, in.examineState(now)...)
	if p, here := in.find(monitor); here {
		findings = append(findings, logwatch.Findings(p.monitor, now)...)
	}
	if !hasTopic(known, health.BusCertificate) {
		findings = append(findings, in.examineBusCertificate(now)...)
	}

	// The remaining checks need a policy. The results in policyFindings are softened below
	// if newest is only a pinned policy, which may be outdated.
	newest, pinnedFile, problems := in.newestPolicy()
	if newest == nil {
		return append(findings, problems...)
	}
	var policyFindings []health.Finding
	if !hasTopic(known, health.Policy) {
		policyFindings = health.OfPolicy(newest, now)
	}
	if p, here := in.find(signer); here && !hasTopic(known, health.Certificate) {
		var certificates []keyhealth.Held
		revocations := signingkey.Revocations(p.signer.Uses().OpenPGP, p.signer.KeyState())
		for _, c := range p.signer.Certificates {
			if h, err := keyhealth.ReadCertificate(c.File, revocations); err != nil {
				problems = append(problems, keyhealth.Unusable(c.File, err))
			} else {
				certificates = append(certificates, h)
			}
		}
		policyFindings = append(policyFindings, keyhealth.OfCertificates(newest, certificates, now)...)
		// Only the signer can query its device, so the device check always passes here.
		policyFindings = append(policyFindings, keyhealth.OfSecureBoot(newest, p.signer.Uses().SecureBoot, func(string, signingkey.X509) error { return nil })...)
	}
	policyFindings = append(policyFindings, examineTagRules(newest, now)...)
	if pinnedFile != "" {
		policyFindings = markPossiblyOutdated(pinnedFile, policyFindings)
	}
	// newest counts as the policy in force if it is the coordinator's copy, and no process
	// reports another policy. That copy lags a moment behind a new policy.
	current := pinnedFile == "" && !health.ReportsOtherPolicy(known, newest)
	return slices.Concat(findings, problems, policyFindings, in.examineRebuilderKeys(newest), in.examineWeaknesses(newest, current))
}

func (in installation) examineDisks() []health.Finding {
	var findings []health.Finding
	for _, p := range in.parts {
		switch database := filepath.Join(p.coordinator.State, "postgresql"); {
		case p.coordinator.State != "" && osfile.NameExists(database):
			findings = append(findings, health.OfDisk(health.DatabaseDisk, database))
		case p.signer.State != "":
			findings = append(findings, health.OfDisk(health.SignerDisk, p.signer.State).About(health.RoleSigner, p.party))
		case p.rebuilder.Spool != "":
			f := health.OfDisk(health.SpoolDisk, p.rebuilder.Spool).About(health.RoleRebuilder, p.party)
			if f.Level == health.Stopped { // other rebuilders may be enough
				f.Level = health.Problem
			}
			findings = append(findings, f)
		}
	}
	return findings
}

// examineState reports on backups and restores, and on a dashboard that runs as the
// coordinator's user. Only coordinators and signers need a backup, because other parties
// can join again.
func (in installation) examineState(now time.Time) (findings []health.Finding) {
	_, hasCoordinator := in.find(coordinator)
	if _, hasSigner := in.find(signer); hasCoordinator || hasSigner {
		findings = append(findings, in.examineBackup(now))
	}
	if err := in.CheckBlocked(); err != nil && !errors.Is(err, fs.ErrPermission) {
		// This is only a Problem. If it stops signing, the findings about the processes say
		// so.
		findings = append(findings, health.Finding{Level: health.Problem, Topic: health.Backup, Name: "restore", Text: err.Error()})
	}
	if in.System() && setup.DashboardSharesUser() {
		findings = append(findings, health.Finding{
			Level: health.Problem, Topic: health.Security, Name: dashboard, Advice: "run `reprosign upgrade` as root",
			Text: "the dashboard runs as the coordinator's user, and so can change the database",
		})
	}
	return findings
}

// examineBusCertificate checks the expiry of the CA certificate with which the processes
// verify the bus. After init, that is the bus's own certificate. It uses the first CA file
// that consists of exactly one certificate.
func (in installation) examineBusCertificate(now time.Time) []health.Finding {
	for _, p := range in.parts {
		if p.nats.CA == "" {
			continue
		}
		data, _ := userfile.ReadSaved(p.nats.CA, maxSettings) // the process reports a file that is missing
		if block, rest := pem.Decode(data); block != nil && len(rest) == 0 {
			if c, err := x509.ParseCertificate(block.Bytes); err == nil {
				return []health.Finding{health.OfTLSCertificate(health.RoleBus, "the certificate by which this machine trusts the bus", c, now)}
			}
		}
	}
	return nil
}

// newestPolicy returns the newest policy on this machine, or nil. It prefers the
// coordinator's copy of the policy in force, unless a pinned policy, which the settings of
// a process name, is newer. pinnedFile is the policy's file if it is a pinned policy, and
// empty otherwise. problems reports the pinned policies that cannot be read.
func (in installation) newestPolicy() (newest *policy.Policy, pinnedFile string, problems []health.Finding) {
	for _, p := range in.parts {
		if p.policy == "" {
			continue
		}
		trust, err := config.LoadPolicy(p.policy)
		if err != nil {
			problems = append(problems, health.Finding{
				Level: health.Problem, Topic: health.Policy, Name: p.policy, Text: "the pinned policy cannot be read", Detail: err.Error(),
				Advice: "put the file back; processes do not start without it",
			})
		} else if newest == nil || trust.Newest().Serial > newest.Serial {
			newest = &trust.Newest().Policy
			pinnedFile = p.policy
		}
	}
	if p, here := in.find(coordinator); here && p.coordinator.State != "" {
		last, err := config.LoadPolicy(filepath.Join(p.coordinator.State, health.PolicyFile))
		if err == nil && (newest == nil || last.Newest().Serial >= newest.Serial) {
			return &last.Newest().Policy, "", problems
		}
	}
	return newest, pinnedFile, problems
}

// examineTagRules reports expiring tag keys, with which maintainers sign Git tags, and the
// suites in which a publisher can bypass the rules that require such signatures.
func examineTagRules(p *policy.Policy, now time.Time) (findings []health.Finding) {
	for _, text := range policyedit.EndingTagKeys(p, attest.At(now)) {
		findings = append(findings, health.Finding{
			Level: health.Warning, Topic: health.Policy, Name: text, Text: text,
			Advice: "ask its holder for the renewed key or a new key; an admin adds it with `reprosign policy edit --tag-key FILE`",
		})
	}
	for i := range p.Suites {
		if text, command := policyedit.BypassableTagRules(&p.Suites[i]); text != "" {
			findings = append(findings, health.Finding{
				Level: health.Warning, Topic: health.Policy, Name: text, Text: text, Advice: "an admin runs `" + command + "`",
			})
		}
	}
	return findings
}

// markPossiblyOutdated adjusts, in place, findings that were derived from the pinned policy
// in file. A newer policy may be in force, so it lowers anything above a warning to a
// warning, and names file in the detail of each warning.
func markPossiblyOutdated(file string, findings []health.Finding) []health.Finding {
	for i := range findings {
		if f := &findings[i]; f.Level.AtLeast(health.Warning) {
			f.Level = health.Warning
			f.Detail = "according to " + file + "; a newer policy may be in force"
		}
	}
	return findings
}

// examineWeaknesses returns one note that lists the weaknesses of the signer's machine and
// of p, such as a signing key in a file, or nil if there are none. It checks p only if
// current is true, which means that p is the policy in force.
func (in installation) examineWeaknesses(p *policy.Policy, current bool) []health.Finding {
	var weak []string
	if s, here := in.find(signer); here {
		if s.signer.Softkey.Directory != "" || isSoftware(s.signer.NetHSM.URL) {
			weak = append(weak, "the signing key is in a file, not in an HSM")
		}
		// A file that only selects a key in ssh-agent does not count.
		if keys, _ := filepath.Glob(in.Private("admin", "*.pem")); slices.ContainsFunc(keys, func(file string) bool { return config.AgentKey(file) == nil }) {
			weak = append(weak, "an admin key is on the signer's machine")
		}
	}
	if current && p.Insecure {
		weak = append(weak, "the policy is marked as insecure")
	}
	if current && p.Witnesses.IsZero() {
		weak = append(weak, "the log has no witnesses")
	}
	if len(weak) == 0 {
		return nil
	}
	return []health.Finding{{Level: health.Note, Topic: health.Security, Text: strings.Join(weak, "; ")}}
}

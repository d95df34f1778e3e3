package export

import (
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/enrol"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
)

const trustFile = "trust.json"

// Options configure [Trust]: where it writes, and where it finds the data that a trust file
// (the file with the policy that the user trusts) lacks. That data is the other policies,
// and the certificates, of which a policy has only the fingerprints. Policies and
// certificates from these sources are verified against the trust file. Dir, Now and Warn
// are required.
type Options struct {
	Dir string
	// Force permits replacing files that no earlier export wrote, replacing another
	// installation's export, and renaming the keyring packages.
	Force bool

	// Installation is the directory of the trust file. It may hold policy*.json, certificates/*.asc and certificates/*.crt.
	Installation string
	// Bundle is a file with evidence, which must verify.
	Bundle string
	// Certificates are keyrings or X.509 certificates. Each must contain a certificate that a policy names.
	Certificates []string
	// Dashboard, if not nil, is queried for policies and certificates.
	Dashboard *query.Dashboard
	// Coordinator, if not nil, returns all policies, oldest first. It is called if there is
	// no dashboard.
	Coordinator func(context.Context) ([]*attest.Envelope, error)
	// RequireServer makes it an error if the policies cannot be fetched from Dashboard or
	// Coordinator. Otherwise that is a warning.
	RequireServer bool
	// Revocations returns the coordinator's revocations. It is called only if there is no
	// dashboard and Coordinator has not failed.
	Revocations func(context.Context) ([][]byte, error)

	// Keyring is the prefix of the names of the keyring packages, which bring new keys to
	// users as an ordinary upgrade. The default is the prefix of the previous export, or
	// else the origin (the name) of the first policy's log.
	Keyring string
	// LogURL is the log's URL for the exported file tlog-policy.
	LogURL string
	// URLs are the addresses of repositories, each as URL or SUITE.INDEX=URL. They add to
	// or replace the addresses of the previous export. The installation page, which tells
	// users how to add the repositories, shows only those with an address.
	URLs []string
	// WebURL is where the content of [WebDir] is served. The default is the value of the previous
	// export, or else the first repository's address.
	WebURL string
	// PublicDashboard is the URL of the dashboard, to which the installation page links. The page
	// has no link if the URL has a login, or names the local host.
	PublicDashboard string

	Now  time.Time // only for warnings; no file depends on it
	Warn func(format string, args ...any)
}

// Exported is the result of [Trust].
type Exported struct {
	Policy  *policy.Version // the newest one
	Version string          // of the keyring packages; empty if there are none
	Files   []File
	Users   enrol.Instructions // the commands with which users add the repositories
	Web     *Web               // nil if there is no installation page
}

// Trust writes the newest policy that follows from a trust file, and the keys of all
// policies that it finds, to o.Dir. It replaces the export that is there. If an input is
// refused, nothing is written.
func Trust(ctx context.Context, trust evidence.Trust, o Options) (*Exported, error) {
	if o.Keyring != "" && !packageName.MatchString(o.Keyring) {
		return nil, failure.Usagef("--keyring is %q, must be lower-case letters, digits, and inner dots and hyphens", o.Keyring)
	}
	previous, err := readManifest(o.Dir)
	if err != nil {
		return nil, err
	}
	if name := previous.Packages.Name; o.Keyring != "" && name != "" && name != o.Keyring && !o.Force {
		return nil, failure.Advise(failure.Usagef("--keyring is %s, but the packages in %s have the name %s", o.Keyring, o.Dir, name),
			"clients that installed them would get no further keys; if no client has installed them yet, pass --force")
	}
	k, err := collect(ctx, trust, o)
	if err != nil {
		return nil, err
	}
	var next manifest
	// Keep the package versions and URLs of the previous export, unless it belongs to
	// another installation.
	if !k.foreign {
		next = manifest{Packages: previous.Packages, Site: previous.Site}
	}
	result, err := k.render(o, &next)
	if err != nil {
		return nil, err
	}
	if result.Web != nil {
		previousExport(o.Dir).markChanges(result)
	}
	if err := update(o, result.Files, next, previous); err != nil {
		return nil, err
	}
	if result.Web != nil {
		result.Web.writeURLForDashboard(o)
	}
	return result, nil
}

// render generates all files of the export in memory. It updates m.Packages and m.Site.
func (k *keys) render(o Options, m *manifest) (*Exported, error) {
	users, err := enrol.For(k.trust, &k.policies[0].Policy)
	if err != nil {
		return nil, err
	}
	if err := m.Site.apply(o, k.policy, users.Repositories); err != nil {
		return nil, err
	}
	m.Site.warnOfMissingRPMIndex(users.Repositories, o.Warn)
	users.Repositories = k.installable(users.Repositories, o.Warn)
	var c collection
	k.addFiles(&c, o.LogURL, users)
	k.addArchives(&c, o)
	result := &Exported{Policy: k.policy, Users: users}
	// Add the keyring packages and the installation page, unless [keys.packages] returns
	// nil. The order matters: the packages contain files of p.offers, and the page's key
	// file for rpm states p.version, which p.add sets.
	if p := k.withoutApproved().packages(cmp.Or(o.Keyring, m.Packages.Name), o.Warn); p != nil {
		p.repositories = users.Repositories
		p.offers = p.offersAt(&m.Site)
		p.warnOfRetiredRPMKeys(o)
		m.Packages = p.add(&c, m.Packages)
		result.Version = m.Packages.Version.String()
		result.Web = p.addWeb(&c, &m.Site, users.Checksum, o.PublicDashboard)
	} else if len(m.Site.Locations) > 0 {
		o.Warn("no installation page is written either, because its lines install the keyring package")
	}
	if c.err != nil {
		return nil, failure.New(failure.Unverified, c.err)
	}
	result.Files = c.files
	return result, nil
}

// keys holds the policies and certificates of an export.
type keys struct {
	trust        evidence.Trust
	policies     []*policy.Version // oldest first
	policy       *policy.Version   // the last of them
	witnesses    policy.Witnesses
	history      history
	certificates certificates
	found        [][]byte // the raw certificates and revocations that were read; not verified
	// boot holds the X.509 certificates for Secure Boot.
	boot bootCertificates
	// ownRPMKeys holds keys with which the admins have signed rpms without reprosign.
	ownRPMKeys ownRPMKeys
	// fromFile and fromEvidence record, by fingerprint, where certificates were found. A
	// certificate from a dashboard counts as found in evidence. The previous export counts
	// as neither.
	fromFile, fromEvidence map[string]bool
	foreign                bool // the directory holds the export of another installation
}

// collect finds the policies and their certificates.
func collect(ctx context.Context, trust evidence.Trust, o Options) (*keys, error) {
	// Find the newest policy, in the evidence, on the server and on disk. The policies
	// come first, because a certificate is imported only if one of them names it.
	p := &policies{trust: trust}
	bundle := &verify.Evidence{}
	if o.Bundle != "" {
		e, err := verify.Open(o.Bundle, trust)
		if err != nil {
			return nil, err
		}
		if err := p.follow(e.Policies); err != nil {
			return nil, err
		}
		bundle = e
	}
	if err := p.followServer(ctx, o); err != nil {
		if o.RequireServer || ctx.Err() != nil {
			return nil, err
		}
		o.Warn("%v; there may be a newer policy than the exported policy, and the export may lack a revocation", err)
		// Do not query the failed server for certificates or revocations below.
		o.Dashboard = nil
		o.Revocations = nil
	}
	k, err := newKeys(p, o)
	if err != nil {
		return nil, err
	}

	// Import the certificates from all sources. Versions of one key are merged.
	if err := k.readExported(o.Dir); err != nil {
		return nil, err
	}
	k.readOverwritten(o.Dir)
	if err := k.readGiven(o.Certificates, bundle); err != nil {
		return nil, err
	}
	k.readOptional(o.Warn, filesIn(filepath.Join(o.Installation, "certificates"), "", ".asc"))
	if err := k.readCarried(o.Installation); err != nil {
		return nil, err
	}
	if o.Dashboard != nil {
		if err := k.download(ctx, o); err != nil {
			return nil, err
		}
	}
	if err := k.findSecureBoot(ctx, o); err != nil {
		return nil, err
	}

	// Apply the revocations once all certificates are known. readOwnRPMKeys and the
	// warnings depend on which keys are revoked.
	revocations, err := fetchRevocations(ctx, o)
	if err != nil {
		return nil, err
	}
	k.applyRevocations(revocations)
	k.ownRPMKeys, err = readOwnRPMKeys(o.Dir, k.certificates)
	if err != nil {
		return nil, err
	}
	k.warnOfCertificates(o)
	k.warnOfSharedApprovalKeys(o.Warn)
	return k, nil
}

// newKeys extends p with the policies that are on disk, and returns keys without
// certificates. It fails if the trust file of the previous export in o.Dir is unreadable
// or contradicts p. With o.Force, it marks that export as foreign instead.
func newKeys(p *policies, o Options) (*keys, error) {
	saved := p.readSaved(o.Installation, ".")
	foreignErr := p.followExport(o.Dir)
	if foreignErr != nil && !o.Force {
		return nil, failure.Advise(failure.Newf(failure.Failed, "%s and the trust file of --trust do not belong to the same installation: %w", filepath.Join(o.Dir, trustFile), foreignErr),
			"check that --trust or the setting trust names a policy of the installation that you mean; "+
				"export another installation into another directory, and use --force only if nobody relies on the files in this directory")
	}
	all, err := p.all()
	if err != nil {
		return nil, err
	}
	k := &keys{trust: p.trust, policies: all, policy: all[len(all)-1], history: historyOf(all), certificates: certificates{}, foreign: foreignErr != nil}
	k.fromFile = map[string]bool{}
	k.fromEvidence = map[string]bool{}
	k.boot = bootCertificatesOf(all...)
	if saved.serial > k.policy.Serial {
		o.Warn("%s holds policy %d, but policy %d is exported; if that policy is in force, pass its file with --trust", saved.file, saved.serial, k.policy.Serial)
	}
	if !all[0].Previous.IsZero() {
		o.Warn("the policies before policy %d were not found, so their keys are not exported; pass --dashboard, or put their files policy-SERIAL.json into this directory", all[0].Serial)
	}
	_, k.witnesses, err = k.trust.Pinned()
	return k, err
}

// installable returns the repositories whose certificates were all found. The setup
// commands for any other repository would install a keyring that is missing or incomplete.
func (k *keys) installable(all []enrol.Repository, warn func(string, ...any)) (complete []enrol.Repository) {
	isMissing := func(fingerprint string) bool { return k.certificates[fingerprint] == nil }
	for _, r := range all {
		if slices.ContainsFunc(r.Keys, isMissing) {
			warn("%s: the lines with which users add the repository are left out while its certificate is missing", r.Title)
			continue
		}
		complete = append(complete, r)
	}
	return complete
}

// addFiles adds the trust file, the policies, the keys and the README.
func (k *keys) addFiles(c *collection, logURL string, users enrol.Instructions) {
	c.encode(trustFile, k.trust.Encode)
	for _, v := range k.policies {
		c.encode(fmt.Sprintf("policies/%d.json", v.Serial), v.Envelope.Encode)
	}
	c.addTrustedRoot(k.policy)
	var signer string
	for _, s := range k.policy.Signers {
		name := "statement-" + s.Key.Name() + ".pub"
		c.add(name, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: s.Key.SPKI()}))
		signer = cmp.Or(signer, name)
	}
	c.encode("tlog-policy", k.tlogPolicy(logURL).Marshal)
	// addKeyrings adds all keyrings to c, and returns the name of one for the README.
	k.addReadme(c, signer, k.addKeyrings(c), users)
	k.addKeyFiles(c)
	k.addPrimaryKeys(c)
	k.addSecureBoot(c)
	k.withoutApproved().addWebKeyDirectory(c)
}

// packages returns the keyring packages whose names begin with name. It warns and returns
// nil if a current certificate is missing or the name cannot be determined, because such
// packages would break their clients.
func (k *keys) packages(name string, warn func(string, ...any)) *packages {
	switch first := k.policies[0]; {
	case slices.ContainsFunc(k.history.inUse(), func(p period) bool { return k.certificates[p.Fingerprint] == nil }):
		warn("no keyring package is written while a certificate of policy %d is missing", k.policy.Serial)
	case name == "" && !first.Previous.IsZero():
		warn("no keyring package is written, because its name comes from the first policy; pass the name with --keyring")
	default:
		return &packages{keys: k, name: cmp.Or(name, first.Log.Origin)}
	}
	return nil
}

func (k *keys) tlogPolicy(logURL string) translog.TLogPolicy {
	p := translog.TLogPolicy{
		Logs:   []translog.TLogPolicyKey{{Key: k.policy.Log.Key, URL: logURL}},
		Quorum: k.witnesses.Quorum,
	}
	for _, w := range k.witnesses.Keys {
		p.Witnesses = append(p.Witnesses, translog.TLogPolicyKey{Key: w.Key})
	}
	return p
}

// addReadme adds the README. signer and keyring are the file names for its examples; if
// they are empty, it uses placeholders.
func (k *keys) addReadme(to *collection, signer, keyring string, users enrol.Instructions) {
	approved, _ := k.history.split()
	to.render("README", "README", struct {
		Origin          string
		Serial          uint64
		Digest          attest.Digest
		Expires         attest.Time
		Witnesses       []string
		Quorum          int
		Independent     bool
		OneKey          bool
		Approved        bool
		SecureBoot      bool
		Signer, Keyring string
		Users           enrol.Instructions
	}{
		Origin: k.policy.Log.Origin, Serial: k.policy.Serial, Digest: k.policy.Digest, Expires: k.policy.Expires,
		Witnesses: k.witnesses.Names(), Quorum: k.witnesses.Quorum,
		Independent: k.witnesses.Independent(k.policy.Log.Operator),
		OneKey:      k.hasSharedKey(),
		Approved:    len(approved) > 0,
		SecureBoot:  len(k.boot) > 0,
		Signer:      cmp.Or(signer, "statement-SIGNER.pub"), Keyring: cmp.Or(keyring, "SUITE.pgp"),
		Users: users,
	})
}

// hasSharedKey reports whether a certificate of the newest policy signs both files and an
// index.
func (k *keys) hasSharedKey() bool {
	for i := range k.policy.Suites {
		for _, c := range k.policy.Suites[i].Certificates {
			if suites, indexes := k.policy.Uses(c.Fingerprint); suites > 0 && indexes > 0 {
				return true
			}
		}
	}
	return false
}

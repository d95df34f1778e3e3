package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// The apt repository of the demo, and the key that signs its index.
const (
	repositorySuite       = "demo"
	repositoryDir         = "repository"
	repositoryCertificate = "repository.pgp"
	indexName             = "main"
	indexKey              = repositorySuite + "-index"
)

// addIndex lets the suite's publisher have an index signed if a decision covers every
// package in it.
func (d *demo) addIndex(s *policy.Suite) {
	s.Indexes = []policy.Index{{Name: indexName, Format: policy.IndexApt, Rule: attest.IndexAll, Relations: true, Publishers: []string{publisherName}}}
	s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: d.certificates[indexKey].Fingerprint(), Use: policy.UseIndex, Index: indexName})
}

// publish puts the signed package into a repository, installs it with apt, and tries
// to add a package that nobody rebuilt.
func (d *demo) publish(ctx context.Context) error {
	r := d.named(debianName)
	if r == nil || r.artifact == "" {
		return nil
	}
	d.screen.section("A repository for apt")
	d.screen.live("publishing and installing the package")
	d.screen.explain("apt installs the packages that a signed index lists. The HSM signs this index because the log contains a\n" +
		"decision about every package in it.")
	if err := writePublic(d.workspace.result(repositoryCertificate), d.certificates[indexKey].Binary()); err != nil {
		return fmt.Errorf("writing the index's certificate: %w", err)
	}
	if _, err := d.reprosign(ctx, d.publishArgs(d.workspace.result(artifactsDir, r.artifact))...); err != nil {
		return err
	}
	d.screen.good(signerName, "found every package of the index in the log, and had the HSM sign the index")
	if err := d.install(ctx, r); err != nil {
		return err
	}
	uncovered, err := d.packUncovered(ctx)
	if err != nil {
		return err
	}
	d.screen.event("attacker", "adds %s, which nobody rebuilt, and requests a signature for the new index", filepath.Base(uncovered))
	said, _, err := d.try(ctx, d.publishArgs(uncovered)...)
	refused := err != nil && strings.Contains(said, filepath.Base(uncovered))
	d.expect(refused, "an index with an uncovered package was not refused, or the refusal does not name the package: %v, %s", err, said)
	if refused {
		_, why, _ := strings.Cut(said, "refused: ")
		d.summary.Refusals = append(d.summary.Refusals, refusal{Tried: "get an index signed with a package that nobody rebuilt", By: signerName, Reason: firstLine(why)})
		d.screen.good(signerName, "refuses %s", firstLine(why))
	}
	return nil
}

func (d *demo) publishArgs(file string) []string {
	return append(d.publisherArgs("publish"), d.workspace.result(repositoryDir), file, "--suite", repositorySuite, "--trust", d.policyPath())
}

// installConfig is read after the machine's own configuration. Its hooks are about the
// machine, and its own user may not read everybody's results.
const installConfig = `#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
#clear APT::Update::Pre-Invoke;
#clear DPkg::Pre-Invoke;
#clear DPkg::Post-Invoke;
#clear DPkg::Pre-Install-Pkgs;
#clear Acquire::IndexTargets;
Acquire::IndexTargets::deb::Packages { MetaKey "$(COMPONENT)/binary-$(ARCHITECTURE)/Packages"; flatMetaKey "Packages"; ShortDescription "Packages"; Description "$(RELEASE)/$(COMPONENT) $(ARCHITECTURE) Packages"; Optional "0"; };
Acquire::Languages "none";
APT::Sandbox::User "";
APT::Install-Recommends "false";
Dir "%[1]s/";
Dir::State::status "%[1]s/var/lib/dpkg/status";
Dir::Bin::dpkg "/usr/bin/dpkg";
DPkg::Options { "--root=%[1]s"; "--force-not-root"; "--force-script-chrootless"; "--log=%[1]s/var/log/dpkg.log"; };
`

// install has apt install the package into a root directory of its own, with no other
// source and no other key than the repository's.
func (d *demo) install(ctx context.Context, r *release) error {
	root, err := d.workspace.directory(publicDir, "apt")
	if err != nil {
		return err
	}
	for _, dir := range []string{
		"etc/apt/sources.list.d", "etc/apt/preferences.d", "etc/apt/apt.conf.d", "etc/apt/trusted.gpg.d", "var/lib/apt/lists/partial",
		"var/cache/apt/archives/partial", "var/lib/dpkg/info", "var/lib/dpkg/updates", "var/log/apt", "tmp",
	} {
		if err := os.MkdirAll(filepath.Join(root, dir), publicDir); err != nil {
			return err
		}
	}
	// The path of the results may have spaces, which an option in sources.list cannot hold.
	results := filepath.Join(root, "results")
	if err := os.Symlink(d.workspace.results, results); err != nil {
		return err
	}
	settings := fmt.Sprintf(installConfig, root)
	source := fmt.Sprintf("deb [signed-by=%s] file:%s %s main\n", filepath.Join(results, repositoryCertificate), filepath.Join(results, repositoryDir), repositorySuite)
	for name, text := range map[string]string{"apt.conf": settings, "etc/apt/sources.list": source, "var/lib/dpkg/status": ""} {
		if err := writePublic(filepath.Join(root, name), []byte(text)); err != nil {
			return err
		}
	}
	for _, args := range [][]string{{"--error-on=any", "update"}, {"install", "--yes", r.name}} {
		if _, err := output(ctx, root, aptProgram, append([]string{"-c", filepath.Join(root, "apt.conf"), "-qq"}, args...)...); err != nil {
			return err
		}
	}
	installed, err := output(ctx, root, "dpkg-query", "--admindir="+filepath.Join(root, "var/lib/dpkg"), "--show", "--showformat=${Package} ${Version}", r.name)
	if err != nil {
		return err
	}
	d.expect(installed == r.name+" "+r.version, "apt installed %q, expected %s %s", installed, r.name, r.version)
	d.screen.good("apt", "trusts only the certificate of the index, and installs %s into a temporary directory", installed)
	d.summary.Repository = &repositorySummary{
		Suite: repositorySuite, Directory: repositoryDir, Certificate: repositoryCertificate, Installed: installed,
	}
	return nil
}

// packUncovered builds a package without asking any rebuilder.
func (d *demo) packUncovered(ctx context.Context) (string, error) {
	dir, err := d.workspace.directory(publicDir, "uncovered")
	if err != nil {
		return "", err
	}
	control := filepath.Join(dir, "DEBIAN")
	if err := os.Mkdir(control, publicDir); err != nil {
		return "", err
	}
	text := "Package: uncovered\nVersion: 1.0\nArchitecture: all\nMaintainer: nobody <nobody@demo.reprosign.example>\nDescription: built by one party alone\n"
	if err := writePublic(filepath.Join(control, "control"), []byte(text)); err != nil {
		return "", err
	}
	file := filepath.Join(d.workspace.work, "uncovered_1.0_all.deb")
	_, err = output(ctx, d.workspace.work, "dpkg-deb", "--root-owner-group", "--build", dir, file)
	return file, err
}

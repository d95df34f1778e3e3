package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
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

// addIndex adds an apt index to s. The signer signs the index only if the log has a
// decision to sign each package in it.
func (d *demo) addIndex(s *policy.Suite) {
	s.Indexes = []policy.Index{{Name: indexName, Format: policy.IndexApt, Rule: attest.IndexAll, Relations: true, Publishers: []string{publisherName}}}
	s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: d.certificates[indexKey].Fingerprint(), Use: policy.UseIndex, Index: indexName})
}

// publish puts the signed package into a repository, installs it with apt, and tries
// to add a package that nobody rebuilt.
func (d *demo) publish(ctx context.Context) error {
	r := d.findRelease(debianName)
	// There is nothing to publish if the Debian release was skipped or not signed.
	if r == nil || r.artifact == "" {
		return nil
	}
	d.screen.section("A repository for apt")
	d.screen.live("publishing and installing the package")
	d.screen.explain("apt installs the packages that a signed index lists. The HSM signs this index because the log contains a\n" +
		"decision about every package in it.")
	if err := writePublic(d.workspace.resultPath(repositoryCertificate), d.certificates[indexKey].Binary()); err != nil {
		return fmt.Errorf("writing the index's certificate: %w", err)
	}
	if _, err := d.reprosign(ctx, d.publishArgs(d.workspace.resultPath(artifactsDir, r.artifact))...); err != nil {
		return err
	}
	d.screen.good(signerName, "found every package of the index in the log, and had the HSM sign the index")
	if err := d.install(ctx, r); err != nil {
		return err
	}

	// The attack: the signer must refuse an index with an "uncovered" package, which has
	// no decision in the log.
	if err := d.packUncovered(ctx); err != nil {
		return err
	}
	uncovered := d.uncoveredPath()
	d.screen.event("attacker", "adds %s, which nobody rebuilt, and requests a signature for the new index", filepath.Base(uncovered))
	out, _, err := d.tryReprosign(ctx, d.publishArgs(uncovered)...)
	refused := err != nil && strings.Contains(out, filepath.Base(uncovered))
	d.expect(refused, "an index with an uncovered package was not refused, or the refusal does not name the package: %v, %s", err, out)
	if refused {
		_, why, _ := strings.Cut(out, "refused: ")
		d.summary.Refusals = append(d.summary.Refusals, refusal{Tried: "get an index signed with a package that nobody rebuilt", By: signerName, Reason: firstLine(why)})
		d.screen.good(signerName, "refuses %s", firstLine(why))
	}
	return nil
}

func (d *demo) publishArgs(file string) []string {
	return append(d.publisherArgs("publish"), d.workspace.resultPath(repositoryDir), file, "--suite", repositorySuite, "--trust", d.policyPath())
}

// mirrorDir is the copy of the repository that users install from, and that the attacker changes.
func (d *demo) mirrorDir() string { return d.workspace.partyPath("mirror") }

func (d *demo) mirrorURL() string { return "file:" + d.mirrorDir() }

// install simulates a user who enables reprosign-verify for the repository, and installs
// the package of r.
func (d *demo) install(ctx context.Context, r *release) error {
	if err := os.CopyFS(d.mirrorDir(), os.DirFS(d.workspace.resultPath(repositoryDir))); err != nil {
		return fmt.Errorf("copying the repository: %w", err)
	}
	client, err := d.newAptClient("apt")
	if err != nil {
		return err
	}
	if err := d.enableCheck(ctx, client); err != nil {
		return err
	}
	out, err := client.install(ctx, r.name)
	if err != nil {
		return err
	}
	if _, verdict, checked := strings.Cut(out, verifierName+": "); checked {
		d.screen.good("apt hook", "%s", firstLine(verdict))
	}
	installed, err := client.installed(ctx)
	if err != nil {
		return err
	}
	d.expect(installed == r.name+" "+r.version, "apt installed %q, expected %s %s", installed, r.name, r.version)
	d.screen.good("apt", "installs %s into a temporary directory", installed)
	d.summary.Repository = &repositorySummary{
		Suite: repositorySuite, Directory: repositoryDir, Certificate: repositoryCertificate, Installed: installed,
	}
	return nil
}

// enableCheck runs reprosign-verify enable for c, so that apt verifies what it installs,
// and sets d.user to c. If that program is missing, it only records that the step is
// skipped.
func (d *demo) enableCheck(ctx context.Context, c *aptClient) error {
	verifier := filepath.Join(d.supervisor.bin, verifierName)
	if _, err := os.Stat(verifier); err != nil {
		d.skip("the check at install time", fmt.Errorf("%w; install the package %s", err, verifierName))
		return nil
	}
	d.screen.event("user", "runs %s enable once, so that apt also checks the votes", verifierName)
	d.user = c
	_, err := c.run(ctx, verifier, "enable", repositorySuite, "--apt", d.mirrorURL(), "--suite", repositorySuite, "--trust", d.policyPath(),
		"--operators", strconv.Itoa(threshold), "--witnessed", "--state", c.path("var/lib/"+verifierName))
	return err
}

// The package that nobody rebuilt.
const (
	uncoveredName    = "uncovered"
	uncoveredVersion = "1.0"
)

func (d *demo) uncoveredPath() string {
	return d.workspace.partyPath(uncoveredName + "_" + uncoveredVersion + "_all.deb")
}

// packUncovered builds a package directly, so that no rebuilder's vote or decision covers
// it.
func (d *demo) packUncovered(ctx context.Context) error {
	dir, err := d.workspace.makeDirectory(publicDir, uncoveredName)
	if err != nil {
		return err
	}
	control := filepath.Join(dir, "DEBIAN")
	if err := os.Mkdir(control, publicDir); err != nil {
		return err
	}
	text := "Package: " + uncoveredName + "\nVersion: " + uncoveredVersion +
		"\nArchitecture: all\nMaintainer: nobody <nobody@demo.reprosign.example>\nDescription: built by one party alone\n"
	if err := writePublic(filepath.Join(control, "control"), []byte(text)); err != nil {
		return err
	}
	_, err = commandOutput(ctx, d.workspace.work, "dpkg-deb", "--root-owner-group", "--build", dir, d.uncoveredPath())
	return err
}

package main

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/box"
	"github.com/reprosign/reprosign/internal/config"
)

// startDashboard starts the public face: it has a read-only view of the
// database, and neither a key nor the bus.
func (d *demo) startDashboard(ctx context.Context) error {
	if _, err := d.place.directory(privateDir, dashboardName); err != nil {
		return err
	}
	address, err := box.ReserveAddress(ctx)
	if err != nil {
		return err
	}
	if err := d.serve(ctx, dashboardName, "reprosign-dashboard", "metrics", section{
		"listen": address, "database": section{"dsn_file": d.dsnFile},
	}); err != nil {
		return err
	}
	d.face = "http://" + address
	d.screen.event(dashboardName, "is at %s", d.face)
	return nil
}

// conclude writes the summary, and says what a person can do by hand.
func (d *demo) conclude(context.Context) error {
	d.summary.complete = true
	data, err := d.summary.encode()
	if err != nil {
		return err
	}
	if err := writePublic(d.place.result(summaryFile), data); err != nil {
		return fmt.Errorf("writing the summary: %w", err)
	}
	d.screen.section("Summary")
	for _, r := range d.summary.Releases {
		d.screen.line(fmt.Sprintf("  %-18s %-16s %-9s %s", r.Name, r.Version, r.State, votesLine(r.Votes)))
	}
	for _, s := range d.summary.Skipped {
		d.screen.line("  skipped: " + s)
	}
	a := d.summary.Signatures
	d.screen.line(fmt.Sprintf("  %d attempts to cheat were refused", len(d.summary.Refusals)))
	d.screen.line(fmt.Sprintf("  the HSM counts %d signatures: %d are in the log, %d are on its own certificates", a.HSM, a.Log, a.Ceremony))
	if len(d.summary.Failures) == 0 {
		d.screen.line("  " + d.screen.paint(green, "everything verified"))
	}
	for _, f := range d.summary.Failures {
		d.screen.line("  " + d.screen.paint(yellow, "FAILED: "+f))
	}
	d.hints()
	return nil
}

// votesLine says who agrees with whom in one line.
func votesLine(votes map[string]string) string {
	by := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(votes)) {
		by[votes[name]] = append(by[votes[name]], name)
	}
	var parts []string
	for _, view := range slices.Sorted(maps.Keys(by)) {
		parts = append(parts, view+": "+strings.Join(by[view], " "))
	}
	return strings.Join(parts, "; ")
}

// hints prints the commands with which each check can be repeated.
func (d *demo) hints() {
	d.screen.section("Check it yourself")
	d.screen.line("  cd " + d.place.results)
	d.hint("gpg, with only the published certificates",
		"export GNUPGHOME=$(mktemp -d); gpg --import "+certificateFile)
	for _, r := range d.summary.Releases {
		for _, a := range r.Artifacts {
			d.hint("", "gpg --verify "+a.Signature+" "+a.File)
		}
	}
	verify := d.programPath() + " verify %s %s --trust " + filepath.Join(trustDir, policyFile)
	d.hint("verify all evidence offline, starting from the pinned policy")
	for _, r := range d.summary.Releases {
		for _, a := range r.Artifacts {
			d.hint("", fmt.Sprintf(verify, a.File, r.Evidence))
		}
	}
	d.hint("the gate before an upload: every file in the directory has its signature and evidence",
		d.programPath()+" verify --dir "+distDir+" --trust "+filepath.Join(trustDir, policyFile))
	for _, r := range d.releases {
		if r.claim != "" && r.evidence != "" {
			d.hint("the signed package is the one that Debian published",
				"apt-cache show "+r.name+"="+r.version+" | grep SHA256; sha256sum "+artifactsDir+"/*.deb")
		}
	}
	if d.summary.Repository != nil {
		d.hint("for a file in /etc/apt/sources.list.d: with this line, apt installs the package from the index that the HSM signed",
			"echo 'deb [signed-by="+d.place.result(repositoryCertificate)+"] file:"+d.place.result(repositoryDir)+" "+repositorySuite+" main'")
	}
	program := d.named(goProgram)
	changed := filepath.Join("changed", program.artifact)
	d.hint("add one byte, and both refuse the file",
		fmt.Sprintf("mkdir -p changed && (cat %s; echo) >%s", filepath.Join(artifactsDir, program.artifact), changed),
		fmt.Sprintf("gpg --verify %s %s", filepath.Join(signaturesDir, program.artifact+".sig"), changed),
		fmt.Sprintf(verify, changed, filepath.Join(evidenceDir, filepath.Base(program.evidence))))
	d.hint("the results of all rebuilders",
		d.programPath()+" evidence show "+filepath.Join(evidenceDir, filepath.Base(program.evidence))+" --trust "+filepath.Join(trustDir, policyFile))
	d.hint("what each party did, and why it refused", "grep -h refused "+logsDir+"/*.log; less "+summaryFile)
}

// hint prints commands under a comment.
func (d *demo) hint(comment string, commands ...string) {
	if comment != "" {
		d.screen.line("  " + d.screen.paint(faint, "# "+comment))
	}
	for _, c := range commands {
		d.screen.line("  " + c)
	}
}

func (d *demo) programPath() string { return filepath.Join(d.supervisor.bin, cliName) }

// stayOpen keeps the dashboard up until somebody interrupts the demo.
func (d *demo) stayOpen(ctx context.Context) error {
	d.screen.section("Still running: open " + d.face)
	d.hint("the state of a release", d.programPath()+" status "+d.named(goProgram).id.String()+" --config "+d.place.party(publisherName, configFile))
	d.hint("the signed checkpoint of the log", "curl "+d.face+"/checkpoint")
	if err := d.writeCurlConfig(); err != nil {
		return err
	}
	for _, id := range d.hsmKeys() {
		d.hint("", "curl -K "+d.place.party(signerName, curlFile)+" "+d.hsm.url+"/api/v1/keys/"+id)
	}
	d.screen.line("  Ctrl-C stops all processes and deletes keys and database; the results stay in " + d.place.results)
	<-ctx.Done()
	return nil
}

const curlFile = "curl.conf"

// writeCurlConfig lets curl ask the device for its counters, without the
// passphrase in anybody's process list.
func (d *demo) writeCurlConfig() error {
	passphrase, err := config.ReadSecretFile(d.place.party(signerName, passphraseFile))
	if err != nil {
		return err
	}
	// The device's certificate names no host; the demo itself pins it.
	return config.WriteSecretFile(d.place.party(signerName, curlFile), fmt.Appendf(nil, "silent\ninsecure\nwrite-out = \"\\n\"\nuser = \"%s:%s\"\n", d.hsm.user, passphrase))
}

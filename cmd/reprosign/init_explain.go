package main

import (
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
)

// explainInstallation prints the result of init, the next commands to run, and the
// installation's weaknesses. o.Missing has the files that this run created. adminFile is
// the file that the user passed with --database.
func (a *app) explainInstallation(in setup.Installation, o setup.Outcome, adminFile string) error {
	if len(o.Missing) == 0 {
		a.Printf("Nothing to do: everything is installed in %s.", in.Public(""))
	} else {
		a.Printf("Installed %s in %s, with the suite %s.", in.Name, in.Public(""), in.Suite)
	}
	// command is what the user types to run reprosign with this installation's settings.
	command := "reprosign"
	if !in.System() {
		command += " --config " + shellPath(in.PublisherSettings())
	}
	switch {
	// The installation releases from Git tags.
	case in.HasSigner() && in.Git:
		a.explainBusServers(in)
		a.explainFirstTag(in, command)
		a.Printf("")
		a.warnOfOneKey(in)
		a.warnOfOneMachine(in, command)
	case in.HasSigner():
		a.explainBusServers(in)
		a.explainFirstRelease(in, command)
		if err := a.explainRepository(in, command); err != nil {
			return err
		}
		a.Printf("")
		a.warnOfOneMachine(in, command)
	// init ran with --hsm none, so signer and rebuilder have yet to join. A machine with a
	// rebuilder but no signer gets no advice: its signer has moved to another machine.
	case !in.HasRebuilder():
		a.explainJoining(in, command)
	}
	if adminFile != "" && adminFile != "/dev/stdin" {
		a.Warnf("the database's admin can change any record: move %s to a separate machine; only upgrades and restores need it", shellPath(adminFile))
	}
	return nil
}

// explainFirstRelease prints the commands that sign the sample package.
func (a *app) explainFirstRelease(in setup.Installation, command string) {
	a.Printf("")
	if in.System() {
		a.Printf("Next, sign the sample package, and see it at %s:", in.PagesURL())
	} else {
		a.Printf("Next, start the processes:")
		a.Printf("  reprosign run %s", shellPath(in.Dir))
		a.Printf("In a second terminal, sign the sample package, and see it at %s:", in.PagesURL())
	}
	// With confirmed builds, only files that the publisher has built too are signed. So the
	// user builds the sample first, and claims the result.
	claim := ""
	if in.ConfirmedBuilds {
		tools := "--suite " + in.Suite
		if len(in.Archives) == 0 {
			tools = "--no-environment"
		}
		a.Printf("  %s build %s %s --out built", command, shellPath(in.SampleFile()), tools)
		claim = " --claim built"
	}
	a.Printf("  %s submit %s --suite %s%s --wait --out dist", command, shellPath(in.SampleFile()), in.Suite, claim)
}

// explainFirstTag prints the steps that lead to the release of a signed tag by CI.
func (a *app) explainFirstTag(in setup.Installation, command string) {
	a.Printf("")
	if in.System() {
		a.Printf("Next, create the secret PUBLISHER_SECRET for your CI, and export the public keys:")
	} else {
		a.Printf("Next, start the processes:")
		a.Printf("  reprosign run %s", shellPath(in.Dir))
		a.Printf("In a second terminal, create the secret PUBLISHER_SECRET for your CI, and export the public keys:")
	}
	a.Printf("  (umask 077 && %s ci-secret >secret.txt)", command)
	if in.Repository == "" {
		a.Printf("  %s trust export --dir trust", command)
	} else {
		a.Printf("  %s trust export --dir trust --url URL", command)
		a.Printf("URL is the address of your repository. Upload the content of trust/web there; for a bucket or a Git branch, add --remote.")
	}
	a.Printf("")
	a.Printf("In your project's checkout:")
	if in.HasIndex(policy.IndexApt) || in.HasIndex(policy.IndexRPM) {
		a.Printf("  cp -r trust/keyring .")
	}
	a.Printf("  reprosign build --init")
	a.Printf("Commit the new files with the release workflow (docs/start/quick-start.md), and push a signed tag.")
	a.Printf("CI must reach this server at %s. The release then appears at %s.", in.BusURL(), in.PagesURL())
	if in.Dashboard != setup.DashboardPublic && !in.Local() {
		a.Printf("Only this machine reaches that dashboard. An open-source project can open it with %s address --public-dashboard.", command)
	}
	a.warnOfLocalBus(in, command)
}

func (a *app) warnOfLocalBus(in setup.Installation, command string) {
	if in.OwnBus() && in.Local() {
		a.Warnf("other machines cannot reach the bus at %s; %s address HOST changes that", in.Address, command)
	}
}

func (a *app) warnOfSoftHSM(in setup.Installation) {
	if in.HSM == setup.SoftwareHSM {
		a.Warnf("the signing key is in a file, %s: whoever reads it can sign anything. An HSM or a key service keeps a key from being copied", shellPath(in.HSMState()))
	}
}

// adminKeyPage is the page that explains how to move the admin key off the machine on which
// init created it.
const adminKeyPage = "docs/operate/keys-and-policy.md#move-the-admin-key-off-the-server"

// warnOfOneMachine warns that whoever controls this machine can sign anything, and gives
// the reasons. If the pinned policy is no longer the first, the reasons may be out of date,
// so it only refers to reprosign doctor.
func (a *app) warnOfOneMachine(in setup.Installation, command string) {
	if !in.IsAsCreated() {
		a.Hintf("`%s doctor` lists what is still weak", command)
		return
	}
	weak := []string{"you are the only operator and admin", "the log has no witnesses"}
	if in.HSM == setup.SoftwareHSM {
		weak = append(weak, "the signing key is in a file")
	}
	a.Warnf("whoever controls this machine can sign anything, and results say insecure: %s", strings.Join(weak, "; "))
	if !in.Debian && len(in.Archives) == 0 && in.Go == "" {
		a.Warnf("this machine has neither the tools for Debian packages nor Go; install build-essential or Go to build packages")
	}
	a.Hintf("docs/start/adopt.md adds protections step by step; `%s doctor` lists what is still weak", command)
	a.Hintf("before real releases, move your admin key %s off this machine: %s", shellPath(in.AdminKey()), adminKeyPage)
}

// explainBusServers prints how to set up the bus servers, if the installation uses separate
// servers.
func (a *app) explainBusServers(in setup.Installation) {
	if in.OwnBus() {
		return
	}
	a.Printf("")
	a.Printf("The processes wait for the bus. Take %s to each of its servers, and run there:", shellPath(in.InvitationFor("bus")))
	a.Printf("  reprosign join bus.json --role bus --name HOST --tls-cert FILE --tls-key FILE")
}

// explainJoining prints how to add the first signer and rebuilder to the installation.
func (a *app) explainJoining(in setup.Installation, command string) {
	a.warnOfLocalBus(in, command)
	if !in.System() {
		a.Printf("")
		a.Printf("Next, start the processes:")
		a.Printf("  reprosign run %s", shellPath(in.Dir))
	}
	a.explainBusServers(in)
	a.Printf("")
	a.Printf("Nothing is signed until a signer and a rebuilder have joined.")
	a.Printf("Take %s to the signer's machine, and run there:", shellPath(in.InvitationFor("signer")))
	a.Printf("  reprosign join signer.json --role signer --name NAME --user-id 'NAME <ADDRESS>' --hsm URL")
	a.Printf("Send %s to the operators of rebuilders, who run:", shellPath(in.InvitationFile()))
	a.Printf("  reprosign join invitation.json --name NAME")
	if !in.OwnBus() && !in.OwnDatabase() {
		a.Printf("To invite a second coordinator, with the public SSH host key of its machine:")
		a.Printf("  %s invite coordinator --to FILE >coordinator.age", command)
	}
	a.Printf("Then add their requests here:")
	a.Printf("  %s policy edit --add signer-request.txt --add request.txt --key %s", command, shellPath(in.AdminKey()))
	a.Hintf("then move your admin key off this machine: %s", adminKeyPage)
	a.Hintf("docs/operate/several-machines.md also shows witnesses, publishers and monitors")
}

// explainRepository prints how to publish packages, and the configuration that clients
// need. It prints nothing if the installation has no repository.
func (a *app) explainRepository(in setup.Installation, command string) error {
	if in.Repository == "" {
		return nil
	}
	repositories, err := in.FirstRepositories()
	if err != nil {
		return err
	}
	a.Printf("")
	a.Printf("Publish signed packages (to keep your repository's own tool, see docs/guides/move-a-repository.md):")
	a.Printf("  %s publish DIRECTORY PACKAGE…", command)
	for _, r := range repositories {
		a.explainClients(r)
	}
	a.warnOfOneKey(in)
	return nil
}

func (a *app) warnOfOneKey(in setup.Installation) {
	if in.OneKey() {
		a.Warnf("one key signs both packages and index, so clients cannot tell from the key what a signature is for; every verdict says so")
	}
}

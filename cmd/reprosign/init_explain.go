package main

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// explainInstallation prints the result, what is weak, and what to type next. adminFile is the file
// that the user passed with --database.
func (a *app) explainInstallation(in setup.Installation, o setup.Outcome, adminFile string) error {
	if len(o.Missing) == 0 {
		a.Printf("Nothing to do: everything is installed in %s.", in.Public(""))
	} else {
		a.Printf("Installed %s in %s, with the suite %s.", in.Name, in.Public(""), in.Suite)
	}
	if adminFile != "" && adminFile != "/dev/stdin" {
		a.Warnf("the database's admin can change any record: move %s to a separate machine; only upgrades and restores need it", shellPath(adminFile))
	}
	command := "reprosign"
	if !in.System() {
		command += " --config " + shellPath(in.PublisherSettings())
	}
	if !in.HasSigner() {
		if !in.HasRebuilder() { // otherwise its signer has moved
			a.explainJoining(in, command)
		}
		return nil
	}
	a.warnOfOneMachine(in)
	if in.Repository != "" {
		a.Printf("")
		if err := a.explainRepository(in, command); err != nil {
			return err
		}
	}
	a.explainBusServers(in)
	a.Printf("")
	if in.System() {
		a.Printf("Next, sign the sample package, and see it at %s:", in.PagesURL())
	} else {
		a.Printf("Next, start the processes:")
		a.Printf("  reprosign run %s", shellPath(in.Dir))
		a.Printf("In a second terminal, sign the sample package, and see it at %s:", in.PagesURL())
	}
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
	return nil
}

func (a *app) warnOfSoftHSM(in setup.Installation) {
	if in.HSM == setup.SoftwareHSM {
		a.Warnf("the signing key is in a file, %s: whoever reads it can sign anything. For real packages use a NetHSM", shellPath(in.HSMState()))
	}
}

func (a *app) warnOfOneMachine(in setup.Installation) {
	a.warnOfSoftHSM(in)
	if in.ConfirmedBuilds {
		a.Warnf("you are the only operator, so whoever controls this machine can sign anything, and every result says insecure; see docs/start/adopt.md")
	} else {
		a.Warnf("you are the only operator, so nobody checks your builds, and every result says insecure; see docs/start/adopt.md")
	}
	if in.ConfirmedBuilds && in.Repository != "" && in.Index().Rule == attest.IndexReport {
		a.Warnf("under the rule report, the index can list packages that nobody confirmed; to prevent this, run reprosign index rule new")
	}
	a.Warnf("your admin key is on the same machine as the signer: move %s to a separate machine", shellPath(in.AdminKey()))
	a.Warnf("the log has no witnesses, so nobody would notice if it were rewritten")
	if !in.Debian && len(in.Archives) == 0 && in.Go == "" {
		a.Warnf("this machine has neither the tools for Debian packages nor Go; install build-essential or Go to build packages")
	}
}

// explainBusServers says how separate servers of the bus are set up.
func (a *app) explainBusServers(in setup.Installation) {
	if in.OwnBus() {
		return
	}
	a.Printf("")
	a.Printf("The processes wait for the bus. Take %s to each of its servers, and run there:", shellPath(in.InvitationFor("bus")))
	a.Printf("  reprosign join bus.json --role bus --name HOST --tls-cert FILE --tls-key FILE")
}

// explainJoining says how an installation gets its first signer and rebuilder.
func (a *app) explainJoining(in setup.Installation, command string) {
	if in.OwnBus() && in.Local() {
		a.Warnf("other machines cannot reach the bus at %s; %s address HOST changes that", in.Address, command)
	}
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
	a.Printf("Then add their requests here, and move your admin key to a separate machine:")
	a.Printf("  %s policy edit --add signer-request.txt --add request.txt --key %s", command, shellPath(in.AdminKey()))
	a.Hintf("docs/operate/several-machines.md also shows witnesses, publishers and monitors")
}

// explainRepository says how the index is signed, and what its clients need.
func (a *app) explainRepository(in setup.Installation, command string) error {
	r, err := in.FirstRepository()
	if err != nil {
		return err
	}
	a.Printf("To publish signed packages in a new repository:")
	a.Printf("  %s publish DIRECTORY PACKAGE…", command)
	a.Printf("To have the index of an existing repository signed (docs/guides/move-a-repository.md):")
	if !in.System() {
		a.Printf("  export REPROSIGN_CONFIG=%s", words.Shell(in.PublisherSettings()))
	}
	for _, line := range r.HookUsage {
		a.Printf("  %s", line)
	}
	if !osfile.NameExists("/usr/lib/reprosign") {
		a.Printf("  The hooks are not installed yet. Install the package, or run as root in reprosign's source:")
		a.Printf("    install -D -t /usr/lib/reprosign deploy/hooks/*")
	}
	a.explainClients(r)
	if in.OneKey() {
		a.Warnf("one key signs both packages and index, so clients cannot tell from the key what a signature is for; every verdict says so")
	}
	return nil
}

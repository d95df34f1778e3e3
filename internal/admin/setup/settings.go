package setup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// busTimeout is how long commands wait for the bus, which in a small installation restarts
// when the parties change.
const busTimeout = config.Duration(30 * time.Second)

// shortRPMSignaturesAlways is the value of short_rpm_signatures_from for a new
// installation: 2000-01-01T00:00:00Z. The setting is the time from which the signer's
// decisions get the short form of rpm signatures. This fixed time precedes every decision,
// even if the clock is corrected later.
const shortRPMSignaturesAlways config.Time = 946684800

// part is a program of the installation, together with the settings file that reprosign
// init or reprosign join writes for it.
type part struct {
	name     string // the process's name in the output of reprosign run
	program  string
	file     string // path of its settings file
	example  string // name of the annotated example of these settings
	health   string // address of its health checks
	settings any    // a struct of package settings
}

// encode returns the content of the settings file.
func (p part) encode(context.Context) ([]byte, error) {
	var keep []string // written even if empty, for the operator to fill in
	if p.name != coordinatorName {
		keep = []string{"nats.ca", "golang.go"}
	}
	text, err := settings.Encode(p.settings, keep...)
	return fmt.Appendf(nil, "# Settings of %s, written by reprosign. You may edit them.\n"+
		"# The example %s explains these and all others.\n\n%s", p.program, p.example, text), err
}

// parts returns the installation's processes that have a settings file.
func (in Installation) parts() []part {
	s := in.SignerSettings()
	r := in.RebuilderSettings(in.Operator(), in.localBusURL(), in.busCertificate(), in.Tools)
	r.Sources.FileRoots = []string{in.sampleDir()}
	all := []part{
		in.coordinator(), in.part(signerName, s.Listen, s), in.dashboard(), in.rebuilder(r, in.internalAddr(in.Ports.Rebuilder)),
	}
	return slices.DeleteFunc(all, func(p part) bool { return in.lacks(p.name) })
}

// part returns the part for the program reprosign-NAME.
func (p Place) part(name, health string, settings any) part {
	return part{name: name, program: "reprosign-" + name, file: p.Public(name + ".toml"), example: name + ".toml", health: health, settings: settings}
}

func (in Installation) coordinator() part {
	s := in.CoordinatorSettings()
	return in.part(coordinatorName, s.Listen, s)
}

// CoordinatorSettings returns what init writes to coordinator.toml.
func (in Installation) CoordinatorSettings() settings.Coordinator {
	s := settings.Coordinator{
		Name: coordinatorName, Policy: in.PolicyFile(), State: in.state(coordinatorName), Listen: in.internalAddr(in.Ports.Coordinator),
		OpeningKey: in.secretSetting(coordinatorName, "opening.pem", "opening"),
		LogKey:     in.secretSetting(coordinatorName, "log.pem", "log"),
		PublicURL:  in.publicURL(),
	}
	s.NATS.Bus = settings.Bus{Seed: in.secretSetting(coordinatorName, seedFile, "nats"), CA: in.busCertificate()}
	if !in.OwnDatabase() {
		s.Database.DSN = in.dsn(in.Database, coordinatorName)
	}
	if !in.OwnBus() {
		s.NATS.URL = in.Bus
		s.NATS.Replicas = in.busReplicas()
		return s
	}
	s.NATS.Listen = in.listenAt(in.Ports.Bus)
	if !in.Local() {
		s.NATS.Certificate = in.secretSetting(coordinatorName, "bus.pem", "bus")
	}
	return s
}

// SignerSettings returns what init writes to signer.toml.
func (in Installation) SignerSettings() settings.Signer {
	s := settings.Signer{
		Name: signerName, Policy: in.PolicyFile(), State: in.state(signerName), Listen: in.internalAddr(in.Ports.Signer),
		Key:  in.secretSetting(signerName, statementFile, "statement"),
		NATS: settings.Bus{URL: in.localBusURL(), Seed: in.secretSetting(signerName, seedFile, "nats"), CA: in.busCertificate()},

		ShortRPMSignaturesFrom: shortRPMSignaturesAlways,
	}
	in.setDevice(&s)
	return s
}

// setDevice sets the device and its initial keys in the signer's settings s.
func (in Installation) setDevice(s *settings.Signer) {
	in.setTable(s)
	s.Certificates = nil
	for _, k := range in.Keys() {
		s.Certificates = append(s.Certificates, settings.Certificate{File: in.certificateOf(k.ID), Key: in.keyID(k)})
	}
}

// setTable fills in the section of s that configures the signing device, such as [nethsm]
// in signer.toml.
func (in Installation) setTable(s *settings.Signer) {
	if !in.HasSigner() {
		return
	}
	secret := in.secretSetting(signerName, "passphrase", "passphrase")
	if in.Kind() == NetHSM {
		s.NetHSM = in.netHSM(secret)
		return
	}
	device := in.Kind().Device()
	device.SetLocation(s, in.location())
	device.SetSecret(s, secret)
}

func (in Installation) netHSM(passphrase string) settings.NetHSM {
	return settings.NetHSM{URL: in.HSMURL(), Trust: in.HSMTrust, User: in.HSMUser(), Passphrase: passphrase}
}

// Signer returns the settings that the installation's signer will have for its NetHSM,
// without the keys.
func (in Installation) Signer() *Signer {
	return &Signer{Signer: settings.Signer{State: in.state(signerName), NetHSM: in.netHSM(in.HSMOperator())}, file: in.Public(SignerFile)}
}

func (in Installation) dashboard() part {
	s := in.DashboardSettings()
	return in.part(dashboardName, s.Metrics, s)
}

// DashboardSettings returns what init writes to dashboard.toml.
func (in Installation) DashboardSettings() settings.Dashboard {
	s := settings.Dashboard{Listen: in.dashboardListener(), Metrics: in.internalAddr(in.Ports.Pages), Owner: in.owner()}
	switch {
	case !in.OwnDatabase():
		s.Database.DSN = in.dsn(in.Database, dashboardName)
	case in.System():
		s.Database.DSN = readerDSN
	default:
		s.Database.DSNFile = in.dashboardDSN()
	}
	return s
}

// owner returns the owner that the dashboard names. It uses the name and the mail address
// in the signing key's user id, which users see anyway, and falls back to the operator's
// name. A web address would be a guess: the domain of a mail address may belong to somebody
// else.
func (a Answers) owner() settings.Owner {
	name, address, _ := strings.Cut(a.UserID, "<")
	address, _, _ = strings.Cut(address, ">")
	name = cmp.Or(strings.TrimSpace(name), a.Operator())
	for _, owner := range []settings.Owner{{Name: name, URL: "mailto:" + address}, {Name: name}} {
		if owner.Check() == nil {
			return owner
		}
	}
	return settings.Owner{Name: a.Operator()}
}

// publisher returns the settings of the command reprosign, for the user who submits
// packages.
func (in Installation) publisher() part {
	s := settings.CLI{Name: publisherName, Key: in.Private(publisherName, "publisher.pem")}
	if !in.HasSigner() { // without a local signer, the certificates come from the dashboard
		s.Dashboard = in.PagesURL()
	}
	return in.cli(s, publisherName, in.localBusURL(), in.busCertificate())
}

// cli returns the part for the command reprosign, after completing s with
// [Place.completeCLI].
func (p Place) cli(s settings.CLI, party, busURL, ca string) part {
	return p.cliPart(p.completeCLI(s, party, busURL, ca), party)
}

// completeCLI fills in the trust file and the bus connection in s, the settings of the
// command reprosign. The command logs in to the bus with the NATS key of party.
func (p Place) completeCLI(s settings.CLI, party, busURL, ca string) settings.CLI {
	s.Trust = p.Public(policyFile)
	s.NATS.URL = busURL
	s.NATS.Seed = p.Private(party, seedFile)
	s.NATS.CA = ca
	s.NATS.Patience = busTimeout
	return s
}

func (p Place) cliPart(s settings.CLI, party string) part {
	return part{name: party, program: "reprosign", file: p.Public(commandSettings), example: "cli.toml", settings: s}
}

package setup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// planSigner plans either the first signer of an installation, which prepares the signing
// device, or an additional signer. The latter joins with an encrypted invitation from
// another signer, which gives access to that device.
func planSigner(ctx context.Context, g joiner) (rolePlan, error) {
	s, err := g.signerSettings(ctx)
	switch {
	case err != nil:
		return rolePlan{}, err
	case g.invitation.Signer != nil:
		return g.planFurtherSigner(ctx, s)
	// The signer is already installed, and is not the first one. It keeps its device, and
	// this invitation can only point it to a new bus.
	case osfile.NameExists(s.file) && !osfile.NameExists(g.Public(signerAnswersFile)):
		return g.baseSignerPlan(s, s.simulatesHSM(), s.backsUpHSM()), g.options.Signer.checkUnused()
	}
	return g.planFirstSigner(ctx, s)
}

// signerSettings returns the settings of the signer that is installed here, or new settings
// without a device. It fails if the options name another signer or listen address.
func (g joiner) signerSettings(ctx context.Context) (*Signer, error) {
	o := g.options
	s, err := ReadSigner(g.Public(SignerFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return g.newSignerSettings(ctx)
	case err != nil:
		return nil, err
	case s.Name != o.Name:
		return nil, failure.Advise(failure.Usagef("%s has the signer %s already", g.Public(""), s.Name), "join on another machine, or choose another directory with --dir")
	case cmp.Or(o.Listen, s.Listen) != s.Listen:
		return nil, failure.Advise(failure.Usagef("this signer listens at %s", s.Listen), "omit --listen, or change listen in %s", s.file)
	}
	return s, nil
}

func (g joiner) newSignerSettings(ctx context.Context) (s *Signer, err error) {
	s = &Signer{file: g.Public(SignerFile), Signer: settings.Signer{
		Name: g.options.Name, Policy: g.Public(policyFile), State: g.state(signerName), Listen: g.options.Listen,
		Key:  g.secretSetting(signerName, statementFile, "statement"),
		NATS: settings.Bus{URL: g.invitation.Bus, Seed: g.secretSetting(signerName, seedFile, "nats"), CA: g.caFile()},
	}}
	if s.Listen == "" {
		s.Listen, err = freeLoopback(ctx, DefaultPorts.Signer)
		return s, err
	}
	if listen, err := netip.ParseAddrPort(s.Listen); err != nil || listen.Port() == 0 {
		return nil, failure.Usagef("--listen is %q, expected an IP address and a port, such as 192.0.2.2:%d", s.Listen, DefaultPorts.Signer)
	}
	if err := tryListen(ctx, s.Listen); err != nil {
		return nil, failure.Usagef("--listen: %w", err)
	}
	return s, nil
}

// freeLoopback returns a loopback address with defaultPort or, if that is taken, another
// free port.
func freeLoopback(ctx context.Context, defaultPort int) (string, error) {
	port, err := freePort(ctx, loopback, defaultPort)
	return net.JoinHostPort(loopback, strconv.Itoa(port)), err
}

// baseSignerPlan returns the plan that all signers share, without the settings file and the
// files of the device. simulatesHSM is true if the machine also runs the software HSM, and
// backsUpHSM if it makes the backups of a NetHSM.
func (g joiner) baseSignerPlan(s *Signer, simulatesHSM, backsUpHSM bool) rolePlan {
	plan := rolePlan{settings: s.file, request: g.signerRequest}
	plan.Directories = append(g.signerDirectories(simulatesHSM), Directory{s.State, privateDir})
	plan.Files = g.signerKeys()
	if simulatesHSM {
		address := strings.TrimPrefix(s.NetHSM.URL, "http://")
		args := g.softHSMArgsAt(address)
		plan.Services = []Service{{hsmName, softHSMUnit, []string{address}}}
		plan.processes = []Process{{Name: hsmName, Program: softHSMProgram, Args: args}}
		if g.System() {
			plan.Files = append(plan.Files, softHSMUnitFile(args))
		}
	}
	plan.Services = append(plan.Services, Service{signerName, signerUnit, []string{s.Listen}})
	plan.processes = append(plan.processes, g.part(signerName, s.Listen, nil).process())
	if backsUpHSM && !simulatesHSM && g.System() {
		plan.Services = append(plan.Services, Service{Name: "hsm-backup", Unit: hsmBackupTimer})
	}
	return plan
}

func (g joiner) signerRequest() (policydiff.JoinRequest, error) {
	keys := publicKeyReader{place: g.Place}
	r := policydiff.JoinRequest{Key: keys.key(signerName, statementFile, g.options.Name), NATS: keys.seed(signerName)}
	return r, keys.err
}

// encode returns the content of the signer's settings file.
func (s *Signer) encode(ctx context.Context) ([]byte, error) {
	return s.Place().part(signerName, s.Listen, s.Signer).encode(ctx)
}

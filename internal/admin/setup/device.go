package setup

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// Kind is a kind of signing device. [settings.Devices] describes each kind.
type Kind = settings.DeviceKind

// The kinds that need special handling during setup.
const (
	NetHSM   = settings.NetHSMKind
	GPGAgent = settings.GPGAgentKind

	noDevice Kind = "" // of an installation without a signer
)

// NoHSM is the value of [Answers].HSM for an installation whose signers and rebuilders join from
// other machines.
const NoHSM = "none"

// HasSigner reports whether the machine on which reprosign init ran has a signer.
func (a Answers) HasSigner() bool { return a.HSM != NoHSM }

// HasRebuilder reports whether the machine on which reprosign init ran has a rebuilder.
// init installs a rebuilder only together with a signer, because an operator who gives the
// signer its own machine does not want builds next to the log's key either. a.Rebuilder is
// set if the signer has moved away since.
func (a Answers) HasRebuilder() bool { return a.HasSigner() || a.Rebuilder }

// lacks reports whether init leaves out a process.
func (a Answers) lacks(process string) bool {
	return process == signerName && !a.HasSigner() || process == rebuilderName && !a.HasRebuilder()
}

// DeviceChoices returns the values of --hsm that name a device, as text for prompts and
// errors.
func DeviceChoices() string {
	var choices []string
	for _, d := range settings.Devices() {
		if d.Usage != "" {
			choices = append(choices, d.Usage)
		}
	}
	return strings.Join(choices, ", ") + ", or " + SoftwareHSM + " for a simulated HSM that protects nothing"
}

// Device is the driver that an [Installer] uses for a kind of device other than the NetHSM.
// Such a device has no users to create: its owner has prepared it, and it has at most a
// PIN.
type Device interface {
	// Locate validates the location that the user gave, and returns its complete form. It
	// changes nothing.
	Locate(ctx context.Context, location string) (string, error)
	// PIN returns the PIN for a new installation. It is empty if the device needs none.
	PIN(ctx context.Context, location string) ([]byte, error)
	// KeyID returns the id in the device of the key with this name and public key.
	KeyID(name string, public crypto.PublicKey) string
	// Open opens the device. The methods of the result take key names as their ids.
	Open(context.Context, Attachment) (HSM, error)
}

// Attachment holds the parameters for opening a [Device].
type Attachment struct {
	Location string
	PIN      func() ([]byte, error) // returns an empty PIN if the device has none
	// Stored is true if PIN returns the signer's stored PIN, whose rejection must be
	// recorded in State, the signer's state directory. It is false during the setup of a
	// new signer.
	Stored bool
	State  signingkey.State
	Place  Place
}

// Kind returns the kind of the installation's device.
func (a Answers) Kind() Kind {
	if !a.HasSigner() {
		return noDevice
	}
	d, found := settings.DeviceOfFlag(a.HSM)
	if !found {
		return NetHSM
	}
	return d.Kind
}

// location returns the part of a.HSM that says where the device is, such as the path of a
// socket, for a device other than the NetHSM. It is empty if a.HSM names only the kind.
func (a Answers) location() string {
	d := a.Kind().Device()
	if a.HSM == d.Scheme {
		return ""
	}
	return strings.TrimPrefix(a.HSM, d.Prefix)
}

// device returns the driver of a kind other than the NetHSM.
func (i Installer) device(kind Kind) (Device, error) {
	d, ok := i.Devices[kind]
	if !ok {
		return nil, fmt.Errorf("this program has no driver for devices of the kind %s", kind)
	}
	return d, nil
}

// identifyDevice completes a.HSM or a.HSMTrust, so that the signer can find and
// authenticate the device.
func (i Installer) identifyDevice(ctx context.Context, place Place, a *Answers) (err error) {
	switch {
	case !a.HasSigner():
	case a.HSM == SoftwareHSM:
		a.HSMTrust = "insecure-plain-http" // within this machine
	case a.Kind() == NetHSM:
		a.HSMTrust, err = i.Driver.Trust(ctx, a.HSM, a.HSMTrust)
	default:
		a.HSM, err = i.locate(ctx, place, *a)
	}
	return err
}

// locate returns the complete form of a.HSM for a device other than the NetHSM. Under
// systemd, it also checks that the signer's service can reach the location.
func (i Installer) locate(ctx context.Context, place Place, a Answers) (string, error) {
	d, err := i.device(a.Kind())
	if err != nil {
		return "", err
	}
	location := a.location()
	if a.Kind() == GPGAgent && place.System() {
		if location, err = agentOfService(location); err != nil {
			return "", err
		}
	}
	location, err = d.Locate(ctx, location)
	if err == nil && place.System() {
		err = checkServiceReaches(location)
	}
	return a.Kind().Device().Prefix + location, err
}

// hiddenFromService reports whether path is below a home or temporary directory, which the
// signer's systemd unit hides from the service.
func hiddenFromService(path string) bool {
	hidden := []string{"/root/", "/home/", "/run/user/", "/tmp/", "/var/tmp/"}
	return slices.ContainsFunc(hidden, func(dir string) bool { return strings.HasPrefix(filepath.Clean(path), dir) })
}

// checkServiceReaches rejects a location that names a file which the signer's systemd unit
// hides from the service.
func checkServiceReaches(location string) error {
	for word := range strings.FieldsSeq(location) {
		if hiddenFromService(word) {
			return failure.Advise(failure.Usagef("the signer's service could not read %s", word),
				"move the file below /etc or /usr/local, or install for your own user with --dir")
		}
	}
	return nil
}

// serviceAgent is the socket of reprosign-gpg-agent.service.
const serviceAgent = "/var/lib/reprosign-gpg-agent/S.gpg-agent"

// agentOfService returns the gpg-agent socket for a signer that systemd runs: givenSocket,
// or [serviceAgent] if that is empty. It rejects the usual sockets of a user's own agent,
// because the signer runs as another user, and its unit hides these paths.
func agentOfService(givenSocket string) (string, error) {
	socket, err := filepath.Abs(cmp.Or(givenSocket, serviceAgent))
	if hiddenFromService(socket) {
		return "", failure.Advise(failure.Usagef("the signer's service could not reach the gpg-agent at %s", socket),
			"use reprosign-gpg-agent.service as docs/operate/other-devices.md describes, or install for your own user with --dir")
	}
	return socket, err
}

// chooseAccess sets how the installation's device is opened: whether its passphrases are
// sealed (encrypted with a key that is split among several holders), and which driver and
// PIN it uses. hasHolders is true if the user has named such holders, and hasPINFile if the
// user has named a file with a PIN.
func (i Installer) chooseAccess(ctx context.Context, in *Installation, hasHolders, hasPINFile bool) error {
	if err := in.chooseSealing(hasHolders); err != nil {
		return err
	}
	if err := i.attachDriver(ctx, in); err != nil || !hasPINFile {
		return err
	}
	return in.checkGivenPIN()
}

// attachDriver sets in.device and in.pin, unless the device is a NetHSM or there is no
// signer.
func (i Installer) attachDriver(ctx context.Context, in *Installation) (err error) {
	if in.Kind() == NetHSM || !in.HasSigner() {
		return nil
	}
	if in.device, err = i.device(in.Kind()); err != nil {
		return err
	}
	in.pin = sync.OnceValues(func() ([]byte, error) { return in.device.PIN(ctx, in.location()) })
	return nil
}

// checkGivenPIN reads the file of --hsm-pin before anything is created. It refuses a PIN that init would ignore.
func (in Installation) checkGivenPIN() error {
	if in.Kind() == NetHSM {
		return failure.Usagef("--hsm-pin is not for a NetHSM; pass its TLS fingerprint with --hsm-trust")
	}
	given, err := in.pin()
	if err != nil || !osfile.NameExists(in.HSMOperator()) {
		return err
	}
	stored, err := config.ReadOptionalSecret(in.HSMOperator())
	if err != nil || bytes.Equal(input.Passphrase(given), input.Passphrase(stored)) {
		return err
	}
	return failure.Advise(failure.Usagef("--hsm-pin differs from the stored PIN, which init does not replace"),
		"copy the right PIN to %s, restart the signer if it runs, and then remove %s if it exists",
		in.HSMOperator(), filepath.Join(string(in.SignerState()), pin.MarkFile))
}

// keyID returns the id of k in the device. The id may depend on the key's certificate, so
// it is final only once the certificate exists.
func (in Installation) keyID(k SigningKey) string {
	if in.device != nil {
		if c, err := signingkey.Read(in.certificateOf(k.ID)); err == nil {
			return in.device.KeyID(k.ID, c.Certificate().SigningKey())
		}
	}
	return k.ID
}

// Kind returns the kind of the signer's device.
func (s *Signer) Kind() Kind {
	for _, d := range s.ConfiguredDevices() {
		if d.Scheme != "" {
			return d.Kind
		}
	}
	return NetHSM
}

// location returns the location of the signer's device, as its settings give it.
func (s *Signer) location() string { return s.Kind().Device().Location(s.Signer) }

// openDevice opens the device of a signer.
func (i Installer) openDevice(ctx context.Context, s *Signer) (HSM, error) {
	if s.Kind() == NetHSM {
		return i.Driver.Open(ctx, s)
	}
	d, err := i.device(s.Kind())
	if err != nil {
		return nil, err
	}
	return d.Open(ctx, Attachment{
		Location: s.location(), Stored: true, State: s.KeyState(), Place: s.Place(),
		PIN: func() ([]byte, error) { return config.ReadOptionalSecret(s.OperatorPassphrase()) },
	})
}

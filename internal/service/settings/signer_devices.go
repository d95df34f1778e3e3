package settings

import (
	"slices"
	"strings"
)

// DeviceKind is a kind of signing device. Its value is the name of its table in [Signer].
type DeviceKind string

// The kinds of devices.
const (
	NetHSMKind     DeviceKind = "nethsm" // also the software HSM
	SoftkeyKind    DeviceKind = "softkey"
	GPGAgentKind   DeviceKind = "gpg_agent"
	PKCS11Kind     DeviceKind = "pkcs11"
	KeyProgramKind DeviceKind = "key_program"
)

// Device describes a kind of signing device, so that settings, setup, backup and restore
// can treat the kinds alike.
type Device struct {
	Kind DeviceKind
	// Setting is the full name of the setting that holds the device's location, such as its
	// URL or socket.
	Setting string

	// Scheme is the part before the colon in a value of the flag --hsm that selects this
	// kind. It is empty for the kinds that --hsm does not select in this way.
	Scheme string
	// Prefix is removed from a value of --hsm to get the location. It is empty if the whole
	// value is the location, as for a pkcs11: URI.
	Prefix string
	// Usage describes the value of --hsm in help texts and prompts.
	Usage string

	// Counts is true if the device can count its signatures.
	Counts bool
	// RunsCode is true if the location names code that the signer runs.
	RunsCode bool

	// fields returns pointers to the settings for the location and for the file with the
	// device's secret. secret is nil if the kind has none.
	fields func(*Signer) (location, secret *string)
}

// devices lists the kinds of devices. Tests fail if a kind lacks a driver.
var devices = []Device{
	{
		Kind: NetHSMKind, Setting: "nethsm.url", Usage: "the https URL of a NetHSM", Counts: true,
		fields: func(s *Signer) (location, secret *string) { return &s.NetHSM.URL, &s.NetHSM.Passphrase },
	},
	{
		Kind: SoftkeyKind, Setting: "softkey.directory", Counts: true,
		fields: func(s *Signer) (location, secret *string) { return &s.Softkey.Directory, nil },
	},
	{
		Kind: GPGAgentKind, Setting: "gpg_agent.socket", Scheme: "gpg-agent", Prefix: "gpg-agent:", Usage: "gpg-agent[:SOCKET]", Counts: true,
		fields: func(s *Signer) (location, secret *string) { return &s.GPGAgent.Socket, &s.GPGAgent.PIN },
	},
	{
		Kind: PKCS11Kind, Setting: "pkcs11.uri", Scheme: "pkcs11", Usage: "a pkcs11: URI", RunsCode: true,
		fields: func(s *Signer) (location, secret *string) { return &s.PKCS11.URI, &s.PKCS11.PIN },
	},
	{
		Kind: KeyProgramKind, Setting: "key_program.command", Scheme: "program", Prefix: "program:", Usage: "program:COMMAND for Vault or a cloud",
		RunsCode: true,
		fields:   func(s *Signer) (location, secret *string) { return &s.KeyProgram.Command, &s.KeyProgram.Secret },
	},
}

// Devices returns the descriptions of all kinds.
func Devices() []Device { return slices.Clone(devices) }

// Device returns the description of a kind. It is empty for an unknown kind.
func (k DeviceKind) Device() Device {
	for _, d := range devices {
		if d.Kind == k {
			return d
		}
	}
	return Device{}
}

// DeviceOfFlag returns the kind whose Scheme equals value, an argument of --hsm, up to its
// first colon. It returns false if there is none.
func DeviceOfFlag(value string) (Device, bool) {
	scheme, _, _ := strings.Cut(value, ":")
	for _, d := range devices {
		if d.Scheme != "" && d.Scheme == scheme {
			return d, true
		}
	}
	return Device{}, false
}

// ConfiguredDevices returns the kinds that have a location. A signer starts only if there is exactly one.
func (s Signer) ConfiguredDevices() []Device {
	return slices.DeleteFunc(Devices(), func(d Device) bool { return d.Location(s) == "" })
}

// Location returns the location that s configures for this kind of device, or "".
func (d Device) Location(s Signer) string {
	location, _ := d.fields(&s)
	return *location
}

// Secret returns the path of the file with the passphrase, PIN or token that s configures
// for this kind of device, or "".
func (d Device) Secret(s Signer) string {
	_, secret := d.fields(&s)
	if secret == nil {
		return ""
	}
	return *secret
}

// SetLocation sets the location for this kind of device in s.
func (d Device) SetLocation(s *Signer, value string) {
	location, _ := d.fields(s)
	*location = value
}

// SetSecret changes the file with the secret, if this kind has a secret.
func (d Device) SetSecret(s *Signer, file string) {
	_, secret := d.fields(s)
	if secret != nil {
		*secret = file
	}
}

package setup

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest"
)

// SoftwareHSM is the value of [Answers].HSM for an imitation in software, which protects nothing.
const SoftwareHSM = "software"

// Answers are what a person decides about an installation. They are kept in it.
type Answers struct {
	Name     string `toml:"name"`      // host name that the log is known by, such as log.example.org
	UserID   string `toml:"user_id"`   // of the OpenPGP certificate
	Suite    string `toml:"suite"`     // name of the first suite
	HSM      string `toml:"hsm"`       // URL of a NetHSM, or SoftwareHSM
	HSMTrust string `toml:"hsm_trust"` // how to recognize it
	Address  string `toml:"address"`   // IP address for the bus and the pages

	Repository  string `toml:"repository,omitempty"`   // format of the suite's index; empty if it has none
	Rule        string `toml:"rule,omitempty"`         // of the index; empty means [FirstRule]
	PublishedAs string `toml:"published_as,omitempty"` // name of the index that clients know
	Imported    bool   `toml:"imported,omitempty"`     // a key that users trust already is used
	Shared      bool   `toml:"shared,omitempty"`       // one key signs files and index

	Ports Ports `toml:"ports"`
}

// Ports are where the processes listen.
type Ports struct {
	Bus         int `toml:"bus"`
	Dashboard   int `toml:"dashboard"`
	Coordinator int `toml:"coordinator"` // this and the following are for health checks and metrics
	Signer      int `toml:"signer"`
	Rebuilder   int `toml:"rebuilder"`
	Pages       int `toml:"pages"`
	HSM         int `toml:"hsm"` // of the software HSM
}

// DefaultPorts are those of the annotated settings.
var DefaultPorts = Ports{Bus: 4222, Dashboard: 8080, Coordinator: 9464, Signer: 9465, Rebuilder: 9466, Pages: 9467, HSM: 8443}

// CheckName says why the log cannot have this name.
func (a Answers) CheckName() error {
	if len(a.Name) > attest.MaxText {
		return fmt.Errorf("name has %d bytes, at most %d are possible", len(a.Name), attest.MaxText)
	}
	for label := range strings.SplitSeq(a.Name, ".") {
		if attest.CheckName(label) != nil {
			return fmt.Errorf("name %q is not a host name in lower case, such as log.example.org", a.Name)
		}
	}
	return nil
}

// Check says which answer cannot be used.
func (a Answers) Check() error {
	if err := a.CheckName(); err != nil {
		return err
	}
	if err := attest.CheckName(a.Suite); err != nil {
		return fmt.Errorf("suite: %w", err)
	}
	if strings.TrimSpace(a.UserID) == "" {
		return errors.New("the signing key has no user id; give one such as Example <packages@example.org>")
	}
	if address, err := netip.ParseAddr(a.Address); err != nil || address.IsUnspecified() {
		return fmt.Errorf("address %q is not one IP address of this machine", a.Address)
	}
	if a.HSM != SoftwareHSM && !strings.HasPrefix(a.HSM, "https://") {
		return fmt.Errorf("HSM %q is neither the https URL of a NetHSM nor the word %s", a.HSM, SoftwareHSM)
	}
	return a.checkRepository()
}

// Operator returns the name of the organisation in the policy: example for log.example.org.
func (a Answers) Operator() string {
	labels := strings.Split(a.Name, ".")
	return labels[max(0, len(labels)-2)]
}

// Local reports whether only this machine can reach the installation.
func (a Answers) Local() bool {
	address, err := netip.ParseAddr(a.Address)
	return err == nil && address.IsLoopback()
}

// own returns an address that other machines cannot reach.
func (a Answers) own(port int) string {
	if a.Local() {
		return a.at(port)
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
}

func (a Answers) at(port int) string { return net.JoinHostPort(a.Address, strconv.Itoa(port)) }

// BusURL returns the address of the message bus. Other machines reach it with TLS only.
func (a Answers) BusURL() string {
	if a.Local() {
		return "nats://" + a.at(a.Ports.Bus)
	}
	return "tls://" + a.at(a.Ports.Bus)
}

// PagesURL returns the address of the dashboard.
func (a Answers) PagesURL() string { return "http://" + a.at(a.Ports.Dashboard) }

// HSMURL returns the address of the device.
func (a Answers) HSMURL() string {
	if a.HSM == SoftwareHSM {
		return "http://" + a.own(a.Ports.HSM)
	}
	return a.HSM
}

// AnswersFile is the name of the file that holds them.
const AnswersFile = "init.toml"

const answersHeader = `# What "reprosign init" was told. It reads this file when it runs again. To change the
# installation, edit the settings of its processes instead.
`

// Encode writes the answers as TOML.
func (a Answers) Encode() ([]byte, error) {
	data, err := toml.Marshal(a)
	return append([]byte(answersHeader), data...), err
}

// ParseAnswers reads what Encode wrote.
func ParseAnswers(data []byte) (Answers, error) {
	var a Answers
	if err := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(&a); err != nil {
		return a, fmt.Errorf("not what reprosign init wrote: %w", err)
	}
	return a, a.Check()
}

package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// SoftwareHSM is the value of [Answers].HSM for a simulated HSM, which protects nothing.
const SoftwareHSM = "software"

// Answers are the user's choices for an installation, from flags or prompts. They are
// stored in [AnswersFile].
type Answers struct {
	Name     string `toml:"name"`      // host name that the log is known by, such as log.example.org
	UserID   string `toml:"user_id"`   // the user id of the OpenPGP certificate
	Suite    string `toml:"suite"`     // name of the first suite
	HSM      string `toml:"hsm"`       // NoHSM, or one of [DeviceChoices]
	HSMTrust string `toml:"hsm_trust"` // how the signer authenticates a NetHSM
	Address  string `toml:"address"`   // host name or IP address for the bus and a public dashboard

	Dashboard Visibility `toml:"dashboard,omitempty"`

	// OperatorName is the operator's name in the policy. It is empty if that name is the
	// [policyedit.SecondLevelLabel] of Name, so that the file stays readable for older
	// versions, which reject the setting.
	OperatorName string `toml:"operator,omitempty"`

	Repository  string `toml:"repository,omitempty"`   // format of the suite's index; empty if it has none
	Rule        string `toml:"rule,omitempty"`         // which packages of the index must be rebuilt; empty means [firstIndexRule]
	PublishedAs string `toml:"published_as,omitempty"` // name of the index that clients know
	Imported    bool   `toml:"imported,omitempty"`     // the signing key is an existing key that users already trust
	Shared      bool   `toml:"shared,omitempty"`       // one key signs files and index

	Git             bool `toml:"git,omitempty"`              // the suite releases signed Git tags, and signs rpm headers
	ConfirmedBuilds bool `toml:"confirmed_builds,omitempty"` // the suite signs only files that the publisher has built too

	KeyType KeyType `toml:"key_type,omitempty"` // the type of the keys that the HSM creates

	Rebuilder bool `toml:"rebuilder,omitempty"` // the rebuilder stayed here when the signer moved away

	Bus      string             `toml:"bus,omitempty"`      // URLs of separate NATS servers, with commas between them
	Database pgexternal.Address `toml:"database,omitempty"` // the address of a separate PostgreSQL server

	Services DebianServices `toml:"debian,omitempty"`

	Ports Ports `toml:"ports"`
}

// checkLogName returns an error if name cannot be the origin of a log.
func checkLogName(name string) error {
	if len(name) > attest.MaxText {
		return fmt.Errorf("name has %d bytes, the limit is %d", len(name), attest.MaxText)
	}
	for label := range strings.SplitSeq(name, ".") {
		if attest.CheckName(label) != nil {
			return fmt.Errorf("name %q is not a host name in lower case, such as log.example.org", name)
		}
	}
	return nil
}

// Check returns an error for the first invalid answer.
func (a Answers) Check() error {
	if err := checkLogName(a.Name); err != nil {
		return err
	}
	if err := attest.CheckName(a.Operator()); err != nil {
		return fmt.Errorf("operator: %w", err)
	}
	if err := attest.CheckName(a.Suite); err != nil {
		return fmt.Errorf("suite: %w", err)
	}
	if a.HasSigner() && strings.TrimSpace(a.UserID) == "" {
		return errors.New("the signing key has no user id; pass a user id such as Example <packages@example.org>")
	}
	if err := checkAddress(a.Address); err != nil {
		return err
	}
	if a.Dashboard != "" && a.Dashboard != DashboardPrivate && a.Dashboard != DashboardPublic {
		return fmt.Errorf("dashboard is %q, expected %s or %s", a.Dashboard, DashboardPrivate, DashboardPublic)
	}
	if a.Kind() == NetHSM && a.HSM != SoftwareHSM && !strings.HasPrefix(a.HSM, "https://") {
		return fmt.Errorf("HSM %q is no device; pass %s", a.HSM, DeviceChoices())
	}
	if a.Kind() != NetHSM && a.HSMTrust != "" {
		return errors.New("--hsm-trust is only for a NetHSM")
	}
	if err := a.KeyType.Check(); err != nil {
		return err
	}
	if err := a.Services.check(); err != nil {
		return err
	}
	return a.checkRepository()
}

// Operator returns the name of the organization in the policy: example for log.example.org.
func (a Answers) Operator() string {
	return cmp.Or(a.OperatorName, policyedit.SecondLevelLabel(a.Name))
}

// setOperator makes [Answers.Operator] return name. Call it only for new answers, after setting Name:
// the admin's key file and the HSM's user are named after the operator.
func (a *Answers) setOperator(name string) {
	if name != policyedit.SecondLevelLabel(a.Name) {
		a.OperatorName = name
	}
}

// Local reports whether only this machine can reach the installation.
func (a Answers) Local() bool { return isLocal(a.Address) }

// internalAddr returns the loopback address with port, which other machines cannot reach.
func (a Answers) internalAddr(port int) string {
	if a.Local() {
		return a.publicAddr(port)
	}
	return net.JoinHostPort(loopback, strconv.Itoa(port))
}

// publicAddr returns the installation's address with port.
func (a Answers) publicAddr(port int) string { return net.JoinHostPort(a.Address, strconv.Itoa(port)) }

// BusURL returns the URL of the message bus or, for separate servers, their URLs with
// commas between them. The coordinator's own bus uses TLS unless its address is local.
func (a Answers) BusURL() string {
	if !a.OwnBus() {
		return a.Bus
	}
	if a.Local() {
		return "nats://" + a.publicAddr(a.Ports.Bus)
	}
	return "tls://" + a.publicAddr(a.Ports.Bus)
}

// HSMURL returns the address of the device.
func (a Answers) HSMURL() string {
	if a.HSM == SoftwareHSM {
		return "http://" + a.internalAddr(a.Ports.HSM)
	}
	return a.HSM
}

// AnswersFile is the name of the file with the [Answers]. Its presence marks a directory
// that reprosign init has set up.
const AnswersFile = "init.toml"

const answersHeader = `# The answers given to "reprosign init". It reads this file when it runs again. To change the
# installation, edit the settings of its processes instead, or use "reprosign address".
`

// Encode returns the content of [AnswersFile] for a.
func (a Answers) Encode() ([]byte, error) {
	data, err := toml.Marshal(a)
	return append([]byte(answersHeader), data...), err
}

func (a Answers) save(file string) error {
	data, err := a.Encode()
	if err != nil {
		return err
	}
	return Rewrite(fileContent{Path: file, Data: data, Mode: public})
}

// parseAnswers reads what Encode wrote.
func parseAnswers(data []byte) (Answers, error) {
	var a Answers
	text, err := savedtext.Normalize(data)
	if err != nil {
		return a, err
	}
	if err := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&a); err != nil {
		return a, fmt.Errorf("not a file that reprosign init wrote: %w", err)
	}
	return a, a.Check()
}

// readAnswers reads the answers of an installation. If it has none, the error is [fs.ErrNotExist].
func readAnswers(place Place) (Answers, error) { return readAnswersFile(place.Public(AnswersFile)) }

func readAnswersFile(file string) (Answers, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return Answers{}, fmt.Errorf("reading the earlier answers: %w", err)
	}
	a, err := parseAnswers(data)
	if err != nil {
		return a, fmt.Errorf("%s: %w", file, err)
	}
	return a, nil
}

// editAnswers applies change to the stored answers, and returns the new content of
// [AnswersFile] without writing it. It returns no file if init did not create p.
func (p Place) editAnswers(change func(*Answers)) ([]fileContent, error) {
	a, err := readAnswers(p)
	if err != nil {
		return nil, osfile.IgnoreMissing(err)
	}
	change(&a)
	data, err := a.Encode()
	return []fileContent{{Path: p.Public(AnswersFile), Data: data, Mode: public}}, err
}

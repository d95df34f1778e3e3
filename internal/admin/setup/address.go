package setup

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// AddressOptions name an installation and its new address.
type AddressOptions struct {
	Dir     string // as in [InitOptions]
	Address string // a host name or an IP address of this machine
	// WebSocket is the bus's additional listen address for WebSocket, as [IP]:PORT, or
	// "none". Empty changes nothing.
	WebSocket string
	// Dashboard opens or closes the dashboard. Empty changes nothing.
	Dashboard Visibility

	// Bus and BusCA are for [Installer.MoveBus]: the URLs of the servers, and the file with
	// their CA certificate.
	Bus, BusCA string
}

// Moved is the result of [Installer.ChangeAddress].
type Moved struct {
	Installation // with the new address

	Changed   []string // the files that were rewritten; none if an earlier call has done everything
	Bus       string   // URL; empty if the bus has not moved
	WebSocket string   // the bus's listen address for WebSocket; empty if it has none
	Dashboard string   // URL; empty if the dashboard's listen address was left alone
	Units     []string // the systemd units to restart
}

// busRenewal is how long before its expiry the bus's certificate is replaced.
const busRenewal = 90 * 24 * time.Hour

// busDropIn is the name of the systemd drop-in that passes the bus's TLS key to the
// coordinator. It must sort after [dropIn], which clears the list of credentials.
const busDropIn = "tls.conf"

// ChangeAddress moves the bus of an installation created by [Installer.Init] to another
// address of this machine, and the dashboard too if it is public. A bus on separate servers
// stays where it is. The coordinator's own bus uses TLS, unless the address is loopback and the
// operator has provided no certificate. The ports of the bus and the dashboard do not
// change. Neither do settings that name a host other than the installation's; i.Warn
// reports these.
//
// It restarts nothing. After an interruption it can be called again, with any address.
func (i Installer) ChangeAddress(ctx context.Context, o AddressOptions) (Moved, error) {
	m, err := beginMove(o)
	if err != nil {
		return Moved{}, err
	}
	if err := tryListen(ctx, m.listenAt(0)); err != nil {
		return Moved{}, failure.Advise(failure.Usagef("%s is not an address of this machine: %w", m.Address, err), "ip address lists them; behind NAT, pass a host name; nothing was changed")
	}
	m.warn = i.Warn
	if err := m.plan(); err != nil {
		return Moved{}, failure.Advise(err, "nothing was changed")
	}
	if err := m.checkPorts(ctx); err != nil {
		return Moved{}, err
	}
	if err := m.checkWebSocket(ctx); err != nil {
		return Moved{}, err
	}
	return m.write()
}

// write writes the planned files in order, and returns the result of the move.
func (m *move) write() (Moved, error) {
	err := makeDirectory(Directory{m.Public(invitationsDir), publicDir})
	if err == nil && m.System() {
		err = makeDirectory(Directory{m.dropIns(), publicDir})
	}
	if err == nil {
		m.Changed, err = rewrite(m.files...)
	}
	return m.Moved, failure.Advise(err, "run this command again, and it continues")
}

// move is an address change in progress. Its methods first collect the new content of all
// affected files in the field files, without touching the disk. [move.write] then writes
// them.
//
// The embedded Moved is both the input and the result: m.Address is the new address, and
// planning fills in the URLs. m.Bus is the new URL of the bus for other machines. It
// differs from m.Answers.Bus, which is set only for separate servers.
type move struct {
	Moved

	warn        func(format string, args ...any)
	coordinator *settingsFile
	dashboard   *settingsFile // nil if this machine has no dashboard
	chosen      Visibility    // the user's choice for the dashboard, if any
	// formerHosts lists the hosts that count as the installation's address in a setting,
	// where "" stands for all interfaces. The first is the address that init has stored.
	// The list also has the new address, and the host on which the coordinator's bus
	// listens. That host reveals the address of an interrupted move, so the coordinator's
	// settings are written before the other settings.
	formerHosts     []string
	listeners       []string // new listen addresses, whose ports must be free
	closesDashboard bool     // the dashboard moves from another address to loopback
	formerWebSocket string
	localBus        string // URL for the processes of this machine; empty if the bus does not move
	ca              string // file with the certificate of the bus; empty without TLS
	certificate     []byte // the content of ca, unless the operator provides the certificate
	files           []fileContent
}

// openMove reads the installation in a directory.
func openMove(dir string) (m *move, err error) {
	m = &move{}
	m.Place, err = placeOf(dir)
	if err == nil {
		m.Answers, err = readAnswers(m.Place)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, failure.Advise(failure.Usagef("%s contains %w of reprosign init", m.Public(""), ErrNoInstallation),
			"name its directory with --dir; an operator who joined runs reprosign join with a new invitation instead")
	}
	if err != nil {
		return nil, err
	}
	if m.coordinator, err = readSettings(m.coordinatorSettings()); err != nil {
		return nil, failure.Advise(err, "if reprosign init was interrupted, run it again first")
	}
	if m.System() {
		for _, s := range m.services() {
			m.Units = append(m.Units, s.Unit)
		}
		m.Units = slices.DeleteFunc(m.Units, func(unit string) bool { return unit == softHSMUnit })
	}
	return m, nil
}

// beginMove validates the new address, reads the installation, and determines the hosts
// under which it has been known so far.
func beginMove(o AddressOptions) (m *move, err error) {
	address := o.Address
	if ip, err := netip.ParseAddr(address); err == nil {
		address = ip.Unmap().String()
	}
	if err := checkAddress(address); err != nil {
		return nil, failure.Advise(failure.New(failure.Usage, err), "pass an address of this machine, without a port; ip address lists them")
	}
	if m, err = openMove(o.Dir); err != nil {
		return nil, err
	}
	m.WebSocket = o.WebSocket
	m.chosen = o.Dashboard
	m.formerHosts = []string{m.Address, listenHost(m.Address), address, listenHost(address)}
	if host, _, err := net.SplitHostPort(m.coordinator.get("nats.listen")); err == nil && m.ownBus() {
		m.formerHosts = append(m.formerHosts, host)
	}
	if key, err := os.ReadFile(m.busKey()); err == nil && generatedBusCertificate(key) != nil {
		m.formerHosts = append(m.formerHosts, generatedBusCertificate(key).DNSNames...) // a listen address does not reveal the host name
	}
	if m.Local() {
		m.formerHosts = append(m.formerHosts, "localhost")
	}
	m.Address = address
	return m, nil
}

// plan collects the files in the order in which they must be written.
func (m *move) plan() error {
	for _, step := range []func() error{m.moveWebSocket, m.moveDashboard, m.moveBus, m.moveOthers, m.renewInvitations, m.updateAnswers} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (m *move) coordinatorSettings() string { return m.Public("coordinator.toml") }

func (m *move) dropIns() string { return filepath.Join(unitPath, "reprosign-coordinator.service.d") }

// ownBus reports whether the coordinator runs the bus.
func (m *move) ownBus() bool { return m.coordinator.get("nats.url") == "" }

// moveBus plans the changes to the coordinator's settings, and a TLS key for the bus if it
// needs one. A certificate that the operator has provided is kept.
func (m *move) moveBus() error {
	c := m.coordinator
	if !m.ownBus() {
		m.warn("the bus has a server of its own, %s, and keeps its address", c.get("nats.url"))
		return m.addFile(c)
	}
	// Fill in a missing listen address with the former host, so that moveListener moves it.
	if c.get("nats.listen") == "" {
		c.set("nats.listen", net.JoinHostPort(m.formerHosts[0], strconv.Itoa(DefaultPorts.Bus)))
	}
	keyPEM, err := os.ReadFile(m.busKey())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading the TLS key of the bus: %w", err)
	}
	defaultCertificate := m.secretSetting(coordinatorName, "bus.pem", "bus")
	// The operator has provided the certificate if the setting names another file, or if
	// reprosign did not generate the file's content.
	configured := c.inputPath("nats.certificate")
	operatorProvided := configured != "" && (configured != defaultCertificate || keyPEM != nil && generatedBusCertificate(keyPEM) == nil)
	host := listenHost(m.Address)
	if operatorProvided {
		host = m.Address // the coordinator connects to its listen address, and this certificate does not cover loopback
	}
	port := m.moveListener(c, "nats.listen", host)
	if port == "" {
		return fmt.Errorf("%s: nats.listen is %q, expected HOST:PORT", c.path, c.get("nats.listen"))
	}
	// Choose the certificate: the operator's own, none on loopback, or a generated one.
	scheme := "tls://"
	switch {
	case operatorProvided:
		m.warn("the bus keeps your own TLS certificate, %s; it must be valid for %s, and that must be an address of this machine", configured, m.Address)
		m.ca = c.inputPath("nats.ca")
	case m.Local():
		scheme = "nats://"
		c.set("nats.certificate", "")
	default:
		if err := m.ensureBusKey(keyPEM); err != nil {
			return err
		}
		c.set("nats.certificate", defaultCertificate)
	}
	c.set("nats.ca", m.ca)
	m.Bus = scheme + net.JoinHostPort(m.Address, port)
	m.localBus = scheme + net.JoinHostPort(cmp.Or(host, loopback), port)
	return m.addFile(c)
}

// ensureBusKey plans the files with the bus's TLS key and certificate for the new address.
// It keeps the existing key if [isBusKeyFor] accepts it, so that other operators need no
// new certificate.
func (m *move) ensureBusKey(key []byte) (err error) {
	if !isBusKeyFor(key, m.Address) {
		if key, err = NewBusKey(m.Address); err != nil {
			return err
		}
	}
	if m.certificate, err = BusCertificate(key); err != nil {
		return err
	}
	m.ca = m.busCertificate()
	m.files = append(m.files, fileContent{Path: m.busKey(), Data: key, Mode: private}, fileContent{Path: m.ca, Data: m.certificate, Mode: public})
	if m.System() {
		m.files = append(m.files, m.busKeyDropIn())
	}
	return nil
}

// isBusKeyFor reports whether key was generated by [NewBusKey], is valid for address, and
// does not expire within busRenewal.
func isBusKeyFor(key []byte, address string) bool {
	c := generatedBusCertificate(key)
	return c != nil && c.VerifyHostname(address) == nil && time.Until(c.NotAfter) > busRenewal
}

// generatedBusCertificate returns the certificate in the PEM data key if it has the subject
// that [NewBusKey] uses, and nil otherwise.
func generatedBusCertificate(key []byte) *x509.Certificate {
	text, err := BusCertificate(key)
	if err != nil {
		return nil
	}
	block, _ := pem.Decode(text)
	if c, err := x509.ParseCertificate(block.Bytes); err == nil && c.Subject.CommonName == busSubject {
		return c
	}
	return nil
}

// moveOthers plans the changes to the settings of the dashboard and of the bus's clients.
func (m *move) moveOthers() error {
	if m.dashboard != nil {
		if err := m.addFile(m.dashboard); err != nil {
			return err
		}
	}
	files, err := m.readExisting(m.busClients())
	if err != nil {
		return err
	}
	for _, f := range files {
		m.moveURL(f, "dashboard", m.dashboardHost())
		if m.localBus != "" && m.usesBus(f) {
			f.set("nats.url", m.localBus)
			f.set("nats.ca", m.ca)
		}
		if err := m.addFile(f); err != nil {
			return err
		}
	}
	return nil
}

// usesBus reports whether the host of nats.url in f is a former address of the
// coordinator's bus. Loopback counts if the bus has listened on all interfaces.
func (m *move) usesBus(f *settingsFile) bool {
	u, err := url.Parse(f.get("nats.url"))
	if err != nil || u.Host == "" {
		return false
	}
	return u.Hostname() == loopback && slices.Contains(m.formerHosts, "") || m.isFormerHost(f, "nats.url", u.Hostname())
}

// moveListener sets the host of a setting of the form HOST:PORT to newHost, and returns the
// port. name is the name of the setting. If its host is not one of m.formerHosts, or its
// value has another form, moveListener changes nothing and returns "".
func (m *move) moveListener(f *settingsFile, name, newHost string) string {
	oldHost, port, err := net.SplitHostPort(f.get(name))
	if err != nil || !m.isFormerHost(f, name, oldHost) {
		return ""
	}
	m.setListener(f, name, oldHost, newHost, port)
	return port
}

// setListener sets the setting called name, which has listened on oldHost so far, to
// newHost and port.
func (m *move) setListener(f *settingsFile, name, oldHost, newHost, port string) {
	listen := net.JoinHostPort(newHost, port)
	// If the hosts overlap, the running process may hold the port itself, so checkPorts
	// cannot require it to be free.
	if !mayOverlap(oldHost, newHost) {
		m.listeners = append(m.listeners, listen)
	}
	f.set(name, listen)
}

// mayOverlap reports whether listeners on the hosts a and b may conflict over the same
// port.
func mayOverlap(a, b string) bool {
	isNameOrWildcard := func(host string) bool { return net.ParseIP(host) == nil || net.ParseIP(host).IsUnspecified() }
	return a == b || isNameOrWildcard(a) || isNameOrWildcard(b)
}

// moveURL changes the host of the URL in the setting called name to newHost, if that
// host is a former address or loopback. It keeps an https URL with a host name.
func (m *move) moveURL(f *settingsFile, name, newHost string) {
	u, err := url.Parse(f.get(name))
	if err != nil || u.Host == "" || u.Hostname() != loopback && !m.isFormerHost(f, name, u.Hostname()) {
		return
	}
	if u.Scheme != "https" || !isHostName(u.Hostname()) { // a TLS proxy's certificate is tied to that name
		u.Host = strings.TrimSuffix(net.JoinHostPort(newHost, u.Port()), ":")
		f.set(name, u.String())
	}
}

// isFormerHost reports whether host is one of m.formerHosts. If not, it warns that the
// setting called name stays unchanged in f.
func (m *move) isFormerHost(f *settingsFile, name, host string) bool {
	if slices.Contains(m.formerHosts, host) {
		return true
	}
	m.warnOfKept(f, name)
	return false
}

func (m *move) warnOfKept(f *settingsFile, name string) {
	m.warn("%s: %s stays %s, because that is not the installation's address", f.path, name, f.get(name))
}

// addFile adds f to the files to write, and returns the first error from editing it.
func (m *move) addFile(f *settingsFile) error {
	m.files = append(m.files, f.content())
	return f.err
}

// renewInvitations plans new invitations, the files with which other machines join, if the
// bus has moved. They contain the coordinator's trusted policy, or the policy of the
// existing invitation if that is newer. Otherwise it updates only their dashboard.
func (m *move) renewInvitations() error {
	if m.Bus == "" {
		return m.relinkInvitations()
	}
	pinned, err := config.LoadPolicy(m.coordinator.inputPath("policy"))
	if err != nil {
		return err
	}
	newest := pinned.Newest()
	// An invitation that is missing or cannot be read is simply replaced.
	if _, invited, err := readInvitation(m.InvitationFile()); err == nil && invited.Serial > newest.Serial {
		newest = invited
	}
	invitation := Invitation{Bus: m.Bus, CA: string(m.certificate), Policy: newest.Envelope} // the certificate is not written yet
	// Either the bus has no TLS, or the operator provides the file m.ca.
	if m.certificate == nil {
		if invitation, err = NewInvitation(newest.Envelope, m.Bus, m.ca); err != nil {
			return err
		}
	}
	for _, role := range openRoles {
		if err := m.addInvitation(invitation, role); err != nil {
			return err
		}
	}
	return nil
}

// addInvitation adds the invitation for role, with the coordinator's public URL, to the
// files to write.
func (m *move) addInvitation(invitation Invitation, role string) error {
	invitation.Dashboard = m.coordinator.get("public_url")
	data, err := invitation.EncodeFor(role)
	if err != nil {
		return err
	}
	m.files = append(m.files, fileContent{Path: m.InvitationFor(role), Data: data, Mode: public})
	return nil
}

// updateAnswers plans the change to [AnswersFile]. That file is written last, so that it
// still has the former address after an interruption.
func (m *move) updateAnswers() error {
	f, err := readSettings(m.Public(AnswersFile))
	if err != nil {
		return err
	}
	f.set("address", m.Address)
	f.set("dashboard", string(m.Answers.Dashboard))
	// Only [Installer.MoveBus] changes this value.
	f.set("bus", m.Answers.Bus)
	return m.addFile(f)
}

// checkPorts returns an error if one of the new listen addresses is in use. It ignores
// other reasons for which listening fails.
func (m *move) checkPorts(ctx context.Context) error {
	for _, address := range m.listeners {
		if err := tryListen(ctx, address); errors.Is(err, syscall.EADDRINUSE) {
			return failure.Advise(fmt.Errorf("%s is in use", address),
				"nothing was changed; stop the program that listens there, which may be this installation, or change the port in the configuration")
		}
	}
	return nil
}

// busClients returns the names of the settings files that may have a table [nats] with a URL.
func (p Place) busClients() []string {
	rebuilders, _ := fs.Glob(os.DirFS(p.Public("")), "rebuilder*.toml") // the pattern is valid
	return append([]string{SignerFile, commandSettings, publisherSettings, monitorSettings}, rebuilders...)
}

// readExisting reads the named settings files, and skips the files that do not exist.
func (p Place) readExisting(names []string) (files []*settingsFile, err error) {
	for _, name := range names {
		f, err := readSettings(p.Public(name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

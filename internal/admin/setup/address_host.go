package setup

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"

	"github.com/reprosign/reprosign/internal/base/httpclient"
)

// maxHostName is the maximum length of a DNS name, in bytes.
const maxHostName = 253

// hostNamePattern matches a lowercase host name. The last label must begin with a letter,
// so that a mistyped IP address does not match.
var hostNamePattern = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)

func isHostName(address string) bool {
	return len(address) <= maxHostName && hostNamePattern.MatchString(address)
}

// checkAddress returns an error unless address is a lowercase host name, or an IP address
// without a zone that is neither unspecified nor multicast.
func checkAddress(address string) error {
	ip, err := netip.ParseAddr(address)
	if isHostName(address) || err == nil && !ip.IsUnspecified() && !ip.IsMulticast() && ip.Zone() == "" {
		return nil
	}
	return fmt.Errorf("address %q is not a specific IP address or a host name in lower case", address)
}

// isLocal reports whether only this machine can use an address.
func isLocal(address string) bool {
	return httpclient.IsLoopback(&url.URL{Host: net.JoinHostPort(address, "0")})
}

// listenHost returns the host on which a server must listen to be reachable at address. For
// a non-local host name it returns "", which means all interfaces. Resolving the name would
// not help: Debian maps a machine's own name to 127.0.1.1, and behind NAT the name resolves
// to the router.
func listenHost(address string) string {
	if isHostName(address) && !isLocal(address) {
		return ""
	}
	return address
}

// localHost returns the host at which processes on the same machine reach a server that
// listens on [listenHost] of address.
func localHost(address string) string {
	if listenHost(address) == "" {
		return loopback
	}
	return address
}

// listenAt returns the listen address for a server that other machines reach at
// [Answers.publicAddr].
func (a Answers) listenAt(port int) string {
	return net.JoinHostPort(listenHost(a.Address), strconv.Itoa(port))
}

// localBusURL is [Answers.BusURL] for the processes of this machine.
func (a Answers) localBusURL() string {
	if a.OwnBus() && listenHost(a.Address) == "" {
		return "tls://" + a.internalAddr(a.Ports.Bus)
	}
	return a.BusURL()
}

// PublicBus converts local, the bus URL in this machine's settings, to the URL that other
// machines use. It returns local unchanged unless that points to the coordinator's own bus
// on this machine.
func (p Place) PublicBus(local string) string {
	a, err := readAnswers(p)
	if err != nil || !a.OwnBus() {
		return local // the two differ only for a bus that init has set up
	}
	u, err := url.Parse(local)
	if err != nil || u.Port() == "" || u.Hostname() != localHost(a.Address) {
		return local
	}
	u.Host = net.JoinHostPort(a.Address, u.Port())
	return u.String()
}

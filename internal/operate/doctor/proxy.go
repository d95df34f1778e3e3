package doctor

import (
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// adoptProxy sets the proxy variables of this process to those that are stored for the
// machine's rebuilders and monitors. A process can have only one proxy, so for each
// variable the last file that sets it wins.
func (o Options) adoptProxy() {
	places := o.Further
	if o.Dir != "" {
		places = append([]setup.Place{{Dir: o.Dir}}, places...)
	}
	for _, p := range places {
		for _, role := range []bus.Role{bus.RoleRebuilder, bus.RoleMonitor} {
			// Ignore the error: a user who cannot read this file gets an error about the
			// keys beside it.
			_ = proxy.Adopt(p.ProxyFile(string(role)))
		}
	}
}

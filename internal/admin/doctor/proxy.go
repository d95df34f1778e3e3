package doctor

import (
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/bus"
)

// adoptProxy makes this process use the proxy that is stored for the machine's rebuilder or
// monitor. A process can have only one proxy, and [proxy.Adopt] keeps one that is already
// set. So the environment's own proxy wins, and otherwise the first one found.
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

package doctor

import (
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// adoptProxy makes this process go out as the machine's services do. The first proxy counts,
// because a process can have only one.
func (o Options) adoptProxy() {
	places := o.Further
	if o.Dir != "" {
		places = append([]setup.Place{{Dir: o.Dir}}, places...)
	}
	for _, p := range places {
		for _, role := range []bus.Role{bus.RoleRebuilder, bus.RoleMonitor} {
			_ = proxy.Adopt(p.ProxyFile(string(role))) // who cannot read it is told so about the keys beside it
		}
	}
}

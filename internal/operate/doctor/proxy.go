package doctor

import (
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// adoptProxy makes this process use the same proxy as the machine's services. The first
// proxy found wins, because a process can have only one.
func (o Options) adoptProxy() {
	places := o.Further
	if o.Dir != "" {
		places = append([]setup.Place{{Dir: o.Dir}}, places...)
	}
	for _, p := range places {
		for _, role := range []bus.Role{bus.RoleRebuilder, bus.RoleMonitor} {
			_ = proxy.Adopt(p.ProxyFile(string(role))) // a user who cannot read it gets an error about the keys beside it
		}
	}
}

package setup

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	adviceInvitation = "nothing was changed; ask an admin for a current invitation"
	adviceWebSocket  = "if this machine may only use port 443, ask the admins to open it: docs/start/add-operators.md, \"Port 443\""
)

// chooseBusURL sets g.invitation.Bus to the URL at which this machine reaches the bus. It
// returns an error for a permanent problem, such as an untrusted certificate. An
// unreachable bus is not an error, because it may be set up later.
func (g *joiner) chooseBusURL(ctx context.Context) error {
	// If the bus belongs to the installation on this machine, use its local address.
	if answers, err := readAnswers(g.Place); err == nil && answers.BusURL() == g.invitation.Bus {
		g.invitation.Bus = answers.localBusURL()
	}
	switch g.options.Role {
	case busName:
		return nil
	case coordinatorName, signerName: // they connect directly
		return failure.Advise(bus.CheckTrust(ctx, g.invitation.Bus, []byte(g.invitation.CA)), adviceInvitation)
	default:
		return g.chooseExternalBusURL(ctx)
	}
}

// chooseExternalBusURL implements chooseBusURL for the roles that may connect through a
// proxy or over WebSocket.
func (g *joiner) chooseExternalBusURL(ctx context.Context) error {
	// Adopt may put the proxy variables that an earlier join has stored into this process's
	// environment. That must happen before the first connection.
	if err := proxy.Adopt(g.ProxyFile(g.options.Role)); err != nil {
		return err
	}
	invited := g.invitation.Bus
	reached, err := bus.Reach(ctx, invited, []byte(g.invitation.CA))
	if err == nil {
		if reached != invited {
			g.installer.Note("this machine does not reach %s, so it uses %s", invited, reached)
		}
		g.invitation.Bus = reached
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := permanentReachError(err); err != nil {
		return err
	}
	g.installer.Warn("the bus does not answer now: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
	switch webSocketURL := bus.OverHTTPS(invited); {
	// The bus has no WebSocket address to fall back on.
	case webSocketURL == "":
	case g.hasBus(webSocketURL): // an earlier call has chosen WebSocket
		g.invitation.Bus = webSocketURL
	default:
		g.installer.Hint("behind a proxy, run this command again with HTTPS_PROXY; %s", adviceWebSocket)
	}
	return nil
}

// permanentReachError returns err, an error of [bus.Reach], with advice if waiting would
// not fix it. It returns nil if the bus may just be down.
func permanentReachError(err error) error {
	switch refusal, proxied := errors.AsType[*proxy.Error](err); {
	case errors.Is(err, bus.ErrUntrusted):
		return failure.Advise(err, adviceInvitation)
	// A status of 0 means that the proxy sent no HTTP response.
	case errors.Is(err, proxy.ErrUnusable), proxied && (refusal.Status == 0 || refusal.WantsLogin()):
		return failure.Advise(err, "nothing was changed; check HTTPS_PROXY")
	case proxied && !refusal.TargetUnreachable():
		return failure.Advise(err, "nothing was changed; have the proxy allow the bus; %s", adviceWebSocket)
	default:
		return nil
	}
}

// hasBus reports whether a settings file in p has url as the address of the bus.
func (p Place) hasBus(url string) bool {
	files, _ := p.readExisting(append(p.busClients(), publisherSettings)) // busChangeFiles reports the error
	return slices.ContainsFunc(files, func(f *settingsFile) bool { return f.get("nats.url") == url })
}

// ProxyFile returns the path of the file with a process's proxy variables, such as
// HTTPS_PROXY. The process's systemd unit and reprosign run read it.
func (p Place) ProxyFile(process string) string { return p.Private(process, "proxy.env") }

// storeProxy saves the proxy variables of this command for a rebuilder or monitor. If all
// files of the role already existed, the role may be running. storeProxy then adds a
// changed proxy file to j.Changed, which calls for a restart.
func (g joiner) storeProxy(j *Joined) error {
	variables := proxy.Current()
	if variables == nil || j.Role != rebuilderName && j.Role != monitorName {
		return nil
	}
	changed, err := rewrite(fileContent{Path: g.ProxyFile(j.Role), Data: variables.Encode(), Mode: private})
	if len(j.Outcome.Missing) == 0 {
		j.Changed = append(j.Changed, changed...)
	} else if err == nil {
		g.installer.Note("the %s keeps your proxy, in %s", j.Role, g.ProxyFile(j.Role))
	}
	return err
}

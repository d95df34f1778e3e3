package setup

import (
	"context"
	"errors"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/bus"
)

const adviceWebSocket = "if this machine may only use port 443, ask the admins to open it: docs/start/add-operators.md, \"Port 443\""

// reachBus returns the URL at which this machine reaches the bus of an invitation. It refuses what
// waiting would not cure. A bus that is away is only a warning, because it may be set up later.
func (i Installer) reachBus(ctx context.Context, url, ca string) (string, error) {
	reached, err := bus.Reach(ctx, url, []byte(ca))
	refusal, proxied := errors.AsType[*proxy.Error](err)
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case err == nil:
		if reached != url {
			i.Hint("this machine does not reach %s, so it uses %s", url, reached)
		}
		return reached, nil
	case errors.Is(err, bus.ErrUntrusted):
		return "", failure.Advise(err, "nothing was changed; ask an admin for a current invitation")
	case errors.Is(err, proxy.ErrUnusable), proxied && (refusal.Status == 0 || refusal.WantsLogin()):
		return "", failure.Advise(err, "nothing was changed; check HTTPS_PROXY")
	case proxied && !refusal.TargetAway():
		return "", failure.Advise(err, "nothing was changed; have the proxy allow the bus; %s", adviceWebSocket)
	}
	i.Warn("the bus does not answer now: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
	if bus.OverHTTPS(url) != "" {
		i.Hint("behind a proxy, run this command again with HTTPS_PROXY; %s", adviceWebSocket)
	}
	return url, nil
}

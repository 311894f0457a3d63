package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/health"
	"ottla/internal/kerberos"
	"ottla/internal/xsync"
)

// The pauses between two comparisons of the keytabs with the KDC: after a success, and after a failure.
const keytabPause, badKeytabPause = 10 * time.Minute, time.Minute

// checkKeytabs returns why clients cannot log in by Kerberos at each advertised listener.
func (n *Node) checkKeytabs(ctx context.Context) (refused, unchecked []error) {
	for _, l := range slices.Compact(slices.Concat(n.advertised, n.controllerListeners)) {
		switch err := n.security.Listener(l.Name).CheckKeytab(ctx, l.Host); {
		case errors.Is(err, kerberos.ErrNotChecked):
			unchecked = append(unchecked, fmt.Errorf("listener %s: %w", l.Name, err))
		case err != nil:
			refused = append(refused, fmt.Errorf("logins by Kerberos at the listener %s of node %d fail: %w", l.Name, n.static.NodeID, err))
		}
	}
	return refused, unchecked
}

// watchKeytabs tells health of an outdated keytab, which shows only when clients get new tickets.
func (n *Node) watchKeytabs(ctx context.Context) {
	for pause := time.Duration(0); n.security.Secured() && xsync.Sleep(ctx, pause); {
		refused, _ := n.checkKeytabs(ctx) // a node need not reach the KDC
		var warnings []health.Finding
		pause = keytabPause
		for _, err := range refused {
			n.env.Log.Warn(err.Error())
			warnings = append(warnings, health.Finding{Code: health.KeytabRefused, Node: new(n.static.NodeID), Message: err.Error(), RefusesWrites: true})
			pause = badKeytabPause
		}
		n.SetWarnings("keytabs", warnings)
	}
}

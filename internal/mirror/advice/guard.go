package advice

// This file guards the steps that make a site read-only or move its records. The advice and the commands ask the same rule.

import "ottla/internal/mirror/link"

// needsSite tells whether the clients of a site would be harmed if it followed the other one.
// A standby may have consumers, so they do not count if their records stay and the other site is at work.
func needsSite(site, other *link.Site, movesRecords bool) bool {
	return len(site.Producers) > 0 || len(site.Consumers) > 0 && (movesRecords || !other.Active())
}

func stillUsed(site *link.Site, harm string) string {
	return "the clients still use this cluster (" + Clients(site) + "), and " + harm
}

// ReversalObstacle says why the source of a mirror must stay writable, or is empty.
// Producers count only for promoted topics, because the promotion of the others waits for them.
func ReversalObstacle(status *link.Status) string {
	const harm = "a reversal makes it read-only"
	s := state{status, status.Sites()}
	promoted := s.in(link.Promoted)
	if (s.sites == nil || s.sites.Outdated) && (s.Promoted || len(promoted) > 0) {
		return "the other side has not seen yet which site has the clients"
	} else if s.sites == nil {
		return ""
	}
	here, source := &s.sites.Here, &s.sites.Source
	if !s.Promoted {
		source = source.Only(promoted)
	}
	switch {
	case needsSite(source, here, len(source.Own) > 0):
		return stillUsed(source, harm)
	case !s.Promoted:
	case source.Written > 0 && s.stayedInSource():
		return "clients have gone on writing to this cluster since the failover, and " + harm
	case source.Unknown != "" && !here.Active() && len(here.Own) == 0:
		return "no client has used the other side, which cannot see whether this cluster has clients: " + source.Unknown
	}
	return ""
}

// UndoObstacle says why the plan of an undo must wait, or is empty. tested is set if the only client may have
// been an operator who wrote a test record.
func UndoObstacle(status *link.Status, plan *link.Result) (why string, tested bool) {
	sites := status.Sites()
	if sites == nil || sites.Outdated || sites.Here.Unknown != "" {
		return "the mirror has not seen yet whether clients use this cluster", false
	}
	here := sites.Here.Only(plan.Topics)
	moves := len(here.Own)+len(plan.Replaced) > 0
	if !needsSite(here, &sites.Source, moves) {
		return "", false
	}
	harm := "the command makes it read-only"
	if moves {
		harm += " and moves records to separate topics, which no application reads"
	}
	return stillUsed(here, harm), len(here.Consumers) == 0 && here.OwnOffsets() <= maxTestRecords
}

// usedHere tells whether the guard would stop an undo of the whole mirror.
func (s state) usedHere() bool {
	return needsSite(&s.sites.Here, &s.sites.Source, len(s.sites.Here.Own) > 0)
}

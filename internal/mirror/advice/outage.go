package advice

import (
	"cmp"
	"fmt"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

// withoutSource is for a source that does not answer as itself.
func (s state) withoutSource() Step {
	cause, readOnly := s.sites.Source.Unknown, s.where(isReadOnly)
	switch isOpen := s.Promoted && len(readOnly) == 0; {
	case s.sites.Contact == link.TooOld:
		return Step{Code: Repair, Do: "Upgrade the source. The mirror then goes on by itself.", Why: "Nothing is copied, because " + cause + "."}
	case s.sites.Contact == link.Refuses:
		return Step{
			Code: Repair, Do: "Repair the mirror's login, or the source's certificate.",
			Why:       "A cluster runs at the source's address, but " + cause + ". Fail over only if that cluster has lost its data.",
			Otherwise: "To give the mirror a new login and keep its settings, put the login into a file and run:",
			Instead:   s.mirror("create", append(s.Flags(), "--from-config", "LOGIN.properties")...),
		}
	case isOpen && s.sites.Contact == link.OtherCluster:
		return Step{
			Code: DeleteMirror, Do: "Delete the mirror, and then run 'ottla mirror create' on the new cluster, with this one as --from.",
			Why:      "This cluster has no standby. A new or restored cluster answers at the source's address, and only the old source can be reversed.",
			Commands: s.mirror("delete", "--execute"), Cost: "It loses no record. Afterwards the old source cannot be reversed, if it still exists.",
		}
	case isOpen:
		return Step{
			Code: Wait, Do: "Let the clients use this cluster, and ask for the status again when the source is back.",
			Why:       "This cluster is writable and has no standby, because " + cause + ".",
			Otherwise: "If the source is gone for good, delete the mirror:", Instead: s.mirror("delete"),
		}
	case s.sites.SilentSeconds < failedAfter || len(s.withPartition(func(p link.Partition) bool { return p.Matches })) > 0:
		return wait("The source has not answered the last request.")
	}
	step := s.failover()
	step.Do = "If the source has failed for its clients too, fail over, and then start the clients with this cluster's address."
	step.Why = fmt.Sprintf("The mirror has had no answer for %s: %s.", link.Age(s.sites.SilentSeconds), cause)
	step.Otherwise = "If the clients still reach the source, repair the link or the address, and the mirror goes on. " + step.Otherwise
	return step
}

// failover opens all topics, at the consistent cut if it can.
func (s state) failover() Step {
	step := Step{Code: Failover, Loses: s.where(isReadOnly)}
	var saved string
	if !s.sites.Foreign && s.sites.Contact != link.OtherCluster {
		saved = " A reversal saves those records when the source is back."
	}
	if s.Sync.CutAt != nil && s.sites.CutUnusable == "" && len(s.in(config.Held)) == 0 {
		step.Commands = s.mirror("failover", "--consistent", "--execute")
		step.Cost = fmt.Sprintf("The topics will lack the records written to the source after the consistent cut, which is %s old.%s", link.Age(s.Sync.CutAgeSeconds), saved)
		if early := s.Sync.CutAgeSeconds - s.sites.SilentSeconds; early > behindAfter {
			step.Cost += fmt.Sprintf(" The cut is from %s before the outage: %s.", link.Age(early), cmp.Or(s.Sync.CutHeldBy, "the cause is not known"))
			step.Otherwise = "Without --consistent the topics keep all that has arrived, and applications repeat their work since the cut."
		}
		return step
	}
	var missing int64
	for i := range s.Topics {
		lag, _ := s.Topics[i].Lag()
		missing += lag
	}
	step.Commands, step.Cost = s.mirror("failover", "--execute"), "The topics will lack the records that were not copied"
	if missing > 0 {
		step.Cost += fmt.Sprintf(" (missing offsets: at least %d)", missing)
	}
	step.Cost += ", and groups repeat their last records." + saved
	if s.Consistent {
		step.Cost += " No consistent cut can be opened, so applications with transactions may repeat output."
	}
	return step
}

package delaystart

import (
	"strings"

	"ottla/internal/client"
)

// startCounts are the records of which 'ottla delay start' warns.
type startCounts struct {
	// unchecked may be delivered by a topic that the user may not read, which denied names.
	unchecked int64
	denied    error
	// elsewhere are delivered by a copy with another target.
	elsewhere int64
	keys      keyDoubts
	// The target lacks these deliveries. It has a newer value for superseded, and may have had maybeLost.
	superseded, maybeLost int64
	// gone has PARTITION:OFFSET of those that the delay topic lacks too.
	gone []string
}

// doubts are the warnings of records that would be delivered, and perhaps must not.
func (c *startCounts) doubts(t *client.Topic, target *client.TopicIdentity) (all client.Warnings) {
	w := client.Warning{Code: client.RecordsRepeated, Topic: t.DelayTarget()}
	if w.Records = c.unchecked; w.Records > 0 {
		all = append(all, w.CannotTell(c.denied, "whether another topic delivers %s of %s too", client.CountOf(w.Records, "record"), t.Name))
	}
	if w.Records = c.elsewhere; w.Records > 0 {
		all = append(all, w.Saying("%s gets %s of %s that a restored copy delivers to another target", w.Topic, client.CountOf(w.Records, "record"), t.Name))
	}
	if w.Records, w.Unknown = c.maybeLost, true; w.Records > 0 {
		all = append(all, w.Saying("%s gets %s of %s again, and no longer shows whether the mirror had copied them", w.Topic, client.CountOf(w.Records, "record"), t.Name))
	}
	if w.Code, w.Records = client.ValuesReverted, c.keys.unchecked; w.Records > 0 {
		all = append(all, w.CannotTell(target.Unread, "whether %s of %s replace newer values in %s, which needs DescribeConfigs on it",
			client.CountOf(w.Records, "overdue record"), t.Name, w.Topic))
	}
	return all
}

func (c *startCounts) warnings(t *client.Topic) client.Warnings {
	all := c.keys.warnings(t)
	if w := (client.Warning{Code: client.PendingDeleted, Topic: t.Name, Records: c.superseded}); w.Records > 0 {
		all = append(all, w.Saying("the compacted topic %s lacks %s of %s since the failover, and keeps the newer values of their keys",
			t.DelayTarget(), client.CountOf(w.Records, "record"), t.Name))
	}
	if w := (client.Warning{Code: client.RecordsLost, Topic: t.DelayTarget(), Records: int64(len(c.gone))}); w.Records > 0 {
		all = append(all, w.Saying("%s lacks at least %s that the source had delivered, and that %s no longer has, such as those at %s",
			w.Topic, client.CountOf(w.Records, "record"), t.Name, strings.Join(c.gone[:min(len(c.gone), client.MaxNamed)], ", ")))
	}
	return all
}

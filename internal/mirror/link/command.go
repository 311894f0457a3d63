package link

import "time"

// Command is an operator's request to any broker.
type Command struct {
	Action Action `json:"action"`
	Name   string `json:"name"`
	// Topics are the names of the topics that it is about. None means the whole mirror.
	Topics []string `json:"topics,omitempty"`
	// DryRun only returns the plan.
	DryRun bool `json:"dry_run,omitempty"`

	// Settings and Login are for Create and Check. Without a Login the stored one stays, if the
	// addresses do. Replace allows other settings for a mirror that exists.
	Settings *Settings `json:"settings,omitempty"`
	Login    *Login    `json:"login,omitempty"`
	Replace  bool      `json:"replace,omitempty"`
	// Former and Promotions are for Hold. Promotions has those of the source's topics that are copies of the ones here.
	Former     Former               `json:"former,omitzero"`
	Promotions map[string]Promotion `json:"promotions,omitempty"`
	// Marked is for Release. It has the cuts with markers, by the topic's id in the source and by partition.
	Marked map[string]map[int32]Cut `json:"marked,omitempty"`
	// Positions is for SetBack.
	Positions Groups `json:"positions,omitempty"`
	// Truncations is for Truncate, by topic.
	Truncations map[string]Truncation `json:"truncations,omitempty"`

	// Kept is for Hold, too: the Sync.Kept of the other side.
	Kept map[string]map[string]string `json:"kept_values,omitempty"`
	// So are its Sync.StandbyACLs, and the Link.Home and Link.Reversals of this side.
	StandbyACLs []string `json:"standby_acls,omitempty"`
	Home        bool     `json:"home,omitempty"`
	Reversals   int      `json:"reversals,omitempty"`

	// AcceptLoss lets Resume go on behind records that the source has removed.
	AcceptLoss bool `json:"accept_loss,omitempty"`
	// SaveRecords lets Undo go on although topics have taken records since their promotion.
	SaveRecords bool `json:"save_records,omitempty"`
	// ActiveGroups lets Promote go on while groups have members in the source.
	ActiveGroups bool `json:"active_groups,omitempty"`
	// LocalOffsets lets Promote go on although groups have read here, and no longer follow the source.
	LocalOffsets bool `json:"local_offsets,omitempty"`
	// LaggingOutputs lets Promote open some topics although the others may lack what their groups have written.
	LaggingOutputs bool `json:"lagging_outputs,omitempty"`

	// Consistent lets Failover set the groups to the cut of ChooseCut.
	Consistent bool `json:"consistent,omitempty"`

	// Partition and Offset say where Verify begins, in the only one of Topics.
	Partition int32 `json:"partition,omitempty"`
	Offset    int64 `json:"offset,omitempty"`
}

// Action is the kind of a Command.
type Action string

// The actions.
const (
	Create   Action = "create"
	Check    Action = "check"
	Pause    Action = "pause"
	Resume   Action = "resume"
	Promote  Action = "promote"
	Failover Action = "failover"
	Delete   Action = "delete"
	// Verify must be sent to the partition's leader.
	Verify Action = "verify"
	// Hold is Create for a reversal: it also closes the existing Topics to producers.
	// Truncate cuts off what only they have. Release lets them follow the source.
	Hold     Action = "hold"
	Truncate Action = "truncate"
	Release  Action = "release"
	// FirstPositions asks the other side of a reversal where the groups began there. SetBack gives those to the held topics.
	FirstPositions Action = "first-positions"
	SetBack        Action = "set-back"
	// ChooseCut pauses the mirror for a failover to its newest consistent cut.
	ChooseCut Action = "choose-cut"
	// Undo closes promoted topics to producers again. After Truncate, FollowAgain lets them follow the source.
	Undo        Action = "undo"
	FollowAgain Action = "follow-again"
)

// Result is the answer to a Command.
type Result struct {
	// Error is why the command failed as a whole.
	Error string `json:"error,omitempty"`
	// Topics are those that the command changes, or would change.
	Topics     []string `json:"topics"`
	Partitions int      `json:"partitions"`
	Groups     int      `json:"groups"`
	// Obstacles have kept the command from acting. Notices have not.
	Obstacles []string `json:"obstacles"`
	Notices   []string `json:"notices"`
	// OutdatedGroups says of each group why it may repeat or skip records after Promote. Only other actions leave it nil.
	OutdatedGroups map[string]string `json:"outdated_groups,omitzero"`
	// Done tells whether the command has acted.
	Done bool `json:"done"`

	// Own is the Site.Own that Undo has found here. Replaced are the topics that it saves whole.
	Own      map[string]int64 `json:"own_offsets,omitempty"`
	Replaced []string         `json:"replaced,omitempty"`

	Verified *Verified `json:"verified,omitempty"`
	// Positions is the answer to FirstPositions.
	Positions Groups `json:"positions,omitempty"`
	// CutAt is the time of a consistent cut. ChooseCut and Undo return what is to be cut off.
	CutAt       *time.Time            `json:"cut_at,omitempty"`
	Truncations map[string]Truncation `json:"truncations,omitempty"`
}

// Verified is the result of comparing a part of a partition.
type Verified struct {
	// Next is the offset at which to go on, unless it has reached End.
	Next int64 `json:"next_offset"`
	End  int64 `json:"end_offset"`
	// Records counts those that are equal on both sides.
	Records int64 `json:"records"`
	// Difference names the first one, which is at DiffersAt.
	Difference string `json:"difference,omitempty"`
	DiffersAt  int64  `json:"differs_at,omitempty"`
	// Notices name what differs without being a fault. Those of partition 0 include the topic's configs.
	Notices []string `json:"notices,omitempty"`
}

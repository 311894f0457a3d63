package console

import (
	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/health"
)

// addBucket adds the panel of tiering and backup, if there is anything to tell.
func (v *visit) addBucket(b *health.Bucket) {
	if !b.Configured && len(b.Warnings) == 0 {
		return
	}
	p := v.add("Object storage", nil)
	if p.Command = hint("cluster health"); b.Configured {
		p.Stats = []stat{
			{"In the bucket", display.Size(b.RemoteBytes), Path + "topics?sort=-REMOTE", false},
			{"To upload", display.Size(b.LagBytes), Path + "topics?sort=-UPLOAD-LAG", false},
		}
	}
	if b.Backup != nil {
		p.Stats = append(p.Stats, stat{"Last restore point", display.LastPoint(b.Backup), Path + "cluster", b.Backup.Overdue})
	}
	for _, warning := range b.Warnings {
		p.Error += warning.String() + "\n"
	}
}

// remoteCells are the columns REMOTE and UPLOAD-LAG.
func remoteCells(use health.BucketUse, tiered bool) (remote, lag cell) {
	switch {
	case !tiered:
		return emptyCell, emptyCell
	case use.Unknown > 0:
		return textCell("unknown"), textCell("unknown")
	}
	return sizeCell(use.RemoteBytes), cell{Text: display.UploadLag(use), value: float64(use.LagBytes)}
}

func (c *call) showTiers(topic client.Topic) {
	c.addFacts([]fact{{"TIERED", textCell(display.Bucket(topic.Bucket))}})
	t := newTableData("#PARTITION", "#LOCAL-START", "#REMOTE-END", "#LOCAL", "#REMOTE", "#UPLOAD-LAG", "ERROR")
	for _, p := range topic.Partitions {
		if b := p.Bucket; b != nil {
			remote, lag := remoteCells(b.BucketUse, true)
			t.add(numberCell(p.Partition), offsetCell(b.LocalStart), offsetCell(b.RemoteEnd), sizeCell(b.LocalBytes), remote, lag, styledCell(b.Error, "doc"))
		}
	}
	c.addTable(t)
}

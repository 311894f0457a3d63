package console

import (
	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/health"
)

func bucketStats(b *health.Bucket) (stats []stat) {
	if b.Configured {
		remote, _ := remoteCells(b.BucketUse, true)
		stats = []stat{
			{"In the bucket", remote.Text, Path + "topics?sort=-REMOTE", false},
			{"To upload", display.Size(b.LagBytes), Path + "topics?sort=-UPLOAD-LAG", false},
		}
	}
	if b.Backup != nil {
		stats = append(stats, stat{"Last restore point", display.LastPoint(b.Backup), Path + "cluster", b.Backup.Overdue})
	}
	return stats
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

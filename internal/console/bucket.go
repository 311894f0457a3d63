package console

import (
	"fmt"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/health"
)

// bucketStats takes whether some leaders have not answered.
func bucketStats(b *health.Bucket, partial bool) (stats []stat) {
	if partial = partial || b.Unknown > 0; b.Configured {
		stats = []stat{
			{"In the bucket", sizeCell(b.StoredBytes()).atLeastIf(partial).Text, Path + "topics?sort=-REMOTE", false},
			{"To upload", sizeCell(b.LagBytes).atLeastIf(partial).Text, Path + "topics?sort=-UPLOAD-LAG", false},
		}
	}
	if b.Backup != nil {
		stats = append(stats, stat{"Last restore point", display.LastPoint(b.Backup), Path + "cluster", b.Backup.Overdue})
	}
	if b.Backup != nil && b.Points != nil {
		stats = append(stats, stat{"Last whole point", display.WholePoint(b.Points), Path + "cluster", !b.Points.WholeKnown})
	}
	return stats
}

func (c *call) showPoints() error {
	points, err := client.DescribePoints(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	if points == nil || len(points.Series) == 0 {
		c.addText("No restore points are known. They need ottla.backup.enable=true.")
		return nil
	}
	c.addFacts([]fact{{"LAST WHOLE POINT", textCell(display.WholePoint(points))}, {"IN THE BUCKET", sizeCell(points.Bytes)}})
	t := newTableData("FIRST-POINT", "LAST-POINT", "#POINTS", "CHECK")
	for _, s := range points.Series {
		check := textCell("not checked yet")
		if s.Broken > 0 {
			check = styledCell(fmt.Sprint(s.Broken, " cannot be restored whole"), "state bad")
		} else if s.Checked {
			check = styledCell("whole", "state good")
		}
		t.add(textCell(display.Time(&s.From)), textCell(display.Time(&s.To)), numberCell(s.Points), check)
	}
	c.addTable(t)
	return nil
}

// remoteCells are the columns REMOTE and UPLOAD-LAG.
func remoteCells(use health.BucketUse, tiered bool) (remote, lag cell) {
	switch {
	case !tiered:
		return emptyCell, emptyCell
	case use.Unknown > 0:
		return unknownCell, unknownCell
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

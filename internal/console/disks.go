package console

import (
	"fmt"
	"strings"
	"time"

	"ottla/internal/client/display"
)

// Disk is the work of the log dirs on one device.
type Disk struct {
	Dirs []string
	// FlushLatency is 0 on a disk that has not flushed lately. BaseLatency is that without background work.
	FlushLatency, BaseLatency time.Duration
	JournalBytes              int64
	JournalBypassed           bool
	Kinds                     []DiskIO
}

// DiskIO has the totals of one kind of I/O since the node's start.
type DiskIO struct {
	Kind              string
	Operations, Bytes int64
	Waited            time.Duration
}

func (v *visit) disks() {
	disks, err := v.Node.Disks(v.user)
	if err != nil {
		v.add("Disks", err)
	}
	for _, d := range disks {
		t := newTableData("I/O SINCE THE START", "#OPERATIONS", "#SIZE", "#MEAN WAIT")
		for _, k := range d.Kinds {
			t.add(textCell(k.Kind), numberCell(k.Operations), sizeCell(k.Bytes), latencyCell(k.Waited/time.Duration(max(k.Operations, 1))))
		}
		v.add("Disk of "+strings.Join(d.Dirs, ", "), nil, block{Facts: d.facts()}, v.table(t))
	}
}

func (d *Disk) facts() []fact {
	journal := "none"
	if d.JournalBytes > 0 {
		journal = display.Size(d.JournalBytes)
	}
	if d.JournalBypassed {
		journal += ", bypassed: the disk is too busy to write records twice"
	}
	return []fact{{"FLUSH", latencyCell(d.FlushLatency)}, {"WITHOUT BACKGROUND WORK", latencyCell(d.BaseLatency)}, {"JOURNAL", textCell(journal)}}
}

func latencyCell(d time.Duration) cell {
	if d == 0 {
		return emptyCell
	}
	c := numberCell(d.Microseconds()) // it sorts as a number
	c.Text = fmt.Sprintf("%.2f ms", d.Seconds()*1e3)
	return c
}

package placement

import (
	"fmt"
	"testing"
)

func TestPlansByNumbersKeepToTheRoom(t *testing.T) {
	// Broker 1 has partitions of these sizes, and brokers 2 and 3 are empty.
	cluster := func(two, three Broker, sizes ...int64) (c Cluster) {
		two.ID, three.ID = 2, 3
		c.Brokers = []Broker{{ID: 1}, two, three}
		for i, size := range sizes {
			c.Partitions = append(c.Partitions, Partition{Topic: "t", Index: int32(i), Replicas: []int32{1}, Load: Load{Bytes: size}})
		}
		return c
	}
	room := func(bytes int64) Broker { return Broker{Room: bytes, Measured: true} }
	receivers := func(moves []Move, err error) string {
		if err != nil {
			return err.Error()
		}
		var ids []int32
		for _, m := range moves {
			ids = append(ids, m.Added()...)
		}
		return fmt.Sprint(ids)
	}
	for name, row := range map[string][2]string{
		"enough room":     {receivers(cluster(room(900), room(90), 10, 10, 10, 10).Drain(1)), "[2 3 2 3]"},
		"a small disk":    {receivers(cluster(room(900), room(15), 10, 10, 10, 10).Drain(1)), "[2 3 2 2]"},
		"headroom kept":   {receivers(cluster(room(900), room(21), 10, 10, 10, 10).Drain(1)), "[2 3 2 2]"},
		"headroom needed": {receivers(cluster(room(21), room(21), 10, 10, 10, 10).Drain(1)), "[2 3 2 3]"},
		"largest first":   {receivers(cluster(room(100), room(30), 20, 90).Drain(1)), "[3 2]"},
		"not measured":    {receivers(cluster(Broker{}, room(-1), 10, 10).Drain(1)), "[2 2]"},
		"several disks":   {receivers(cluster(Broker{Room: 15, Spare: 30, Measured: true}, room(-1), 10, 10, 10).Drain(1)), "[2 2 2]"},
		"no room":         {receivers(cluster(room(5), room(15), 10, 10).Drain(1)), "t [1] has 10 bytes, and there is no room for it on broker 2 or broker 3"},
		"resize":          {receivers(cluster(room(900), room(5), 10, 10).Resize(2, "t")), "[2 2]"},
		"add":             {receivers(cluster(room(900), room(21), 10, 10, 10, 10).Balance(3), nil), "[3]"},
	} {
		if row[0] != row[1] {
			t.Errorf("%s: %s, want %s", name, row[0], row[1])
		}
	}
}

package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

func TestRelativeLogDirsAreAbsoluteOnTheWire(t *testing.T) {
	withNode(t, map[string]string{"log.dirs": "/data,more"}, func(t *testing.T, x *fixture) {
		x.h.WorkDir = "/home"
		x.topic("t", 1)
		dirs := ask[*kmsg.DescribeLogDirsResponse](x, 4, kmsg.NewPtrDescribeLogDirsRequest()).Dirs
		if len(dirs) != 2 || dirs[0].Dir != "/data" || dirs[1].Dir != "/home/more" {
			t.Errorf("described as %+v", dirs)
		}
		for dir, want := range map[string]protocol.Code{"/home/more": protocol.None, "more": protocol.None, "/more": protocol.LogDirNotFound} {
			req := &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
				Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}},
			}}}
			wantCode(t, dir, ask[*kmsg.AlterReplicaLogDirsResponse](x, 2, req).Topics[0].Partitions[0].ErrorCode, want)
		}
	})
}

func TestMovesToSeveralDirsAreAnsweredByTopic(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		x.topic("t", 2)
		req := &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
			{Dir: "/a", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}}},
			{Dir: "/b", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{1}}}},
		}}
		if topics := ask[*kmsg.AlterReplicaLogDirsResponse](x, 2, req).Topics; len(topics) != 1 || len(topics[0].Partitions) != 2 {
			t.Errorf("answered as %+v", topics)
		}
	})
}

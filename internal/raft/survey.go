package raft

import (
	"cmp"
	"log/slog"
	"path/filepath"
	"slices"

	"ottla/internal/record"
	"ottla/internal/vfs"
)

// Folder is what the files of a metadata log tell without applying its records.
type Folder struct {
	// Started tells that a node has run on the folder.
	Started bool
	// KafkaLast proves that the last one was Apache Kafka, and OttlaOnce that Ottla was one
	// of them. Both may be false.
	KafkaLast, OttlaOnce bool
	// Static tells that the voters are not recorded (kraft.version 0).
	Static bool
	// Alone tells that the node is the only voter. Otherwise a controller needs Adopt
	// after Kafka, which Unadopted proves.
	Alone, Unadopted bool
	// Voters are node ids; nil if they could not be read.
	Voters []int32
	// Err is the error of Open for an observer, NotVoter an additional one for a node that must vote.
	Err, NotVoter error
}

// Survey does the checks of Open, and changes nothing.
func Survey(fsys vfs.FS, dir string, self ReplicaKey, codecs *record.Codecs) (f Folder) {
	if formatted, err := Formatted(fsys, dir); !formatted {
		return Folder{Err: cmp.Or(err, readOwnProgress(fsys, dir, self).checkEmpty(filepath.Join(dir, TopicPartition)))}
	}
	o := &Options{NodeID: self.NodeID, DirectoryID: self.DirectoryID, inspect: true}
	s := &store{fs: fsys, folder: filepath.Join(dir, TopicPartition), logger: slog.New(slog.DiscardHandler), codecs: codecs}
	l := &loading{store: s, options: o, self: self}
	if f.Err = l.read(); f.Err != nil {
		return f
	}
	// Kafka stores the leader of each epoch that has records, and as the leader no vote.
	ledByOttla := l.vote.leader == self.NodeID && l.vote.votedFor(self.NodeID)
	f.Started, f.KafkaLast = l.vote.found, l.vote.leader != noLeader && !ledByOttla
	f.OttlaOnce = !f.KafkaLast && l.scan.end() > 0 && l.scan.index.lastTerm() == l.vote.epoch
	if f.Err = l.choose(); f.Err != nil {
		return f
	}
	f.OttlaOnce, f.Static, f.NotVoter = f.OttlaOnce || l.snapshot.anchored, l.static, l.checkVoter()
	if l.vote.adopted {
		f.KafkaLast = l.vote.found && !l.vote.marked
	}
	f.Alone, f.Unadopted = l.alone(), l.unadopted()
	for _, v := range l.report().Voters {
		f.Voters = append(f.Voters, v.VoterID)
	}
	if f.Err = l.place(); f.Err == nil {
		f.Err = l.checkVote()
	}
	return f
}

// SurveyBroker is Survey for a node with Options.BrokerOnly. A folder with an error is not
// Started. For one that is, inspect applies its records.
func SurveyBroker(fsys vfs.FS, dir string, self ReplicaKey, codecs *record.Codecs) (f Folder, inspect func() (*Inspection, error)) {
	if formatted, err := Formatted(fsys, dir); !formatted {
		return Folder{Err: err}, nil
	}
	s := &store{fs: fsys, folder: filepath.Join(dir, TopicPartition), logger: slog.New(slog.DiscardHandler), codecs: codecs}
	l := &loading{store: s, options: &Options{NodeID: self.NodeID, DirectoryID: self.DirectoryID, Observe: true, BrokerOnly: true, inspect: true}, self: self}
	for _, step := range []func() error{l.read, l.choose, l.place, l.checkVote} {
		if f.Err = step(); f.Err != nil {
			return f, nil
		}
	}
	led, voted := l.vote.leader == self.NodeID, l.vote.votedFor(self.NodeID)
	f = Folder{Started: l.vote.found, KafkaLast: l.vote.leader != noLeader && (!led || !voted), OttlaOnce: l.snapshot.anchored, Static: l.static}
	for _, v := range l.lastVoters().Voters {
		f.Voters = append(f.Voters, v.VoterID)
	}
	if f.Voters == nil {
		if f.Voters = l.vote.listed; (led || voted) && !slices.Contains(f.Voters, self.NodeID) {
			f.Voters = append(f.Voters, self.NodeID)
		}
	}
	return f, func() (*Inspection, error) {
		img, err := l.fold()
		if err != nil {
			return nil, err
		}
		in := l.inspection(img)
		in.Voters = f.Voters
		return in, nil
	}
}

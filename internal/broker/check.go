package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Problem is something in the log dirs that Ottla cannot serve.
type Problem struct {
	Err    error
	Remedy string
}

func (p Problem) Error() string { return p.Err.Error() + ": " + p.Remedy }
func (p Problem) Unwrap() error { return p.Err }

// DataCheck decides whether a node may start on its log dirs, for Start and for `ottla storage
// check`. It changes nothing.
//
// What Apache Kafka left is taken over whole or not at all, because Kafka can still serve it.
// What Ottla has served is served again as far as possible, so a start skips those checks.
type DataCheck struct {
	FS     vfs.FS
	Codecs *record.Codecs
	// Dirs have passed CheckDirs. MetadataDir is one of them.
	Dirs        []SurveyedDir
	MetadataDir *SurveyedDir
	NodeID      int32
	// Config is that of the node that starts, nil if none does.
	Config *config.Broker
	// Visit, if set, gets the records of the topics of groups and transactions.
	Visit func(topic string, key, value []byte)

	// Problems prevent the start. Tolerated would prevent a takeover.
	Problems, Tolerated []Problem
	// Metadata is nil if it was not read.
	Metadata *raft.Inspection

	takeover bool
}

// checkData is the last step of a start before it writes.
func (n *Node) checkData(ctx context.Context) error {
	c := DataCheck{FS: n.env.FS, Codecs: n.codecs, Dirs: SurveyDirs(n.env.FS, allDirs(n.static)), NodeID: n.static.NodeID, Config: n.static}
	if _, err := knownClusterID(n.static, c.Dirs); err != nil {
		return err
	}
	for i, d := range c.Dirs {
		if err := checkUnlocked(c.FS, d.Path); err != nil {
			return err
		}
		if filepath.Clean(d.Path) == filepath.Clean(n.static.MetadataLogDir) {
			c.MetadataDir = &c.Dirs[i]
		}
	}
	errs := []error{c.Run(ctx)}
	for _, p := range c.Problems {
		errs = append(errs, p)
	}
	return errors.Join(errs...)
}

// checkUnlocked fails if another node runs in a dir. Other errors are left to the Manager.
func checkUnlocked(fsys vfs.FS, dir string) error {
	file := filepath.Join(dir, logfile.LockFile)
	if _, err := fsys.Stat(file); err == nil {
		switch lock, err := fsys.Lock(file); {
		case err == nil:
			return lock.Close()
		case errors.Is(err, vfs.ErrLocked):
			return fmt.Errorf("log dir %s: %w", dir, err)
		}
	}
	return nil
}

// Run fills in the results. Its error is that of ctx.
func (c *DataCheck) Run(ctx context.Context) error {
	d := c.MetadataDir
	if d.Err != nil {
		c.refuse("the node cannot run without it", "metadata.log.dir %s is not an online log dir: %w", d.Path, d.Err)
	}
	if d.Meta == nil {
		return nil
	}
	self := raft.ReplicaKey{NodeID: c.NodeID, DirectoryID: d.Meta.DirectoryID}
	if done, err := c.brokerOnly(ctx, self); done {
		return err
	}
	folder := raft.Survey(c.FS, d.Path, self, c.Codecs)
	served := folder.OttlaOnce || slices.ContainsFunc(c.Dirs, func(d SurveyedDir) bool { return d.OttlaFiles })
	c.takeover = folder.KafkaLast || folder.Started && !served
	if c.quorum(&folder); len(c.Problems) > 0 || c.Config != nil && served && !c.takeover {
		return nil
	}
	in, err := raft.Inspect(c.FS, d.Path, self, c.Codecs)
	if err != nil {
		c.unreadableMetadata(err)
		return ctx.Err()
	}
	c.Metadata = in
	c.features(in.Image, served)
	c.brokers(in.Image)
	c.tieredTopics(in.Image)
	return c.partitions(ctx, in.Image)
}

func (c *DataCheck) refuse(remedy, format string, args ...any) {
	c.Problems = append(c.Problems, Problem{fmt.Errorf(format, args...), remedy})
}

func (c *DataCheck) refuseTakeover(remedy, format string, args ...any) {
	if c.takeover {
		c.refuse(remedy, format, args...)
	} else {
		c.Tolerated = append(c.Tolerated, Problem{fmt.Errorf(format, args...), remedy})
	}
}

const onlySingleNode = "Ottla takes over only a single node that is broker and controller; a node of a larger cluster must stay Kafka's"

func (c *DataCheck) quorum(f *raft.Folder) {
	mustVote := slices.Equal(f.Voters, []int32{c.NodeID})
	if c.Config != nil {
		mustVote = c.Config.Standalone()
	}
	switch {
	case errors.Is(f.Err, raft.ErrNotVoter):
		c.refuse(onlySingleNode, "%w", f.Err)
	case c.takeover && f.Voters != nil && !slices.Equal(f.Voters, []int32{c.NodeID}):
		c.refuse(onlySingleNode, "the quorum has the voters %v, and this is node %d", f.Voters, c.NodeID)
	case f.NotVoter != nil && (mustVote || c.takeover):
		c.refuse("if the node is a voter, meta.properties must be as it left it, with its directory.id", "%w", f.NotVoter)
	case f.Err != nil:
		c.unreadableMetadata(f.Err)
	case c.Config == nil:
	case len(c.Config.Controllers) > 1 && c.takeover && f.Static:
		c.refuse("name only this node, or first let Kafka upgrade to kraft.version 1", "several controllers are configured, but the voters of kraft.version 0 cannot change")
	}
}

func (c *DataCheck) unreadableMetadata(err error) {
	c.refuse("if it is damaged, restore its folder from a backup", "the metadata log cannot be opened: %w", err)
}

func (c *DataCheck) features(img *metadata.Image, served bool) {
	supported := map[string]metadata.FeatureLevels{}
	for _, f := range metadata.SupportedFeatures() {
		supported[f.Name] = f
	}
	for name, level := range img.Features() {
		switch f, known := supported[name]; {
		case !known && served:
			c.refuseTakeover("serve it with the program that wrote it", "Ottla does not know the feature %s", name)
		case !known || level < f.Min || level > f.Max:
			c.refuse("serve it with the program that wrote it", "the feature %s is at level %d; Ottla serves %d to %d", name, level, f.Min, f.Max)
		}
	}
}

// brokers looks for other brokers, and for log dirs of this one that were not named.
func (c *DataCheck) brokers(img *metadata.Image) {
	others := 0
	for b := range img.Brokers() {
		if b.ID != c.NodeID {
			others++
		}
	}
	if others > 0 && c.takeover {
		c.refuse("Ottla takes over only a single node; remove the others first (kafka-reassign-partitions, then kafka-cluster unregister)", "%d other brokers are registered", others)
	}
	c.logDirs(img)
}

func (c *DataCheck) logDirs(img *metadata.Image) {
	for _, id := range cmp.Or(img.Broker(c.NodeID), &metadata.Broker{}).LogDirs {
		if !slices.ContainsFunc(c.Dirs, func(d SurveyedDir) bool { return d.Meta != nil && d.Meta.DirectoryID == id }) {
			c.refuseTakeover("name all log dirs; one whose meta.properties was lost needs that directory.id there; to give it up, start the program that ran last once without it",
				"the node had another log dir, with the directory.id %s", metadata.FormatUUID(id))
		}
	}
}

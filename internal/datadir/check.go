// Package datadir looks at the log dirs of a node that does not run: whose they are, whether
// Ottla can serve them, and how a quorum is recovered from them.
//
// Start reading at Check, then identity.go and recovery.go.
package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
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

// Check decides whether a node may start on its log dirs, for its start and for `ottla storage
// check`. It changes nothing.
//
// What Apache Kafka left is taken over whole or not at all, because Kafka can still serve it.
// What Ottla has served is served again as far as possible, so a start skips those checks.
type Check struct {
	FS     vfs.FS
	Codecs *record.Codecs
	// Dirs have passed CheckDirs. MetadataDir is one of them.
	Dirs        []Dir
	MetadataDir *Dir
	NodeID      int32
	// Config is that of the node that starts, nil if none does.
	Config *config.Broker
	// State tells whether the files may change meanwhile.
	State State
	// Visit, if set, gets the records of the topics of groups and transactions.
	Visit func(topic string, key, value []byte)

	// Problems prevent the start. Tolerated would prevent a takeover.
	Problems, Tolerated []Problem
	// Metadata is nil if it was not read.
	Metadata *raft.Inspection
	// Damage is set if the start must fetch the metadata log again from the other voters.
	Damage *raft.CorruptError
	// Adopts tells that the start waits until all voters run Ottla.
	Adopts bool
	// Takeover tells that Kafka was the last to serve the dirs.
	Takeover bool
}

// State is that of the process that has served the log dirs last.
type State int

// The states.
const (
	Stopped State = iota
	MayRun
)

// CheckStart runs the check for a node that is about to start. The Check is nil if the log dirs are not its own.
func CheckStart(ctx context.Context, fsys vfs.FS, codecs *record.Codecs, cfg *config.Broker, state State) (c *Check, err error) {
	_ = state.whileFilesVanish(func() error { // that of the last attempt is returned
		c, err = checkStart(ctx, fsys, codecs, cfg, state)
		return err
	})
	return c, err
}

// whileFilesVanish repeats a read a few times, if a running node has deleted a file between its listing and its opening.
func (s State) whileFilesVanish(read func() error) (err error) {
	const attempts = 3
	for range attempts {
		if err = read(); s == Stopped || !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

func checkStart(ctx context.Context, fsys vfs.FS, codecs *record.Codecs, cfg *config.Broker, state State) (*Check, error) {
	c := &Check{FS: fsys, Codecs: codecs, Dirs: Survey(fsys, Paths(cfg)), NodeID: cfg.NodeID, Config: cfg, State: state}
	if _, err := ClusterID(cfg, c.Dirs); err != nil {
		return nil, err
	}
	for i, d := range c.Dirs {
		if state == Stopped { // to try the lock would keep out a node that starts just now
			if err := checkUnlocked(fsys, d.Path); err != nil {
				return nil, err
			}
		}
		if filepath.Clean(d.Path) == filepath.Clean(cfg.MetadataLogDir) {
			c.MetadataDir = &c.Dirs[i]
		}
	}
	errs := []error{c.Run(ctx)}
	for _, p := range c.Problems {
		errs = append(errs, p)
	}
	return c, errors.Join(errs...)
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
func (c *Check) Run(ctx context.Context) error {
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
	served := folder.OttlaOnce || slices.ContainsFunc(c.Dirs, func(d Dir) bool { return d.OttlaFiles })
	c.Takeover = folder.KafkaLast || folder.Started && !served
	if c.mayFetchAgain(folder.Err, served) {
		return nil
	}
	c.quorum(&folder)
	if len(c.Problems) > 0 || c.Config != nil && served && !c.Takeover {
		return nil
	}
	in, err := raft.Inspect(c.FS, d.Path, self, c.Codecs)
	if err != nil {
		c.unreadableMetadata(err)
		return ctx.Err()
	}
	c.Metadata = in
	c.features(in.Image, served)
	c.logDirs(in.Image)
	c.tieredTopics(in.Image)
	c.topicConfigs(in.Image)
	return c.partitions(ctx, in.Image)
}

// mayFetchAgain sets Damage if err is damage to a folder of Ottla, and the node has other controllers to ask.
func (c *Check) mayFetchAgain(err error, served bool) bool {
	return c.Config != nil && !c.Config.Standalone() && served && !c.Takeover && errors.As(err, &c.Damage)
}

func (c *Check) refuse(remedy, format string, args ...any) {
	c.Problems = append(c.Problems, Problem{fmt.Errorf(format, args...), remedy})
}

func (c *Check) refuseTakeover(remedy, format string, args ...any) {
	if c.Takeover {
		c.refuse(remedy, format, args...)
	} else {
		c.Tolerated = append(c.Tolerated, Problem{fmt.Errorf(format, args...), remedy})
	}
}

func (c *Check) quorum(f *raft.Folder) {
	voter := slices.Contains(f.Voters, c.NodeID)
	mustVote := voter && len(f.Voters) == 1
	if c.Config != nil {
		mustVote = c.Config.Standalone()
	}
	c.Adopts = !f.Alone && (c.Takeover || f.Unadopted)
	switch {
	case errors.Is(f.Err, raft.ErrNotVoter):
		c.refuse("set process.roles=broker, as under Kafka", "%w", f.Err)
	case f.NotVoter != nil && (mustVote || c.Takeover && voter && !f.Static):
		c.refuse("for a voter, put the directory.id that the quorum knows into meta.properties. For any other node, give its process.roles and the addresses of the controllers", "%w", f.NotVoter)
	case f.Err != nil:
		c.unreadableMetadata(f.Err)
	case c.Adopts && c.MetadataDir.Meta.DirectoryID == metadata.UUID{}:
		c.refuse("first run Kafka 3.9 or later on it", "meta.properties in %s has no directory.id", c.MetadataDir.Path)
	case c.Config == nil:
	case c.Adopts && len(c.Config.ControllerListenerNames) == 0:
		c.refuse("use the server.properties of Kafka", "the quorum has the voters %v, but this node has no controller listener", f.Voters)
	case f.Static && (c.Adopts || c.Takeover && len(c.Config.Controllers) > 1) && !sameVoters(c.Config.Voters, f.Voters):
		c.refuse("list exactly these in controller.quorum.voters, or first let Kafka upgrade to kraft.version 1", "the voters are %v, and the voters of kraft.version 0 cannot change", f.Voters)
	}
}

func sameVoters(configured []config.Voter, ids []int32) bool {
	return len(configured) == len(ids) && !slices.ContainsFunc(configured, func(v config.Voter) bool { return !slices.Contains(ids, v.ID) })
}

func (c *Check) unreadableMetadata(err error) {
	folder := filepath.Join(c.MetadataDir.Path, raft.TopicPartition)
	remedy := "if it is damaged and the other voters have a leader, move " + folder + " out of the log dir, so that the node fetches it again. " +
		"If this is the only voter, run 'ottla quorum recover' to go on with the metadata before the damage. " +
		"Or take that folder from a backup and delete " + filepath.Join(c.MetadataDir.Path, raft.ProgressFile) + ", or use 'ottla restore'"
	c.refuse(remedy, "the metadata log cannot be opened: %w", err)
}

func (c *Check) features(img *metadata.Image, served bool) {
	if img.MigratesFromZooKeeper() {
		c.refuseTakeover("finalize the migration with Kafka first", "the cluster is migrating from ZooKeeper")
	}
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

// logDirs looks for log dirs of this broker that were not named.
func (c *Check) logDirs(img *metadata.Image) {
	for _, id := range cmp.Or(img.Broker(c.NodeID), &metadata.Broker{}).LogDirs {
		if !slices.ContainsFunc(c.Dirs, func(d Dir) bool { return d.Meta != nil && d.Meta.DirectoryID == id }) {
			c.refuseTakeover("name all log dirs. If one has lost its meta.properties, write that directory.id into a new one. "+
				"To give the log dir up, start the program that ran last once without it",
				"the node had another log dir, with the directory.id %s", metadata.FormatUUID(id))
		}
	}
}

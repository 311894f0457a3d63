package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/datadir"
	"ottla/internal/group"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/txn"
	"ottla/internal/vfs"
)

func storageCheck(app *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "check DIR…",
		Short: "Check whether 'ottla serve' can use the data of a stopped node",
		Long: `Check whether 'ottla serve' can use the log dirs of a stopped node, Apache Kafka's
or Ottla's. The command shows the node and cluster, the content, and what Ottla would
ignore or do differently from Kafka. Pass all log dirs of the node. Nothing is changed.

A problem is something that makes 'ottla serve' refuse to start; the output says
what to do about it. A note is a difference. Ottla keeps everything that it ignores,
and Kafka can use it again. 'ottla storage verify' checks the records themselves.

Exit code 0: Ottla can use the data; 1: it cannot; 2: invalid arguments.`,
		Args:    cli.UsageArgs(cobra.MinimumNArgs(1)),
		Example: "  ottla storage check /var/lib/kafka/data\n  ottla storage check /disk1/kafka /disk2/kafka --format json",
		RunE: func(cmd *cobra.Command, args []string) error {
			return check(cmd.Context(), app, vfs.OS{}, args)
		},
	}
}

// checked is the result of the check.
type checked struct {
	Dirs     []checkedDir     `json:"dirs"`
	Servable bool             `json:"servable"`
	Node     *int32           `json:"nodeId"`
	Cluster  string           `json:"clusterId"`
	Clean    bool             `json:"cleanShutdown"`
	Features map[string]int16 `json:"features"`
	// MetadataVersion is the name of the level, "" if unknown.
	MetadataVersion string     `json:"metadataVersion"`
	Counts          checkCount `json:"counts"`
	// Ignored counts what Ottla ignores but keeps for Kafka, by
	// datadir.Ignored.Name.
	Ignored  map[string]int `json:"ignored"`
	Problems []finding      `json:"problems"`
	Notes    []finding      `json:"notes"`
}

type checkedDir struct {
	Path        string `json:"path"`
	DirectoryID string `json:"directoryId"`
	Partitions  int    `json:"partitions"`
	MetadataLog bool   `json:"metadataLog"`
	Clean       bool   `json:"cleanShutdown"`
}

// checkCount counts the contents of the log dirs.
type checkCount struct {
	Topics           int `json:"topics"`
	Partitions       int `json:"partitions"`
	Groups           int `json:"groups"`
	ShareGroups      int `json:"shareGroups"`
	StreamsGroups    int `json:"streamsGroups"`
	OpenTransactions int `json:"openTransactions"`
}

// finding is a problem or a note: a description, and a remedy or consequence.
type finding struct {
	What   string `json:"what"`
	Advice string `json:"advice"`
}

func check(ctx context.Context, app *cli.App, fsys vfs.FS, paths []string) error {
	c := &checker{fs: fsys, result: &checked{Features: map[string]int16{}, Ignored: map[string]int{}, Problems: []finding{}, Notes: []finding{}}}
	err := c.run(ctx, paths)
	if err != nil {
		return err
	}
	r := c.result
	r.Servable = len(r.Problems) == 0
	if err := app.Print(r, r.print); err != nil {
		return err
	}
	if !r.Servable {
		return cli.ErrItems
	}
	return nil
}

// checker checks the log dirs of one node.
type checker struct {
	fs     vfs.FS
	result *checked
	dirs   []datadir.Dir
	// metadataDir is the index of the log dir that contains the metadata log.
	metadataDir int
	image       *metadata.Image
}

func (c *checker) problem(remedy, format string, args ...any) {
	c.result.Problems = append(c.result.Problems, finding{fmt.Sprintf(format, args...), remedy})
}

func (c *checker) note(remedy, format string, args ...any) {
	c.result.Notes = append(c.result.Notes, finding{fmt.Sprintf(format, args...), remedy})
}

// run fills in the result. It returns an error only if the data could not be
// checked: a dir is missing, in use, or unreadable.
func (c *checker) run(ctx context.Context, paths []string) error {
	for _, path := range paths {
		if _, err := c.fs.Stat(path); err != nil {
			return err
		}
		unlock, err := lockDir(c.fs, path)
		if errors.Is(err, vfs.ErrLocked) {
			return fmt.Errorf("a node is running in %s: stop it first (%s is locked)", path, lockFile)
		}
		if err != nil {
			return err
		}
		defer unlock()
	}
	c.dirs = datadir.Survey(c.fs, paths)
	c.describeDirs()
	for i := range c.dirs {
		var corrupt *logfile.CorruptError
		if err := c.dirs[i].Err; err != nil && !errors.As(err, &corrupt) {
			return err
		}
	}
	if !c.identity() {
		return nil
	}
	return c.contents(ctx)
}

// contents runs the check of a start, and describes what it has read.
func (c *checker) contents(ctx context.Context) error {
	internal := map[string]liveRecords{group.Topic: {}, txn.Topic: {}}
	data := datadir.Check{
		FS: c.fs, Codecs: record.NewCodecs(), Dirs: c.dirs, MetadataDir: &c.dirs[c.metadataDir], NodeID: *c.result.Node,
		Visit: func(topic string, key, value []byte) { internal[topic].add(key, value) },
	}
	if err := data.Run(ctx); err != nil {
		return err
	}
	for _, p := range data.Problems {
		c.problem(p.Remedy, "%v", p.Err)
	}
	for _, p := range data.Tolerated {
		c.note(p.Remedy, "%v", p.Err)
	}
	if data.Metadata == nil {
		return nil
	}
	c.metadata(data.Metadata)
	if data.Adopts {
		c.note("stop Kafka on all of them, then start Ottla with the same server.properties", "the node waits, and changes nothing, until all voters %v run Ottla", data.Metadata.Voters)
	}
	c.features()
	c.logDirs()
	c.partitions()
	c.configs()
	c.notServed()
	switch {
	case !slices.ContainsFunc(c.dirs, func(d datadir.Dir) bool { return d.Meta != nil && d.Meta.Incomplete }):
	case c.result.Clean:
		c.note("the node needs its ottla.bucket.url, and Kafka refuses these log dirs", "older records of tiered topics are only in the bucket")
	default:
		c.note("Kafka refuses these log dirs. Start and stop Ottla once, with its ottla.bucket.url if it has one", "records may be only in the journal, or only in the bucket")
	}
	c.internalTopics(internal[group.Topic], internal[txn.Topic])
	c.note("ottla.durability=page-cache is what Kafka does", "a record (acks=all) is acknowledged when it is on disk, unless ottla.durability says otherwise")
	return nil
}

func (c *checker) describeDirs() {
	c.result.Clean = true
	for i := range c.dirs {
		d := &c.dirs[i]
		shown := checkedDir{Path: d.Path, Partitions: len(d.Partitions), MetadataLog: d.MetadataLog, Clean: d.Clean()}
		if d.Meta != nil {
			shown.DirectoryID = metadata.FormatUUID(d.Meta.DirectoryID)
		}
		if d.MetadataLog && !c.dirs[c.metadataDir].MetadataLog {
			c.metadataDir = i
		}
		c.result.Clean = c.result.Clean && shown.Clean
		c.result.Dirs = append(c.result.Dirs, shown)
	}
}

// identity determines which node the dirs belong to. It returns false if the
// check cannot continue.
func (c *checker) identity() bool {
	for i := range c.dirs {
		if meta := c.dirs[i].Meta; meta != nil {
			c.result.Node, c.result.Cluster = &meta.NodeID, meta.ClusterID
			break
		}
	}
	node := int32(1)
	if c.result.Node != nil {
		node = *c.result.Node
	}
	if err := datadir.CheckDirs(c.dirs, node, "", c.dirs[c.metadataDir].Path); err != nil {
		c.problem("", "%v", err)
		return false
	}
	if c.result.Node == nil {
		c.note("", "the log dirs hold no data of a node, so 'ottla serve' creates a new cluster in them")
		c.result.Clean = true
		return false
	}
	if node != defaultNodeID {
		c.note("give 'ottla serve' Kafka's server.properties by -c, or --set node.id="+strconv.Itoa(int(node)), "the data belongs to node %d", node)
	}
	if !c.result.Clean {
		c.note("", "the node was not stopped cleanly. The next start, of Ottla or of Kafka, recovers its logs")
	}
	return true
}

// defaultNodeID is the default of node.id.
const defaultNodeID = 1

// metadata describes the metadata log.
func (c *checker) metadata(in *raft.Inspection) {
	d := &c.dirs[c.metadataDir]
	c.image = in.Image
	c.result.Features[metadata.FeatureKRaftVersion] = in.KRaftVersion
	if in.KRaftVersion == 0 {
		c.note("", "the voters are listed in controller.quorum.voters (kraft.version 0). Keep that setting, because Kafka needs it again")
	}
	if in.Torn != nil {
		c.note("", "the next start truncates the unsynced end of the metadata log: %v", in.Torn)
	}
	if c.dirs[c.metadataDir].Path != c.dirs[0].Path {
		c.note("set metadata.log.dir="+d.Path+", unless server.properties does, or name it first in log.dirs", "the metadata log is in %s", d.Path)
	}
}

func (c *checker) features() {
	maps.Insert(c.result.Features, c.image.Features())
	level := c.image.MetadataVersion()
	c.result.MetadataVersion = metadata.LevelName(level)
	if level != 0 && level < metadata.DefaultLevel {
		c.note("", "metadata.version is %s and does not change, so Ottla writes only what that version supports", metadata.LevelName(level))
	}
}

// logDirs reports the log dirs that will be new.
func (c *checker) logDirs() {
	for i := range c.dirs {
		if d := &c.dirs[i]; d.Meta == nil {
			c.note("check that its disk is mounted", "%s is empty, and becomes a new log dir", d.Path)
		}
	}
}

// partitions compares the folders with the topics.
func (c *checker) partitions() {
	for t := range c.image.Topics() {
		c.result.Counts.Topics++
		c.result.Counts.Partitions += t.NumPartitions()
	}
	strays, deleted := []string{}, 0
	for i := range c.dirs {
		for _, name := range c.dirs[i].Partitions {
			topic, ok := c.topicOf(c.dirs[i].Path, name)
			switch {
			case strings.HasSuffix(name, "-delete"):
				deleted++
			case ok && topic == nil:
				strays = append(strays, filepath.Join(c.dirs[i].Path, name))
			}
		}
	}
	if deleted > 0 {
		c.note("", "after the start, the node removes %s of deleted partitions, as Kafka does", client.CountOf(deleted, "folder"))
	}
	if len(strays) > 0 {
		c.note("look at them with 'ottla storage dump', and remove them if you do not need them", "the node does not serve %s of unknown topics (%s)", client.CountOf(len(strays), "folder"), strings.Join(strays[:min(len(strays), 3)], ", "))
	}
}

// topicOf is the topic that a partition's folder belongs to, nil if there is
// none. It returns false if the folder has no readable topic id.
func (c *checker) topicOf(dir, name string) (*metadata.Topic, bool) {
	id, err := logfile.ReadPartitionMetadata(c.fs, filepath.Join(dir, name))
	if err != nil {
		return nil, false
	}
	return c.image.TopicByID(id), true
}

// configs reports dynamic broker configs that Ottla ignores.
func (c *checker) configs() {
	static, err := config.Load(config.Sources{})
	if err != nil {
		return
	}
	node := strconv.Itoa(int(*c.result.Node))
	_, ignored := static.With(c.image.Configs(metadata.ResourceBroker, node), c.image.Configs(metadata.ResourceBroker, ""))
	for _, what := range ignored {
		c.note("", "%s", what)
	}
}

// notServed reports metadata that Ottla keeps and does not use.
func (c *checker) notServed() {
	for _, ignored := range datadir.IgnoredIn(c.image) {
		c.note(ignored.Effect, "the metadata keeps %s", client.CountOf(ignored.Count, strings.TrimSuffix(ignored.What, "s")))
		c.result.Ignored[ignored.Name] = ignored.Count
	}
}

func (r *checked) print(w io.Writer) {
	if r.Node != nil {
		fmt.Fprintf(w, "node %d of cluster %s, ", *r.Node, r.Cluster)
		if r.Clean {
			fmt.Fprintln(w, "stopped in order")
		} else {
			fmt.Fprintln(w, "not stopped in order")
		}
	}
	for _, d := range r.Dirs {
		fmt.Fprintf(w, "  %s: %s", d.Path, client.CountOf(d.Partitions, "partition folder"))
		if d.MetadataLog {
			fmt.Fprint(w, ", metadata log")
		}
		fmt.Fprintln(w)
	}
	if r.MetadataVersion != "" {
		n := r.Counts
		fmt.Fprintf(w, "  metadata.version %s, kraft.version %d", r.MetadataVersion, r.Features[metadata.FeatureKRaftVersion])
		for _, name := range slices.Sorted(maps.Keys(r.Features)) {
			if name != metadata.FeatureMetadataVersion && name != metadata.FeatureKRaftVersion {
				fmt.Fprintf(w, ", %s %d", name, r.Features[name])
			}
		}
		fmt.Fprintf(w, "\n  %s, %s, %s, %s\n", client.CountOf(n.Topics, "topic"), client.CountOf(n.Partitions, "partition"), client.CountOf(n.Groups, "group"), client.CountOf(n.OpenTransactions, "open transaction"))
	}
	for _, list := range []struct {
		name  string
		found []finding
	}{{"problem", r.Problems}, {"note", r.Notes}} {
		for _, f := range list.found {
			fmt.Fprintf(w, "%s: %s\n", list.name, f.What)
			if f.Advice != "" {
				fmt.Fprintf(w, "    %s\n", f.Advice)
			}
		}
	}
	if r.Servable {
		fmt.Fprintln(w, "Ottla can serve this.")
	} else {
		fmt.Fprintln(w, "Ottla cannot serve this.")
	}
}

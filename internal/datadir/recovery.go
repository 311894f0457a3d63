package datadir

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/dial"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Recovery describes the new quorum that Recover makes, and what it may lose.
type Recovery struct {
	ClusterID string `json:"cluster_id"`
	NodeID    int32  `json:"node_id"`
	// Offset, Epoch and LastChange are those of the last record of the survivor's metadata.
	Offset     int64     `json:"offset"`
	Epoch      int32     `json:"epoch"`
	LastChange time.Time `json:"last_change"`
	LostVoters []int32   `json:"lost_voters"`
	// The partitions, as in controller.Recovery.
	Led       int      `json:"partitions_led"`
	Elsewhere int      `json:"partitions_elsewhere"`
	Compared  int      `json:"partitions_compared"`
	Behind    []string `json:"partitions_behind"`
	Absent    []string `json:"partitions_absent"`
	// Damage says why only a part of the survivor's metadata is used. It is empty if all of it is.
	Damage string `json:"damage,omitempty"`
	// Obstacles prevent the recovery. Each names its remedy.
	Obstacles []string `json:"obstacles"`
	// Copy is the folder with the old metadata log. It is empty unless the recovery was made.
	Copy string `json:"copy"`
}

// Env is what a recovery needs of the outside.
type Env struct {
	FS     vfs.FS
	Now    func() time.Time
	Dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	Random *rand.Rand
}

// StrayMetadataFolder names a folder for an old metadata log. Kafka refuses a log dir
// with a folder of any other form.
func StrayMetadataFolder(dir string, random *rand.Rand) string {
	return filepath.Join(dir, logfile.RetiredDirName(raft.Topic, 0, NewUUID(random), logfile.StrayDirSuffix))
}

// DamagedMetadataFolder names the folder of the last damaged metadata log. The name is always the
// same, so that a failing disk keeps only one.
func DamagedMetadataFolder(dir string) string {
	return filepath.Join(dir, logfile.RetiredDirName(raft.Topic, 0, [16]byte{}, logfile.StrayDirSuffix))
}

// Recover plans to make a stopped node the only voter of a new quorum, with the
// metadata that it has. With execute it does so, unless there are obstacles.
func Recover(ctx context.Context, cfg *config.Broker, env Env, execute bool) (_ *Recovery, err error) {
	dir := cfg.MetadataLogDir
	if formatted, err := raft.Formatted(env.FS, dir); !formatted {
		return nil, errors.Join(fmt.Errorf("%s has no metadata log: give the configuration of a node that still has its disk", dir), err)
	}
	lock, err := storage.LockDir(env.FS, dir)
	if err != nil {
		return nil, fmt.Errorf("a recovery needs a stopped node: %w", err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	survivor, clusterID, err := readSurvivor(cfg, env)
	if err != nil {
		return nil, err
	}
	r := &Recovery{
		ClusterID: clusterID, NodeID: cfg.NodeID, Offset: survivor.Image.Offset, Epoch: survivor.Image.Epoch,
		LastChange: time.UnixMilli(survivor.Timestamp).UTC(), LostVoters: []int32{}, Obstacles: recoveryObstacles(ctx, cfg, env, survivor),
	}
	if survivor.Damage != nil {
		r.Damage = survivor.Damage.Error()
	}
	for _, v := range survivor.Voters {
		if v.VoterID != cfg.NodeID {
			r.LostVoters = append(r.LostVoters, v.VoterID)
		}
	}
	state, err := controller.Recover(survivor.Image, cfg.NodeID, r.LostVoters)
	if err != nil {
		return nil, err
	}
	r.Led, r.Elsewhere, r.Compared = state.Led, state.Elsewhere, state.Compared
	r.Behind, r.Absent = append([]string{}, state.Behind...), append([]string{}, state.Absent...)
	if !execute || len(r.Obstacles) > 0 || ctx.Err() != nil {
		return r, ctx.Err()
	}
	r.Copy = StrayMetadataFolder(dir, env.Random)
	return r, survivor.Recover(r.Copy, slices.Values(state.Records))
}

// readSurvivor gives the new voter no endpoints. It records them when it first leads.
func readSurvivor(cfg *config.Broker, env Env) (s *raft.Survivor, clusterID string, err error) {
	if clusterID, err = ClusterID(cfg, Survey(env.FS, Paths(cfg))); err != nil {
		return nil, "", err
	}
	meta, err := logfile.ReadMetaProperties(env.FS, cfg.MetadataLogDir)
	if err != nil {
		return nil, "", err
	}
	s, err = raft.ReadSurvivor(raft.Options{
		FS: env.FS, Dir: cfg.MetadataLogDir, NodeID: cfg.NodeID, DirectoryID: meta.DirectoryID, Now: env.Now, Codecs: record.NewCodecs(),
	})
	return s, clusterID, err
}

// recoveryObstacles looks for other controllers that run. They might be a quorum, and
// the cluster would fork.
func recoveryObstacles(ctx context.Context, cfg *config.Broker, env Env, s *raft.Survivor) []string {
	obstacles := []string{}
	if !cfg.ControllerRole {
		obstacles = append(obstacles, "this node is not a controller. Add controller to its process.roles, "+
			"give it a controller listener, and list it in controller.quorum.voters")
	}
	addrs := slices.Clone(cfg.Controllers)
	for _, v := range s.Voters {
		for _, e := range v.Endpoints {
			addrs = append(addrs, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
		}
	}
	slices.Sort(addrs)
	for _, addr := range slices.Compact(addrs) {
		open := func(ctx context.Context) (net.Conn, error) { return env.Dial(ctx, "tcp", addr) }
		if conn, err := dial.Within(ctx, cfg.Metadata.RequestTimeout, open); err == nil {
			_ = conn.Close() // nothing was sent
			obstacles = append(obstacles, "a controller still listens at "+addr+": stop it, and recover on the node whose metadata is newest")
		}
	}
	return obstacles
}

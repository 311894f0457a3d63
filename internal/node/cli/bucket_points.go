package cli

import (
	"context"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

const bucketURLHelp = `URL is s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or file:///FOLDER; the default
is ottla.bucket.url. The keys ottla.bucket.* come from --set, the environment and the file
of -c, as for 'ottla serve'.`

func bucketPoints(app *cli.App) *cobra.Command {
	f, cluster, all := &serveFlags{}, "", false
	cmd := &cobra.Command{
		Use:   "points [URL]",
		Short: "List the restore points in a bucket",
		Long: `List the clusters in a bucket and their restore points. An idle cluster makes no new
points. The command also names the partitions that were offline at the newest point, and what
unclean elections have set aside. It reads no records; 'ottla bucket verify' does.

` + bucketURLHelp,
		Args:    cli.UsageArgs(cobra.MaximumNArgs(1)),
		Example: "  ottla bucket points -c server.properties\n  ottla bucket points file:///mnt/ottla --all",
		RunE: func(cmd *cobra.Command, args []string) error {
			bucket, closeBucket, err := openBucket(app, broker.OS, f, strings.Join(args, ""))
			if err != nil {
				return err
			}
			defer closeBucket()
			clusters, err := findClusters(cmd.Context(), bucket, cluster)
			if err != nil {
				return err
			}
			listed := []listedCluster{}
			for _, c := range clusters {
				l, err := c.list(cmd.Context())
				if err != nil {
					return err
				}
				listed = append(listed, l)
			}
			return app.Print(map[string]any{"clusters": listed}, func(w io.Writer) { writePoints(w, listed, all) })
		},
	}
	f.Add(cmd.Flags())
	clusterFlag(cmd, &cluster)
	cmd.Flags().BoolVarP(&all, "all", "a", false, "show each point; JSON always does")
	return cmd
}

func clusterFlag(cmd *cobra.Command, cluster *string) {
	cmd.Flags().StringVar(cluster, "cluster", "", "the cluster in the bucket: its `id`, or its name in 'ottla bucket points'")
}

// storedCluster is a cluster in a bucket.
type storedCluster struct {
	// Name is CLUSTER-ID/CATALOG-ID, because two clusters can have one id.
	Name   string        `json:"name"`
	Points []storedPoint `json:"points"`

	root  objstore.Store
	names []point.Name
}

type storedPoint struct {
	Name string    `json:"name"`
	Time time.Time `json:"time"`
}

// findClusters returns the clusters with an id or name, or all.
func findClusters(ctx context.Context, bucket objstore.Store, wanted string) ([]storedCluster, error) {
	roots, err := point.Roots(ctx, bucket)
	if err != nil {
		return nil, err
	}
	clusters := []storedCluster{}
	for _, root := range roots {
		c := storedCluster{Name: path.Clean(root), Points: []storedPoint{}, root: objstore.Prefixed(bucket, root)}
		if wanted != "" && wanted != c.Name && wanted != path.Dir(c.Name) {
			continue
		}
		if c.names, err = point.List(ctx, c.root); err != nil {
			return nil, err
		}
		for _, n := range c.names {
			c.Points = append(c.Points, storedPoint{n.String(), n.UTC()})
		}
		clusters = append(clusters, c)
	}
	if wanted != "" && len(clusters) == 0 {
		return nil, fmt.Errorf("the bucket has no data of cluster %s. 'ottla bucket points' lists the clusters that it has", wanted)
	}
	return clusters, nil
}

const noCluster = "the bucket has no cluster: the URL must be the cluster's ottla.bucket.url"

func (c storedCluster) String() string {
	switch n := len(c.names); n {
	case 0:
		return c.Name + "  no points"
	case 1:
		return fmt.Sprintf("%s  1 point at %s", c.Name, pointTime(c.names[0].Time))
	default:
		return fmt.Sprintf("%s  %s from %s to %s", c.Name, client.CountOf(n, "point"), pointTime(c.names[0].Time), pointTime(c.names[n-1].Time))
	}
}

// until returns the points up to the last one at or before a time. There is at least one.
func (c storedCluster) until(atMs int64) ([]point.Name, error) {
	for n := len(c.names); n > 0; n-- {
		if c.names[n-1].Time <= atMs {
			return c.names[:n], nil
		}
	}
	if len(c.names) == 0 {
		return nil, fmt.Errorf("cluster %s has no restore points, which need ottla.backup.enable=true. To restore its tiered topics, leave out --at", c.Name)
	}
	return nil, fmt.Errorf("there is no point at or before %s. The oldest is from %s", pointTime(atMs), pointTime(c.names[0].Time))
}

// listedCluster is the result of bucketPoints for a cluster.
type listedCluster struct {
	storedCluster
	weakened
	Asides []storedAside `json:"set_aside"`
}

func (c storedCluster) list(ctx context.Context) (l listedCluster, err error) {
	var newest point.Name
	if len(c.names) > 0 {
		newest = c.names[len(c.names)-1]
	}
	if l.weakened, err = c.weakenedAt(ctx, newest); err != nil {
		return l, err
	}
	l.storedCluster = c
	l.Asides, err = listAsides(ctx, c.root)
	return l, err
}

// weakened has the result of restore.StaleOf.
type weakened struct {
	Stale    []restore.Stale `json:"stale_partitions"`
	Warnings []string        `json:"warnings"`
}

// weakenedAt reads the series of a point only if that names stale partitions.
func (c storedCluster) weakenedAt(ctx context.Context, name point.Name) (weakened, error) {
	w := weakened{[]restore.Stale{}, []string{}}
	if name == (point.Name{}) {
		return w, nil
	}
	change, err := point.ReadChange(ctx, c.root, name)
	if err == nil && len(change.Stale) > 0 {
		var p *point.Point
		if p, err = point.Read(ctx, c.root, c.names, name); err == nil {
			w.Stale, w.Warnings = restore.StaleOf(p)
		}
	}
	if extent.IsDamage(err) {
		w.Warnings, err = append(w.Warnings, fmt.Sprintf("The newest point cannot be read: %v.", err)), nil
	}
	return w, err
}

func writePoints(w io.Writer, clusters []listedCluster, all bool) {
	if len(clusters) == 0 {
		fmt.Fprintln(w, noCluster)
	}
	for _, c := range clusters {
		fmt.Fprintln(w, c)
		for i := 0; all && i < len(c.names); i++ {
			fmt.Fprintf(w, "  %s  %s\n", pointTime(c.names[i].Time), c.names[i])
		}
		writeWeakened(w, "  ", c.Stale, c.Warnings)
		for _, a := range c.Asides {
			fmt.Fprintf(w, "  %s\n", a)
		}
	}
}

// pointTime has milliseconds, so that --at with it chooses that very point.
func pointTime(ms int64) string { return display.Time(new(time.UnixMilli(ms))) }

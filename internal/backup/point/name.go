package point

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/objstore"
)

// The folders below the root of a cluster.
const (
	Points = "points/"
	Packs  = "packs/"
)

// Series names a full point and the differences that follow it. One process writes it.
type Series struct {
	// Number rises from series to series.
	Number int64
	// Random keeps a copy of a cluster from overwriting the objects of the original.
	Random uint64
}

func (s Series) String() string { return fmt.Sprintf("%014d-%016x", s.Number, s.Random) }

// PackKey is the key of a pack.
func (s Series) PackKey(pack int64) string { return fmt.Sprintf("%s%s/%012d", Packs, s, pack) }

// Name names a point.
type Name struct {
	Series Series
	// Number counts the points of the series from 0.
	Number int64
	// Time is the clock of the point's writer, in ms since 1970.
	Time int64
}

func (n Name) String() string { return fmt.Sprintf("%s/%06d-%d", n.Series, n.Number, n.Time) }

// Compare orders points as their keys do.
func (n Name) Compare(other Name) int {
	return cmp.Or(cmp.Compare(n.Series.Number, other.Series.Number), cmp.Compare(n.Series.Random, other.Series.Random), cmp.Compare(n.Number, other.Number))
}

// Key is the key of the point's object.
func (n Name) Key() string { return Points + n.String() }

// UTC returns Time.
func (n Name) UTC() time.Time { return time.UnixMilli(n.Time).UTC() }

// ParseName is the inverse of Name.String.
func ParseName(text string) (n Name, ok bool) {
	_, err := fmt.Sscanf(text, "%d-%x/%d-%d", &n.Series.Number, &n.Series.Random, &n.Number, &n.Time)
	return n, err == nil && n.String() == text
}

// OldestKey is the key of an empty object which says that all lower series have expired. Deleting
// their points would not do: a delayed upload can bring one back.
func OldestKey(series int64) string { return fmt.Sprintf("%s%014d-oldest", Points, series) }

// KeptKey is the key of an object which says that a point is set aside, and has not expired with
// its series.
func (n Name) KeptKey() string {
	return fmt.Sprintf("%s%014d-kept-%06d", Points, n.Series.Number, n.Number)
}

func parseKept(key string) (n Name, ok bool) {
	_, err := fmt.Sscanf(key, Points+"%d-kept-%d", &n.Series.Number, &n.Number)
	return n, err == nil && n.KeptKey() == key
}

// ReadKept iterates over the contents of those objects. An error ends the loop.
func ReadKept(ctx context.Context, root objstore.Store) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for o, err := range root.List(ctx, Points) {
			var content []byte
			if _, kept := parseKept(o.Key); kept {
				content, err = download(ctx, root, o.Key)
			} else if err == nil {
				continue
			}
			if !yield(content, err) || err != nil {
				return
			}
		}
	}
}

// SeriesOf returns the number of the series to which an object of Points or Packs belongs.
func SeriesOf(key string) (number int64, ok bool) {
	_, name, _ := strings.Cut(key, "/")
	digits, _, _ := strings.Cut(name, "-")
	number, err := strconv.ParseInt(digits, 10, 64)
	return number, err == nil && len(digits) == 14
}

// List returns the points that have not expired or are set aside, the oldest first.
func List(ctx context.Context, root objstore.Store) ([]Name, error) { return list(ctx, root, Points) }

// ListSeries returns the points of a series.
func ListSeries(ctx context.Context, root objstore.Store, s Series) ([]Name, error) {
	return list(ctx, root, Points+s.String()+"/")
}

// Newest returns the last point, or the zero Name. It lists only one series.
func Newest(ctx context.Context, root objstore.Store) (Name, error) {
	folders, err := root.Folders(ctx, Points)
	for _, folder := range slices.Backward(folders) {
		var names []Name
		if names, err = list(ctx, root, Points+folder+"/"); err != nil {
			break
		} else if len(names) > 0 {
			return names[len(names)-1], nil
		}
	}
	return Name{}, err
}

func list(ctx context.Context, root objstore.Store, prefix string) (names []Name, _ error) {
	var oldest int64
	keptUpTo := map[int64]int64{} // by series
	for o, err := range root.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		if n, ok := ParseName(strings.TrimPrefix(o.Key, Points)); ok {
			names = append(names, n)
		} else if series, _ := SeriesOf(o.Key); o.Key == OldestKey(series) {
			oldest = series
		} else if n, ok := parseKept(o.Key); ok {
			keptUpTo[series] = n.Number + 1
		}
	}
	return slices.DeleteFunc(names, func(n Name) bool { return n.Series.Number < oldest && n.Number >= keptUpTo[n.Series.Number] }), nil
}

// BySeries splits the result of List.
func BySeries(names []Name) (series [][]Name) {
	for len(names) > 0 {
		n := 1
		for n < len(names) && names[n].Series == names[0].Series {
			n++
		}
		series, names = append(series, names[:n]), names[n:]
	}
	return series
}

// Roots returns the prefixes of the clusters in a bucket: CLUSTER-ID/CATALOG-ID/.
func Roots(ctx context.Context, bucket objstore.Store) (roots []string, _ error) {
	clusters, err := bucket.Folders(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, cluster := range clusters {
		catalogs, err := bucket.Folders(ctx, cluster+"/")
		if err != nil {
			return nil, err
		}
		for _, catalog := range catalogs {
			if _, err := metadata.ParseUUID(catalog); err == nil {
				roots = append(roots, cluster+"/"+catalog+"/")
			}
		}
	}
	return roots, nil
}

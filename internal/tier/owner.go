package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/xsync"
)

// A cluster that was started from a copy of another's disks has the same root. Each would take
// the other's new objects for garbage. So a cluster shows that it is at work:
//
//  1. After a head has changed, it commits a new random name, and writes an empty object
//     of that name below owners/.
//  2. It deletes nothing while there is an object whose name it has not committed.
//  3. A new leader of the catalog deletes nothing until the other has had time for step 1.
//
// An original that has been idle since the copy was made is not found.
const (
	ownersPrefix = "owners/"
	ownersValue  = "owners"
	ownerFormat  = ownersPrefix + "%012d-%016x"
	// ownersKept is how many names the catalog remembers, for writes that arrive late.
	ownersKept = 64
)

// ErrTooEarly is the error of MayDelete in step 3. It is no problem.
var ErrTooEarly = errors.New("this broker has only just become the leader of the bucket's catalog, and deletes no objects yet")

func (c *Catalog) ownerInterval() time.Duration { return 2 * c.service.interval() }

// Shared returns an error while the bucket has an object that this cluster does not remember writing, so the cluster deletes nothing there and makes no restore points below the same root.
func (c *Catalog) Shared() error {
	if err := cmp.Or(c.otherPoints.Load(), c.otherOwner.Load()); err != nil {
		return *err
	}
	return nil
}

// MayDelete must return nil before objects are deleted. It costs one listing.
func (c *Catalog) MayDelete(ctx context.Context) error {
	if c.TooEarly() {
		return ErrTooEarly
	}
	return c.CheckOwners(ctx)
}

// TooEarly tells whether step 3 still lasts.
func (c *Catalog) TooEarly() bool {
	return c.service.options.Elapsed() < time.Duration(c.since.Load())+2*c.ownerInterval()
}

// CheckOwners returns nil if the bucket is the cluster's, and shows no other writer. It costs one listing.
func (c *Catalog) CheckOwners(ctx context.Context) error {
	if err := c.service.MayWrite(); err != nil {
		return err
	}
	return cmp.Or(c.checkOwners(ctx), c.Shared())
}

// NoteOtherPoints takes the key of a restore point that the cluster has not written, or "" for none.
func (c *Catalog) NoteOtherPoints(ctx context.Context, key string) error {
	if key == "" {
		c.otherPoints.Store(nil)
		return nil
	}
	return c.foundOther(ctx, key, &c.otherPoints)
}

// own does step 1. Beside another cluster it takes one more name, for the other to find, and then
// none, so that the other's object never looks like a late one of its own.
func (c *Catalog) own(ctx context.Context) {
	const subject = "marking the bucket as in use"
	defer c.service.report(subject, nil)
	for shown, answered := int64(-1), false; ; {
		applied, err := view(ctx, c, func(m *machine) int64 { return m.applied })
		pause := c.ownerInterval()
		switch _, unmarked := c.service.Marker(); {
		case err != nil:
		case unmarked != nil:
			pause /= 16
		case answered:
			err = c.checkOwners(ctx)
			answered = c.otherOwner.Load() != nil
		case applied != shown || c.otherOwner.Load() != nil:
			if err = c.newOwner(ctx); err == nil {
				shown, answered = applied, c.otherOwner.Load() != nil
			}
		}
		if errors.Is(err, errShared) {
			err = nil // Problems has it
		}
		c.service.report(subject, err)
		if !xsync.Sleep(ctx, pause) {
			return
		}
	}
}

func (c *Catalog) owners(ctx context.Context) ([]string, error) {
	value, err := c.Value(ctx, ownersValue)
	return strings.Fields(string(value)), err
}

func (c *Catalog) setOwners(ctx context.Context, names []string) error {
	return c.SetValue(ctx, ownersValue, []byte(strings.Join(names[max(0, len(names)-ownersKept):], " ")))
}

func (c *Catalog) newOwner(ctx context.Context) error {
	// An outage must not use up names.
	if err := c.checkOwners(ctx); err != nil && !errors.Is(err, errShared) {
		return err
	}
	names, err := c.owners(ctx)
	var number, random uint64
	if err == nil && len(names) > 0 {
		_, err = fmt.Sscanf(names[len(names)-1], ownerFormat, &number, &random)
	}
	if err != nil {
		return err
	}
	name := fmt.Sprintf(ownerFormat, number+1, c.service.random())
	if err := c.setOwners(ctx, append(names, name)); err != nil {
		return err
	}
	return c.Store.Put(ctx, name, strings.NewReader(""), 0)
}

func (c *Catalog) listOwners(ctx context.Context) (listed []string, _ error) {
	for o, err := range c.Store.List(ctx, ownersPrefix) {
		if err != nil {
			return nil, err
		}
		if listed = append(listed, o.Key); len(listed) == 2*ownersKept {
			break
		}
	}
	return listed, nil
}

// checkOwners does step 2, and deletes all of its own objects but the newest.
func (c *Catalog) checkOwners(ctx context.Context) error {
	listed, err := c.listOwners(ctx)
	if err != nil {
		return err
	}
	names, err := c.owners(ctx)
	if err != nil {
		return err
	}
	for _, name := range listed {
		if late := len(names) == ownersKept && name < names[0]; !late && !slices.Contains(names, name) {
			return c.foundOther(ctx, name, &c.otherOwner)
		}
	}
	c.otherOwner.Store(nil)
	for _, name := range listed[:max(0, len(listed)-1)] {
		if err := c.Store.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

var errShared = errors.New("nothing is deleted and no restore point is made")

func (c *Catalog) foundOther(ctx context.Context, key string, sign *atomic.Pointer[error]) error {
	err := fmt.Errorf("the cluster has no record of writing %s%s, so it has started from older disks, or another cluster runs on a copy of them; %w. "+
		"To get the newer records, stop this cluster and use 'ottla restore'. To continue with this cluster, stop the other for good and run 'ottla bucket adopt --execute'",
		c.service.root(), key, errShared)
	if sign.Load() == nil {
		// A deposed leader does not know what its successor has written, and cannot commit.
		if err := c.SetValue(ctx, "other owner", []byte(key)); err != nil {
			return err
		}
		c.service.options.Log.Warn("the bucket has an object that this cluster does not remember writing, so the cluster deletes nothing there and makes no restore points", "error", err)
	}
	sign.Store(&err)
	return err
}

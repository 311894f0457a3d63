package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A cluster that was started from a copy of another's disks has the same root. Each would take
// the other's new objects for garbage. So a cluster shows that it is at work:
//
//  1. After its catalog has changed, it commits a new random name, and writes an empty object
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
var ErrTooEarly = errors.New("the catalog's leader is too new to delete objects")

func (c *Catalog) ownerInterval() time.Duration { return 2 * c.service.interval() }

// Shared returns an error if the last listing showed another cluster below the same root.
func (c *Catalog) Shared() error {
	if err := c.shared.Load(); err != nil {
		return *err
	}
	return nil
}

// MayDelete must return nil before objects are deleted. It costs one listing.
func (c *Catalog) MayDelete(ctx context.Context) error {
	if c.service.options.Elapsed() < c.since+2*c.ownerInterval() {
		return ErrTooEarly
	}
	return c.checkOwners(ctx)
}

// own does step 1. Beside another cluster it takes no new names, so that the other's object
// never looks like a late one of its own.
func (c *Catalog) own(ctx context.Context) {
	const subject = "marking the bucket as in use"
	defer c.service.report(subject, nil)
	for shown := int64(-1); ; {
		applied, err := view(ctx, c, func(m *machine) int64 { return m.applied })
		switch {
		case err != nil:
		case c.Shared() != nil:
			err = c.checkOwners(ctx)
		case applied != shown:
			if err = c.newOwner(ctx); err == nil {
				shown = applied + 1 // the name is a record too
			}
		}
		if c.service.report(subject, err); sleep(ctx, c.ownerInterval()) != nil {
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
	if err := c.checkOwners(ctx); err != nil && c.Shared() == nil {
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
	return errors.Join(c.Store.Put(ctx, name, strings.NewReader(""), 0), c.Shared())
}

// checkOwners does step 2, and deletes all of its own objects but the newest.
func (c *Catalog) checkOwners(ctx context.Context) error {
	var listed []string
	for o, err := range c.Store.List(ctx, ownersPrefix) {
		if err != nil {
			return err
		}
		if listed = append(listed, o.Key); len(listed) == 2*ownersKept {
			break
		}
	}
	names, err := c.owners(ctx)
	if err != nil {
		return err
	}
	for _, name := range listed {
		if late := len(names) == ownersKept && name < names[0]; !late && !slices.Contains(names, name) {
			return c.foundOther(ctx, name)
		}
	}
	c.shared.Store(nil)
	for _, name := range listed[:max(0, len(listed)-1)] {
		if err := c.Store.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func (c *Catalog) foundOther(ctx context.Context, name string) error {
	if c.Shared() == nil {
		// A deposed leader does not know the names of its successor, and cannot commit.
		if err := c.SetValue(ctx, "other owner", []byte(name)); err != nil {
			return err
		}
	}
	err := fmt.Errorf("another cluster, started from a copy of the same disks, wrote %s%s; nothing is deleted and no restore point is made: "+
		"stop one of the two for good, then delete the objects in that folder", c.service.root(), name)
	c.shared.Store(&err)
	return err
}

package sites

import (
	"context"
	"slices"

	"ottla/internal/mirror/link"
)

// setGroupsBack comes before any tail is cut off. Package mirror says why.
func (r *Reversal) setGroupsBack(ctx context.Context, tails []*tail, out *Reversed) error {
	if !slices.ContainsFunc(tails, func(t *tail) bool { return t.Offsets > 0 }) {
		return nil
	}
	result, err := CommandMirror(ctx, r.New, link.Command{Action: link.FirstPositions, Name: r.Name})
	if err != nil {
		return err
	}
	if out.Notices = append(out.Notices, result.Notices...); r.DryRun {
		return nil
	}
	if result, err = CommandMirror(ctx, r.Old, link.Command{Action: link.SetBack, Name: r.Name, Positions: result.Positions}); err != nil {
		return err
	}
	out.Notices = append(out.Notices, result.Notices...)
	return nil
}

package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/security"
)

// readACLs returns those of topics, groups and transactional ids, with the principals of this
// cluster. left counts the others.
func readACLs(ctx context.Context, v view, src *source) (all aclSet, left int, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(ctx, src)
	if err != nil {
		return nil, 0, fmt.Errorf("ACLs are not copied: %w", src.unreachable(err))
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, 0, fmt.Errorf("ACLs are not copied: the source needs an authorizer, and the mirror's login Describe on the cluster: %w", err)
	}
	all = aclSet{}
	for _, r := range resp.Resources {
		if !link.CopiesACLs(r.ResourceType) {
			left += len(r.ACLs)
			continue
		}
		for _, a := range r.ACLs {
			b := acl.Binding{
				Type: r.ResourceType, Name: r.ResourceName, Pattern: r.ResourcePatternType,
				Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType,
			}
			if _, stays := slices.BinarySearch(v.standbyACLs, link.ACLKey(b)); !stays || !v.Home {
				b.Principal = cmp.Or(v.Principals[b.Principal], b.Principal)
				all[b] = true
			}
		}
	}
	return all, left, nil
}

// newACLPlan takes the topics that a change adds to the mirror. left is that of readACLs.
func (s *Service) newACLPlan(ctx context.Context, v view, src *source, added []controller.MirrorTopic) (p *aclPlan, left int, err error) {
	var names []string
	for _, t := range added {
		names = append(names, t.Name)
	}
	p = localACLPlan(v, newACLScope(v, names, nil))
	p.logins = s.options.Logins
	if p.inSource, err = src.identity(ctx); err != nil {
		return p, 0, err
	}
	if p.source, left, err = readACLs(ctx, v, src); err == nil && v.inheritsACLs() {
		var reversed bool
		reversed, err = src.wasMirrored(ctx, append(v.in(readOnly...), v.in(link.Promoted)...))
		p.inherit(reversed)
	}
	return p, left, err
}

// localACLPlan lacks the source's ACLs.
func localACLPlan(v view, scope aclScope) *aclPlan {
	p := &aclPlan{scope: scope, here: aclSet{}, marked: aclSet{}, own: setOf(v.acls), adopted: setOf(v.adopted)}
	for record := range v.img.ACLs() {
		b := security.Binding(record)
		if p.here[b] = true; allowsTopics(b) && record.ID == controller.CopiedACLID(v.name, v.SourceID, b) {
			p.marked[b] = true
		}
	}
	return p
}

// NarrowACLs implements controller.NarrowACLs. After the promotion a new topic may be the application's own.
func NarrowACLs(img *metadata.Image, name string, created []string) *controller.MirrorChange {
	if _, has := img.Config(metadata.ResourceMirror, name, adoptedNote); !has {
		return nil // it has no ACLs, or does not know yet which it has copied
	}
	s, err := parseState(img, name, nil)
	if err != nil || !s.ACLs || s.Promoted { // the status names the error
		return nil
	}
	v := view{s, name, img}
	p := localACLPlan(v, newACLScope(v, nil, created))
	p.closeForeign()
	if len(p.remove) == 0 && slices.Equal(p.scope.topics.prefixes, newACLScope(v, nil, nil).topics.prefixes) {
		return nil
	}
	// Any note raises the version, so the coordinator cannot add a right that it has decided without these topics.
	c := &controller.MirrorChange{Mirror: name, Version: v.version, Notes: map[string]string{adoptedNote: encode(v.adopted)}}
	p.addTo(v, c)
	return c
}

// openTopics names the rights that the mirror leaves wide, because their principals may need them.
func openTopics(v view) []string {
	if len(v.acls)+len(v.adopted) == 0 {
		return nil
	}
	scope, open, texts := newACLScope(v, nil, nil), aclSet{}, map[string]string{}
	for _, b := range slices.Concat(v.acls, v.adopted) {
		if scope.opened(b) != "" {
			open[b] = true
		}
	}
	for record := range v.img.ACLs() {
		if b := security.Binding(record); open[b] {
			texts[label(b)] = "it also opens topics that the mirror has not copied, such as " + scope.opened(b) +
				". If those belong to others, replace it here with 'ottla acl allow' and 'ottla acl delete'"
		}
	}
	return link.Lines("ACL", texts)
}

// addTo adds the plan to a change, unless nothing is to be done.
func (p *aclPlan) addTo(v view, c *controller.MirrorChange) {
	own, adopted := p.own.sorted(), append([]acl.Binding{}, p.adopted.sorted()...)
	if len(p.create)+len(p.remove) > 0 || !slices.Equal(own, v.acls) || !slices.Equal(adopted, v.adopted) || v.adopted == nil && len(own) > 0 {
		c.CreateACLs, c.DeleteACLs, c.SourceID = p.create.sorted(), p.remove.sorted(), v.SourceID
		c.Notes[aclsNote], c.Notes[adoptedNote] = encode(own), encode(adopted)
	}
	if v.Home || v.Promoted || p.source == nil {
		return
	}
	if keys := p.localRights(); !slices.Equal(keys, v.standbyACLs) {
		c.Notes[standbyNote] = encode(keys)
	}
}

var errACLs = errors.New("not all ACLs of the source are copied")

func (p *aclPlan) obstacle() error {
	if len(p.obstacles) == 0 {
		return nil
	}
	lines := link.Lines("ACL", p.obstacles)
	return fmt.Errorf("%w: %s", errACLs, strings.Join(lines[:min(len(lines), 3)], "; "))
}

// followACLs returns the obstacles after it has done all that they allow. After the promotion it changes no right.
func (m *mirror) followACLs(ctx context.Context, src *source) error {
	for range 2 * maxOwnACLs / aclsPerChange {
		v, err := m.load()
		if err != nil || !v.ACLs || v.Promoted && !v.inheritsACLs() {
			return err
		}
		p, _, err := m.newACLPlan(ctx, v, src, nil)
		if err != nil {
			return err
		}
		c := controller.MirrorChange{Notes: map[string]string{}}
		if v.inheritsACLs() {
			p.markOwn()
		} else {
			p.run()
		}
		p.addTo(v, &c)
		if _, err := m.change(ctx, v, c); err != nil {
			return fmt.Errorf("ACLs are not copied: %w", err)
		}
		if !p.more {
			return p.obstacle()
		}
	}
	return errors.New("not all ACLs are copied yet")
}

// addACLs adds those of the new topics of a change. It fails if one of their denials might be missing.
func (s *Service) addACLs(ctx context.Context, v view, src *source, c *controller.MirrorChange) error {
	if !v.ACLs || v.Promoted {
		return nil
	}
	p, _, err := s.newACLPlan(ctx, v, src, c.Topics)
	if err != nil {
		return err
	}
	p.run()
	if p.unsafe {
		return p.obstacle()
	}
	p.addTo(v, c)
	return nil
}

// adoptACLs is aclPlan.adopt for the change that holds the topics.
func (s *Service) adoptACLs(ctx context.Context, v view, src *source, c *controller.MirrorChange) error {
	if !v.ACLs {
		return nil
	}
	p, _, err := s.newACLPlan(ctx, v, src, c.Topics)
	if err == nil {
		p.adopt()
		p.addTo(v, c)
	}
	return err
}

// checkACLs adds to the result of a command what following the ACLs would meet.
func (s *Service) checkACLs(ctx context.Context, v view, src *source, added []controller.MirrorTopic, adopts bool, r *link.Result) {
	if !v.ACLs || v.Promoted {
		return
	}
	p, left, err := s.newACLPlan(ctx, v, src, added)
	if err != nil {
		r.Obstacles = append(r.Obstacles, err.Error())
		return
	}
	if adopts {
		p.adopt()
	}
	p.run()
	r.Obstacles = append(r.Obstacles, link.Lines("ACL", p.obstacles)...)
	r.Notices = slices.Concat(r.Notices, s.authorizerNotice(v), link.Lines("ACL", p.narrowed))
	if left > 0 {
		r.Notices = append(r.Notices, fmt.Sprintf("only ACLs on topics, groups and transactional ids are copied; ACLs on other resources, such as the cluster: %d", left))
	}
}

func (s *Service) authorizerNotice(v view) []string {
	if !v.ACLs || s.host.Writes.Authorizer != nil {
		return nil
	}
	return []string{"this cluster has no authorizer, so the copied ACLs have no effect, and anybody may read the topics. Set authorizer.class.name on its nodes"}
}

package controller

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"ottla/internal/acl"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// NarrowACLs returns the change that keeps the rights of a mirror away from new topics of others, or nil. It is pure.
type NarrowACLs func(img *metadata.Image, mirror string, created []string) *MirrorChange

// withNarrowedACLs puts those changes in the batch that creates the topics, so that these are never open.
// creator is the mirror that creates them, or "".
func withNarrowedACLs(v *view, records []metadata.Message, creator string) ([]metadata.Message, error) {
	var created []string
	for _, record := range records {
		if t, is := record.(*metadata.TopicRecord); is {
			created = append(created, t.Name)
		}
	}
	if len(created) == 0 || v.narrowACLs == nil {
		return records, nil
	}
	for mirror := range v.img.ResourceNames(metadata.ResourceMirror) {
		if mirror == creator {
			continue
		}
		c := v.narrowACLs(v.img, mirror, created)
		if c == nil {
			continue
		}
		out, err := changeMirror(v, c)
		if records = append(out.records, records...); errors.Is(err, protocol.PolicyViolation) || len(records) > maxRecordsPerBatch {
			return nil, protocol.Errorf(protocol.PolicyViolation, "The ACLs of the mirror %s would give access to the new topic, and there are too many of them to restrict in one change. "+
				"Select its topics with 'ottla mirror create %[1]s --replace --topic PREFIX*' first.", mirror)
		} else if err != nil {
			return nil, err
		}
	}
	return records, nil
}

// CopiedACLID is the id of an ACL that a mirror has created. It outlasts the mirror's notes, which a reversal
// deletes. It is stored, so it must stay the same in all releases.
func CopiedACLID(mirror, sourceID string, b acl.Binding) metadata.UUID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %d %x %d %x %x %d %d", mirror, sourceID, b.Type, b.Name, b.Pattern, b.Principal, b.Host, b.Operation, b.Permission))
	return metadata.UUID(sum[:16])
}

// changeMirrorACLs refuses all for one that is invalid, which may be a denial. It replaces one that exists.
func changeMirrorACLs(v *view, c *MirrorChange) (records []metadata.Message, _ error) {
	if len(c.CreateACLs)+len(c.DeleteACLs) == 0 {
		return nil, nil
	}
	removed := map[acl.Binding]bool{}
	for _, b := range slices.Concat(c.CreateACLs, c.DeleteACLs) {
		removed[b] = true
	}
	for record := range v.img.ACLs() {
		if removed[security.Binding(record)] {
			records = append(records, &metadata.RemoveAccessControlEntryRecord{ID: record.ID})
		}
	}
	for _, b := range c.CreateACLs {
		if err := cmp.Or(b.Check(), checkHost(v, b.Host), checkGroup(v, b)); err != nil {
			return nil, protocol.Errorf(protocol.InvalidRequest, "the ACL %s is refused: %v", b, err)
		}
		records = append(records, &metadata.AccessControlEntryRecord{
			ID: CopiedACLID(c.Mirror, c.SourceID, b), ResourceType: int8(b.Type), ResourceName: b.Name, PatternType: int8(b.Pattern),
			Principal: b.Principal, Host: b.Host, Operation: int8(b.Operation), PermissionType: int8(b.Permission),
		})
	}
	return records, nil
}

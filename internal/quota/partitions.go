package quota

import "ottla/internal/metadata"

// PartitionsKey is the name of the quota for the number of a user's partitions. The controller
// enforces it. Only a user can have it, because partitions outlive the client id that made them.
const PartitionsKey = "ottla.quota.partitions"

// PartitionLimit returns a user's quota of partitions, or 0. own is false if it is the default for all users.
func PartitionLimit(image *metadata.Image, user string) (limit int64, own bool) {
	for q := range image.ClientQuotas() {
		value := q.Values[PartitionsKey]
		switch {
		case value <= 0 || !isUser(q.Entity):
		case q.Entity[0].EntityName == nil:
			limit = int64(value)
		case *q.Entity[0].EntityName == user:
			return int64(value), true
		}
	}
	return limit, false
}

func isUser(entity []metadata.QuotaEntity) bool {
	return len(entity) == 1 && entity[0].EntityType == typeUser
}

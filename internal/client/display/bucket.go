package display

import (
	"fmt"

	"ottla/internal/health"
)

// Bucket prints the totals of tiering and backup in one line.
func Bucket(b *health.Bucket) string {
	stored, lag := Size(b.StoredBytes()), UploadLag(b.BucketUse)
	unchecked := b.Backup != nil && (b.Points == nil || b.Points.CheckAgeSeconds == nil) // as after a change of leader
	if (b.Unknown > 0 || unchecked) && b.StoredBytes() == 0 {
		stored = "an unknown size"
	}
	if b.Unknown > 0 && b.LagBytes == 0 {
		lag = "not known"
	}
	text := fmt.Sprintf("%s on the leaders' disks, %s in the bucket, upload lag %s", Size(b.LocalBytes), stored, lag)
	if b.Unknown > 0 {
		text += fmt.Sprintf(", unknown for %d of the partitions", b.Unknown)
	}
	if b.Backup != nil {
		text += "; last restore point: " + LastPoint(b.Backup)
	}
	if b.Backup != nil && b.Points != nil {
		text += "; last whole point: " + WholePoint(b.Points)
		if age := b.Points.CheckAgeSeconds; age != nil {
			text += ", checked " + ago(*age)
		}
	}
	return text
}

// UploadLag prints what waits for its upload, such as "2.0 MiB for 1m5s".
func UploadLag(u health.BucketUse) string {
	if u.LagBytes == 0 || u.LagSeconds < 1 {
		return Size(u.LagBytes)
	}
	return Size(u.LagBytes) + " for " + Age(&u.LagSeconds)
}

// LastPoint prints the age of the newest restore point.
func LastPoint(b *health.Backup) string {
	if !b.Known {
		return "not known"
	}
	return ago(b.AgeSeconds)
}

// WholePoint prints the age of the newest point that is known to restore.
func WholePoint(p *health.Points) string {
	if !p.WholeKnown && p.CheckAgeSeconds == nil {
		return "not checked yet"
	}
	if !p.WholeKnown {
		return "none yet"
	}
	return ago(p.WholeAgeSeconds)
}

package backup

import (
	"slices"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// Describe returns the state of the restore points. Either part may be nil. It does no I/O.
func (s *Service) Describe() (backup *health.Backup, points *health.Points) {
	if status := s.Status(); status.Enabled {
		backup = &health.Backup{AgeSeconds: seconds(status.Age), Known: status.Known, Overdue: status.Problem != ""}
	}
	points, _ = s.report()
	return backup, points
}

// Warnings implements service.Service.
func (s *Service) Warnings() []health.Finding {
	_, ofPoints := s.report()
	return append(s.Status().warnings(), ofPoints...)
}

func (s Status) warnings() []health.Finding {
	if s.Problem == "" {
		return nil
	}
	return []health.Finding{{Code: health.PointsOverdue, Message: "restore points are overdue", Detail: s.Problem}}
}

// RestoreWarnings names what a restore has left to do. A node without a bucket has these too.
func RestoreWarnings(img *metadata.Image, static, current *config.Broker) (warnings []health.Finding) {
	if current.RetentionPaused {
		remedy := "resume it with 'ottla config broker --delete ottla.retention.paused'"
		if static.RetentionPaused { // deleting the dynamic config would not end it
			remedy = "resume it with 'ottla config broker --set ottla.retention.paused=false', and remove the key from the nodes' settings"
		}
		warnings = append(warnings, health.Finding{
			Code: health.RetentionPaused, Message: "retention is paused, as after a restore, so the disks fill", Remedy: remedy,
		})
	}
	restoring := health.Finding{Code: health.TopicsRestoring, Message: "topics are being restored"}
	for at, configs := range img.AllConfigs() {
		if at.Type == metadata.ResourceTopic && configs[config.RestoreFrom] != "" {
			restoring.Topics, restoring.Detail = append(restoring.Topics, at.Name), max(restoring.Detail, configs[config.RestoreProblem])
		}
	}
	slices.Sort(restoring.Topics)
	if len(restoring.Topics) > 0 {
		warnings = append(warnings, restoring)
	}
	return warnings
}
